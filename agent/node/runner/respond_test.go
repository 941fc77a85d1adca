package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// slowLink is a transport whose responses wait until the test reads them.
type slowLink struct {
	outside
	queue chan queuedResponse
}

type queuedResponse struct {
	wire.Response
	lane transport.Lane
	size int
	done func(open bool)
}

func (l slowLink) Respond(e transport.Envelope, done func(bool)) {
	resp, _ := wire.DecodeResponse(e.Payload[1:])
	l.queue <- queuedResponse{resp, e.Lane, len(e.Payload), done}
}

// behindSlowLink runs a server with one key, and room for ten of its values on a connection.
func behindSlowLink(t *testing.T, size int) (*Runner, slowLink) {
	r, out := server(t, memory(t), Options{})
	link := slowLink{out, make(chan queuedResponse, 1000)}
	r.Attach(link, transport.RPC)
	r.rooms.of(size).conn = 10 * size
	r.Start()
	t.Cleanup(func() { require.NoError(t, r.Stop()) })
	setSize(t, r, size)
	return r, link
}

func setSize(t *testing.T, r *Runner, size int) {
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: "key", Value: make([]byte, size)}
	do(t, r, &wire.Request{Command: wire.AppendCommand(nil, write)})
	synctest.Wait()
}

// askFor delivers the requests of another agent for the key.
func askFor(r *Runner, conn uint64, n int, minIndex uint64) {
	for id := range uint64(n) {
		read := &wire.Read{Query: &catalog.KVGetQuery{Key: "key"}, MinIndex: minIndex, Wait: time.Minute}
		r.Deliver(transport.Envelope{From: "node:other", Conn: conn, Class: transport.RPC,
			Payload: wire.AppendRequest([]byte{1}, &wire.Request{ID: id + 1, Read: read})})
	}
	synctest.Wait()
}

func TestReadsWaitForASlowConnection(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2 << 10, 100 << 10} {
		for _, blocking := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r, link := behindSlowLink(t, size)
				const n = 200
				if blocking {
					askFor(r, 1, n, do(t, r, get("key", wire.Stale)).Answer.Index)
					require.Empty(t, link.queue)
					setSize(t, r, size+1)
				} else {
					askFor(r, 1, n, 0)
				}
				ids := map[uint64]bool{}
				for range n {
					require.LessOrEqual(t, len(link.queue), 10)
					resp := <-link.queue
					require.Equal(t, wire.OK, resp.Code, resp.Err)
					require.GreaterOrEqual(t, len(resp.Answer.Value.(*catalog.DirEntry).Value), size)
					ids[resp.ID] = true
					resp.done(true)
					synctest.Wait()
				}
				require.Len(t, ids, n)
				require.Empty(t, link.queue)
				require.Empty(t, r.rooms.of(size).lines)
			})
		}
	}
}

// A deferred read is charged for its present size, and ends with its connection.
func TestADeferredReadSeesThePresentState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const small, medium = 2 << 10, 100 << 10
		r, link := behindSlowLink(t, small)
		r.rooms.of(medium).conn = 3 * medium
		askFor(r, 1, 50, 0)
		setSize(t, r, medium)
		for range len(link.queue) {
			(<-link.queue).done(true)
		}
		synctest.Wait()
		require.Len(t, link.queue, 3)
		for range 3 {
			resp := <-link.queue
			require.Greater(t, resp.size, medium)
			resp.done(false)
		}
		synctest.Wait()
		require.Empty(t, link.queue)
		require.Empty(t, r.rooms.of(medium).lines)
	})
}

// An agent that has given up asks again. If its former reads were still answered, the link would never be free.
func TestADeferredReadEndsAtItsDeadline(t *testing.T) {
	t.Parallel()
	for _, blocking := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const size, n = 100 << 10, 50
			r, link := behindSlowLink(t, size)
			if blocking {
				askFor(r, 1, n, do(t, r, get("key", wire.Stale)).Answer.Index)
				setSize(t, r, size+1)
			} else {
				askFor(r, 1, n, 0)
			}
			queued := len(link.queue)
			time.Sleep(time.Minute + r.node.Config().RequestTimeout)
			askFor(r, 1, 1, 0)
			for range queued {
				(<-link.queue).done(true)
			}
			synctest.Wait()
			codes := map[wire.Code]int{}
			for range len(link.queue) {
				codes[(<-link.queue).Code]++
			}
			require.Equal(t, map[wire.Code]int{wire.Busy: n - queued, wire.OK: 1}, codes)
		})
	}
}

func TestOtherTrafficPassesDeferredReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, link := behindSlowLink(t, 100<<10)
		askFor(r, 1, 50, 0)
		for range len(link.queue) {
			require.Equal(t, transport.Ordinary, (<-link.queue).lane)
		}
		askFor(r, 2, 1, 0)
		require.NotNil(t, (<-link.queue).Answer, "another agent")
		r.respond(node.Origin{Conn: 1}, &wire.Response{Result: &catalog.Result{OK: true}})
		require.Equal(t, transport.Urgent, (<-link.queue).lane, "a write")

		probe := &wire.Response{Reply: &wire.Reply{Ages: []time.Duration{0}}}
		r.respond(node.Origin{Conn: 1}, probe)
		require.Empty(t, (<-link.queue).Reply.Ages, "it must not confirm the reads that it has passed")
		r.respond(node.Origin{Conn: 2}, probe)
		confirming := <-link.queue
		require.Len(t, confirming.Reply.Ages, 1)
		require.Equal(t, transport.Ordinary, confirming.lane)
	})
}

func TestARelayedReadWithoutRoomIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, link := behindSlowLink(t, 2<<10)
		r.rooms.kept.conn = 1
		relayed := do(t, r, get("key", wire.Stale))
		r.respond(node.Origin{Conn: 1}, relayed)
		first := <-link.queue
		r.respond(node.Origin{Conn: 1}, relayed)
		require.Equal(t, wire.Busy, (<-link.queue).Code)
		first.done(true)
		r.respond(node.Origin{Conn: 1}, relayed)
		require.Equal(t, wire.OK, (<-link.queue).Code)
	})
}
