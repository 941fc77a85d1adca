package stream

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

// asking opens a connection that the test reads by itself, and returns an empty response for it.
func asking(t *testing.T, got *sink, addr transport.Addr) (net.Conn, transport.Envelope) {
	t.Helper()
	c := stranger(t, addr, transport.RPC, "node:1")
	require.NoError(t, writeFrames(c, [][]byte{[]byte("x")}, time.Minute))
	return c, transport.Envelope{Conn: got.next(t).Conn, Class: transport.RPC}
}

// sizesOf reads some responses, and returns their sizes.
func sizesOf(t *testing.T, c net.Conn, n int) (sizes []int) {
	t.Helper()
	in := &patient{Conn: c, idle: time.Minute, frame: time.Minute, hold: func(int) {}, parts: true}
	_ = readFrames(in, 4096, transport.MaxStream, func() bool { return true }, func(p []byte) {
		if sizes = append(sizes, len(p)); len(sizes) == n {
			c.Close()
		}
	})
	require.Len(t, sizes, n, "the connection has ended")
	return sizes
}

func TestALongQueueOfResponsesKeepsItsConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cfg     Config
		n, size int
		done    func(bool)
	}{
		"more than QueueLen":                      {Config{QueueLen: 8}, 10_000, 2 << 10, nil},
		"more than QueueBytes":                    {Config{QueueBytes: 1 << 20}, 200, 100 << 10, nil},
		"more than MaxHeld, bounded by its owner": {Config{MaxHeld: 1 << 20}, 40, 500 << 10, func(bool) {}},
	} {
		t.Run(name, func(t *testing.T) {
			c.cfg.WriteTimeout, c.cfg.AckTimeout = time.Hour, time.Hour
			tr, got, addr := open(t, c.cfg)
			conn, e := asking(t, got, addr)
			e.Payload = make([]byte, c.size)
			for range c.n {
				tr.Respond(e, c.done)
			}
			sizesOf(t, conn, c.n)
		})
	}
}

func TestAnUrgentResponseOvertakesTheQueue(t *testing.T) {
	t.Parallel()
	tr, got, addr := open(t, Config{WriteTimeout: time.Hour, AckTimeout: time.Hour})
	conn, e := asking(t, got, addr)
	const n, ordinary, urgent = 500, 2, 1
	e.Payload = make([]byte, 100<<10)
	for range n {
		tr.Respond(e, nil)
	}
	e.Payload = make([]byte, ordinary)
	tr.Respond(e, nil)
	e.Payload, e.Lane = make([]byte, urgent), transport.Urgent
	tr.Respond(e, nil)
	sizes := sizesOf(t, conn, n+2)
	require.Contains(t, sizes[:n/2], urgent)
	require.Equal(t, ordinary, sizes[n+1])
}

// warnings are the messages of a log.
type warnings chan string

func (w warnings) Debug(string, ...any)          {}
func (w warnings) Warn(message string, _ ...any) { w <- message }

// The owner of the responses gets all their memory back.
func TestAPeerThatReadsNothingIsClosed(t *testing.T) {
	t.Parallel()
	for _, size := range []int{100 << 10, 500 << 10} {
		log := make(warnings, 8)
		tr, got, addr := open(t, Config{WriteTimeout: 50 * time.Millisecond, Log: log})
		_, e := asking(t, got, addr)
		const n = 200
		e.Payload = make([]byte, size)
		results := make(chan bool, n)
		for range n {
			tr.Respond(e, func(open bool) { results <- open })
		}
		require.Contains(t, <-log, "stopped reading")
		outcomes := map[bool]int{}
		for range n {
			outcomes[<-results]++
		}
		require.Positive(t, outcomes[false])
		require.NoError(t, tr.Close())
		require.Empty(t, results)
	}
}
