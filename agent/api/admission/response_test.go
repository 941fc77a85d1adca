package admission

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// list fetches a list in pages, for which the server takes a time, and which takes as long to send.
func (a *agent) list(t *testing.T, c Client, took time.Duration) *wire.Response {
	var r Request
	defer r.Release()
	defer time.Sleep(took)
	req := &wire.Request{Read: &wire.Read{Query: &catalog.KVListQuery{}}}
	return a.Fetch(t.Context(), &r, Caller{Client: c}, "", req, func(*wire.Request) *wire.Response {
		time.Sleep(took)
		return &wire.Response{Answer: &catalog.Answer{Next: "b"}}
	})
}

func TestASharedResponseCountsOnceAndEndsOnlyIfAllItsReadersLag(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Responses.SetLimit(6 << 20)
		clients := []*fakeClient{newClient(0), newClient(0)}
		for _, c := range clients {
			var r Request
			require.True(t, a.Hold(&r, Caller{Client: c}, zeros, 5<<20))
			a.Go(func() { <-c.open.Done(); r.Release() })
		}
		for _, c := range clients {
			assert.Equal(t, ResponseTimeout, timed(func() {
				assert.Equal(t, &wire.Response{Code: wire.Busy, Err: NoMemory}, a.list(t, nil, 0))
			}))
			assert.Equal(t, 5<<20, a.Responses.Used())
			c.lag.Store(int64(2 * maxReaderLag))
		}
		assert.Equal(t, wire.OK, a.list(t, nil, 0).Code)
	})
}

func TestASlowServerCostsNoReaderItsList(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Responses.SetLimit(4 * sizeOfPages)
		a.crowd(20, func() {
			c := newClient(0)
			assert.Equal(t, wire.OK, a.list(t, c, 4*time.Second).Code)
			assert.NoError(t, c.open.Err())
		})
	})
}

// catchingUp is a client that makes up its lag just after that has been looked at for the first time.
type catchingUp struct {
	*fakeClient
	once sync.Once
}

func (c *catchingUp) Pace() Pace {
	defer c.once.Do(func() { c.lag.Store(0) })
	return c.fakeClient.Pace()
}

func TestAReaderThatEscapesAnEvictionIsEvictedWhenItLagsAgain(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		a.Responses.SetLimit(6 << 20)
		c := &catchingUp{fakeClient: newClient(0)}
		defer c.hangUp()
		var r Request
		require.True(t, a.Hold(&r, Caller{Client: c}, zeros, 5<<20))
		a.Go(func() { <-c.open.Done(); r.Release() })
		c.lag.Store(int64(2 * maxReaderLag))
		assert.Equal(t, wire.Busy, a.list(t, nil, 0).Code, "its memory is not free")
		assert.NoError(t, c.open.Err())
		c.lag.Store(int64(2 * maxReaderLag))
		assert.Equal(t, wire.OK, a.list(t, nil, 0).Code)
		assert.Error(t, c.open.Err())
	})
}
