package admission

import (
	"context"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/budget"
	"concord/agent/internal/waittime"
	"concord/agent/wire"
	"concord/catalog"
)

var (
	large   = wire.Request{Command: zeros}
	healthy = respondAfter(10*time.Millisecond, wire.OK)
)

// count adds up the successes.
func count(successes *atomic.Int64, resp *wire.Response) {
	if resp.Code == wire.OK {
		successes.Add(1)
	}
}

func (a *agent) bystander(t *testing.T) time.Duration {
	return timed(func() { assert.Equal(t, wire.OK, a.put("bystander", newClient(0), large, healthy).Code) })
}

func TestSlowUploadsHoldBoundedMemoryAndKeepNobodyOut(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.crowd(1, func() { assert.Equal(t, wire.OK, a.put("modest", newClient(time.Minute), large, healthy).Code) })
		var stored atomic.Int64
		a.crowd(400, func() { count(&stored, a.put("flooder", newClient(10*time.Second), large, healthy)) })
		for range 2 {
			time.Sleep(2 * time.Second)
			assert.Equal(t, bodyMemory, a.Bodies.Used())
			assert.Less(t, a.bystander(t), 100*time.Millisecond)
		}
		a.Wait()
		assert.GreaterOrEqual(t, int(stored.Load()), bodyMemory/value-2, "those that fit are stored")
	})
}

func TestUploadsAreEndedOnlyAsALastResort(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		clients int
		pause   time.Duration
	}{"a few very slow ones": {60, time.Minute}, "more than fit, at a fair rate": {300, 500 * time.Millisecond}} {
		withAgent(t, func(t *testing.T, a *agent) {
			a.crowd(c.clients, func() { assert.Equal(t, wire.OK, a.put("", newClient(c.pause), large, healthy).Code, name) })
			time.Sleep(2 * time.Second)
			a.crowd(300, func() { assert.Equal(t, wire.OK, a.put("", newClient(0), large, healthy).Code, name) })
		})
	}
}

// upload reads a body of at most limit bytes in pieces, as a growing buffer does, and tells whether all came.
func (a *agent) upload(address string, c *fakeClient, limit, pieces int) bool {
	var r Request
	defer r.Release()
	var err error
	refusal := a.ReadBody(context.Background(), &r, Caller{Address: address, Client: c}, ToAgent, limit, c, func(body io.Reader) int {
		piece := make([]byte, LargeBody)
		for i := 0; i < pieces && err == nil; i++ {
			_, err = body.Read(piece)
		}
		return (1 + pieces) * LargeBody
	})
	return refusal == nil && err == nil
}

func TestSlowChunkedUploadsAreChargedWhatTheyHold(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.crowd(500, func() { assert.True(t, a.upload("", newClient(time.Second), value, 4)) })
		a.Wait()
		var whole atomic.Int64
		a.crowd(500, func() {
			if a.upload("", newClient(time.Second), value, 30) {
				whole.Add(1)
			}
			assert.LessOrEqual(t, a.Bodies.Used(), bodyMemory+value)
		})
		a.Wait()
		assert.GreaterOrEqual(t, int(whole.Load()), bodyMemory/value, "more than fit do not wait for each other")
	})
}

func TestSlowUploadsOfManyHostsHoldUpNoSmallerOne(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		var stored atomic.Int64
		for i := range 600 {
			a.Go(func() { count(&stored, a.put(strconv.Itoa(i/2), newClient(time.Minute), large, healthy)) })
		}
		time.Sleep(3 * time.Second)
		assert.Less(t, timed(func() { assert.True(t, a.upload("other", newClient(0), 100_000, 5)) }), 100*time.Millisecond)
		a.Wait()
		assert.GreaterOrEqual(t, int(stored.Load()), bodyMemory/value-2, "those that fit are stored")
	})
}

func TestWritesForADeadPrimaryTakeNoLocalSlot(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		forPrimary := wire.Request{Command: zeros[:20_000], Asked: &catalog.BootstrapACL{}}
		a.crowd(300, func() { a.put("", newClient(0), forPrimary, respondAfter(minHold, wire.Unknown)) })
		assert.Equal(t, 300*20_000, a.Bodies.Used(), "a chunked body counts its real size")
		assert.Equal(t, 10*time.Millisecond, a.bystander(t))
	})
}

func TestAnEvictedWriteSaysThatItsOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Bodies.SetLimit(4 * value)
		var others budget.Claim // without room for a trial, the bystander needs the memory of a write
		a.trials.Resize(&others, a.trials.Limit())
		defer a.trials.Release(&others)
		var evicted, stored atomic.Int64
		a.crowd(4, func() {
			resp := a.put("", newClient(0), wire.Request{Command: zeros, Datacenter: "far"}, respondAfter(time.Minute, wire.OK))
			if count(&stored, resp); resp.Code == wire.Unknown && strings.Contains(resp.Err, "outcome of the write is unknown") {
				evicted.Add(1)
			}
		})
		assert.InDelta(t, maxRemoteWait, a.bystander(t), float64(100*time.Millisecond))
		a.Wait()
		assert.Equal(t, []int64{1, 3}, []int64{evicted.Load(), stored.Load()})
	})
}

func TestEachWriteOfAnOutageFailsAtItsOwnHoldTimeout(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		leaderless := serversFunc(func(ctx context.Context) *wire.Response {
			return respondAfter(minHold-waittime.SinceArrival(ctx), wire.NoLeader)(ctx)
		})
		for range 10 {
			a.crowd(20, func() { assert.Equal(t, minHold, timed(func() { a.put("", newClient(0), large, leaderless) })) })
			time.Sleep(time.Second)
		}
	})
}

func TestAWriteIsNotSentIntoAnOutageAtItsLastMoment(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		silent := respondAfter(minHold, wire.Unknown)
		a.crowd(8, func() { a.put("", newClient(0), large, silent) })
		time.Sleep(100 * time.Millisecond)
		assert.Equal(t, wire.Busy, a.put("", newClient(0), large, silent).Code)
	})
}

func TestAHealthyQueueUsesUpOnlyTheRequestTimeout(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		const timeout = 20500 * time.Millisecond
		a.Reload(Config{RequestTimeout: timeout})
		slow := serversFunc(func(ctx context.Context) *wire.Response {
			assert.Zero(t, waittime.SinceArrival(ctx))
			return respondAfter(time.Second, wire.OK)(ctx)
		})
		var refused atomic.Int64
		a.crowd(200, func() {
			begun := time.Now()
			if resp := a.put("", newClient(0), large, slow); resp.Code != wire.OK {
				assert.Equal(t, []any{wire.Busy, timeout}, []any{resp.Code, time.Since(begun)})
				refused.Add(1)
			}
		})
		a.Wait()
		assert.EqualValues(t, 200-21*8, refused.Load())
		assert.Equal(t, wire.OK, a.put("", newClient(time.Minute), large, slow).Code, "an upload uses up neither")
	})
}

func TestAWaitEndsWithItsClientOrTheAgent(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Bodies.SetLimit(0)
		c := newClient(0)
		c.hangUp()
		require.Equal(t, hangupPoll, timed(func() { require.Same(t, Canceled, a.put("", c, large, nil)) }))
		require.Zero(t, a.Bodies.Waiting())
		time.AfterFunc(time.Second, a.Close)
		require.Equal(t, wire.Overloaded, a.put("", newClient(0), large, nil).Code)
	})
}

// It is not parallel, because it counts the allocations of the process.
func TestAnUncontendedWriteAllocatesNothing(t *testing.T) {
	l, req, ok := New(Config{}), &wire.Request{Command: zeros[:100]}, &wire.Response{}
	var servers Servers = serversFunc(func(context.Context) *wire.Response { return ok })
	var r Request
	require.Zero(t, testing.AllocsPerRun(100, func() {
		r.Arrive()
		l.Fetch(t.Context(), &r, Caller{}, "", req, func(req *wire.Request) *wire.Response {
			return l.Send(t.Context(), &r, Caller{}, servers, req)
		})
		r.Release()
	}))
}
