package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
)

// Bounds of requests, in bytes.
const (
	smallRequest = 4 << 10 // most are
	streamCost   = 8 << 10 // what a stream counts for before its first request, and while it reads one
	guestRequest = 64 << 10
	maxRequest   = catalog.MaxCommandSize
)

// header stands before the arguments of a call, and before its reply.
type header struct {
	ServiceMethod string
	Seq           uint64
	Error         string
}

// stream carries one call at a time. Its goroutine only reads. So it notices when the agent gives up, and it keeps a
// small stack while it waits.
type stream struct {
	s    *Server
	peer *peer
	conn net.Conn
	ctx  context.Context // ends with the stream
	// asked is set from the arrival of a call until its answer begins.
	asked atomic.Bool
	calls sync.WaitGroup
	first [1]byte
}

var (
	errEager = errors.New("a request arrived before the response to the previous one was sent")
	errLarge = errors.New("a request is too large")
	errSlow  = errors.New("timed out reading a request")
)

// serveStream serves calls until the stream ends, and closes it. The error tells which rule the agent has broken.
func (s *Server) serveStream(p *peer, conn net.Conn) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer conn.Close()
	defer cancel()
	st := &stream{s: s, peer: p, conn: conn, ctx: ctx}
	p.memory.Add(streamCost)
	for unused := streamCost; ; unused = 0 {
		_, err := io.ReadFull(conn, st.first[:])
		if p.memory.Add(-unused); err != nil {
			return nil
		}
		if st.asked.Swap(true) {
			return errEager
		}
		st.calls.Wait() // an answer may be complete for the agent, and not yet for its writer
		r := requests.Get().(*request)
		p.memory.Add(smallRequest + streamCost)
		err = st.read(r)
		if p.memory.Add(-streamCost); err != nil {
			p.free(r)
			if errors.Is(err, io.EOF) || errors.Is(err, yamux.ErrConnectionReset) {
				return nil
			}
			return err
		}
		st.calls.Go(func() { st.answer(r) })
	}
}

// request has the bytes of a call.
type request struct {
	p     []byte
	small [smallRequest]byte
}

var requests = sync.Pool{New: func() any { return new(request) }}

// free releases the bytes of a request, and its small buffer.
func (p *peer) free(r *request) {
	p.memory.Add(-len(r.p) - smallRequest)
	r.p = nil
	requests.Put(r)
}

// read reads the rest of a header, and the arguments.
func (st *stream) read(r *request) error {
	limit := uint64(maxRequest)
	if st.peer.guest {
		limit = guestRequest
	}
	var slow atomic.Bool
	late := time.AfterFunc(st.s.patience, func() {
		slow.Store(true)
		st.peer.conn.Close()
	})
	defer late.Stop()
	r.p = append(r.small[:0], st.first[0])
	for frame := (codec.Frame{Left: 2}); ; {
		switch complete, err := frame.Scan(r.p); {
		case err != nil:
			return err
		case frame.End+frame.Left > limit:
			return fmt.Errorf("%w: at most %d bytes", errLarge, limit)
		case complete && frame.End < uint64(len(r.p)):
			return errEager
		case complete:
			return nil
		}
		if len(r.p) == cap(r.p) { // it grows by as many bytes as have come, whatever the request announces
			r.p = append(make([]byte, 0, 2*len(r.p)), r.p...)
		}
		n, err := st.conn.Read(r.p[len(r.p):cap(r.p)])
		if muxed, is := st.conn.(*yamux.Stream); is {
			muxed.Shrink() // or yamux would keep its empty buffer
		}
		if r.p = r.p[:len(r.p)+n]; err != nil && n == 0 {
			if slow.Load() {
				st.s.refused(st.peer, errSlow)
			}
			return err
		}
	}
}

// maxFrame bounds what yamux gets at once. For each connection it keeps a buffer of the largest size so far.
const maxFrame = 16 << 10

// Write writes a piece of an answer.
func (st *stream) Write(p []byte) (int, error) {
	for frame := range slices.Chunk(p, maxFrame) {
		_ = st.conn.SetWriteDeadline(time.Now().Add(st.s.patience))
		if _, err := st.conn.Write(frame); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// send answers a call. If the agent does not read that, the stream ends.
func (st *stream) send(h header, reply any, err error) {
	if err != nil {
		h.Error, reply = errorText(err), struct{}{}
	}
	st.asked.Store(false)
	if err := codec.Encode(st, h, reply); err != nil {
		if st.ctx.Err() == nil {
			st.s.log.Warn("agent: failed to send a response to a Consul agent", "method", known(h.ServiceMethod),
				"to", st.peer.conn.RemoteAddr().String(), "error", err)
		}
		st.conn.Close()
	}
}
