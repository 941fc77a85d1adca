package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

// An inquiry that overtook its writes would report them as lost, and each would join the queue again.
func TestAnInquiryQueuesBehindItsWrites(t *testing.T) {
	t.Parallel()
	n, w := agentOf(t, 2)
	n.OnRequest(1, setKey("k", "v"))
	next := func() transport.Envelope {
		for seen := len(w.sent); len(w.sent) == seen; n.OnTick() {
			w.now = n.NextDeadline()
		}
		return w.sent[len(w.sent)-1]
	}
	write, probe := w.sent[0], next()
	require.Equal(t, Prompt, PriorityOf(&probe))
	w.respond(n, probe, &wire.Response{Reply: &wire.Reply{}})
	inquiry := next()
	require.Equal(t, []wire.WriteID{w.request(0).Write.ID}, w.request(2).Procedure.(*wire.WhoAreYou).Writes)
	require.Equal(t, []any{write.To, write.Lane, PriorityOf(&write)}, []any{inquiry.To, inquiry.Lane, PriorityOf(&inquiry)})
}
