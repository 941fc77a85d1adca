package httpapi

import (
	"sync/atomic"

	"concord/internal/sys/unsent"
)

// Little of a response waits in the socket, so that a write shows how fast the client reads. But a client may pause, as
// a pager does. Before that costs it the connection, the socket takes as much as the system allows, which may be the rest.

// socketBuffer is how a connection uses its socket's send buffer.
type socketBuffer struct {
	writing atomic.Bool // a response is being written
	whole   atomic.Bool // the limit is lifted for this request
}

// limitBuffer is for a new connection, and for the next request after useWholeBuffer.
func (c *conn) limitBuffer() {
	c.buffer.whole.Store(false)
	unsent.Limit(c.Conn, unsent.Responses)
}

// useWholeBuffer reports whether a write that waits has got more room.
func (c *conn) useWholeBuffer() bool {
	return c.buffer.writing.Load() && !c.buffer.whole.Swap(true) && unsent.Limit(c.Conn, unsent.SystemDefault)
}
