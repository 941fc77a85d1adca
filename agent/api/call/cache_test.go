package call

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"concord/agent/wire"
	"concord/catalog"
)

// changing answers as a server whose services change. With down it does not answer.
type changing struct {
	index   atomic.Uint64
	down    atomic.Bool
	changed chan struct{} // has a token for each change
	asked   atomic.Int64
}

func (c *changing) Do(ctx context.Context, req *wire.Request) *wire.Response {
	c.asked.Add(1)
	if req.Read.MinIndex >= c.index.Load() {
		select {
		case <-c.changed:
		case <-time.After(req.Read.Wait):
		case <-ctx.Done():
		}
	}
	if c.down.Load() {
		return &wire.Response{Code: wire.NoLeader}
	}
	i := c.index.Load()
	return &wire.Response{Answer: &catalog.Answer{Value: map[string][]string{fmt.Sprint("s", i): nil}, Index: i}}
}

func (c *changing) change() {
	c.index.Add(1)
	c.changed <- struct{}{}
}

func TestCache(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{changed: make(chan struct{})}
		back.index.Store(1)
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, float64(rate.Inf), 1)
		ask := func(f Freshness, min uint64) (string, bool, time.Duration) {
			read := &wire.Read{Query: &catalog.ServicesQuery{}, MinIndex: min, Wait: time.Second}
			resp, hit, age := c.Read(t.Context(), back, "", &wire.Request{Read: read}, f)
			if resp.Code != wire.OK {
				return "none", hit, age
			}
			for name := range resp.Answer.Value.(map[string][]string) {
				return name, hit, age
			}
			return "", hit, age
		}
		expect := func(f Freshness, min uint64, name string, hit bool, age time.Duration) {
			t.Helper()
			gotName, gotHit, gotAge := ask(f, min)
			require.Equal(t, []any{name, hit, age}, []any{gotName, gotHit, gotAge})
		}
		expect(Freshness{}, 0, "s1", false, 0)
		expect(Freshness{}, 0, "s1", true, 0)
		time.Sleep(time.Hour / 4) // nothing has changed, and the servers would have told
		expect(Freshness{MaxAge: time.Second}, 0, "s1", true, 0)
		back.change()
		synctest.Wait()
		expect(Freshness{}, 0, "s2", true, 0)
		expect(Freshness{}, 2, "s2", true, 0) // nothing newer within a second
		go func() { time.Sleep(time.Second / 2); back.change() }()
		expect(Freshness{}, 2, "s3", true, 0)

		back.down.Store(true)
		back.changed <- struct{}{}
		time.Sleep(time.Minute)
		name, hit, age := ask(Freshness{}, 0)
		require.Equal(t, "s3", name)
		require.True(t, hit)
		require.Greater(t, age, 50*time.Second)
		name, _, _ = ask(Freshness{MaxAge: 10 * time.Second}, 0)
		require.Equal(t, "none", name)
		name, _, _ = ask(Freshness{MaxAge: 10 * time.Second, StaleIfError: time.Hour}, 0)
		require.Equal(t, "s3", name)
		back.down.Store(false)
		name, hit, _ = ask(Freshness{MaxAge: 10 * time.Second}, 0)
		require.Equal(t, "s3", name)
		require.False(t, hit)

		time.Sleep(48 * time.Hour) // as in Consul, an answer outlasts a weekend without clients
		expect(Freshness{}, 0, "s3", true, 0)
		time.Sleep(2 * cacheIdleTimeout)
		c.mu.Lock()
		require.Empty(t, c.all)
		require.Zero(t, c.size)
		c.mu.Unlock()
		stop()
	})
}

// A client that always asks for something else cannot fill the cache. What could not be read is not kept.
func TestCacheIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{changed: make(chan struct{})}
		back.index.Store(1)
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, float64(rate.Inf), 1)
		read := func(name string) bool {
			read := &wire.Read{Query: &catalog.ServiceNodesQuery{Service: name}}
			_, hit, _ := c.Read(t.Context(), back, "", &wire.Request{Read: read}, Freshness{})
			time.Sleep(time.Millisecond)
			return hit
		}
		for i := range MaxCacheEntries + 10 {
			require.False(t, read(fmt.Sprint(i)))
		}
		require.Len(t, c.all, MaxCacheEntries)
		require.False(t, read("0"))
		require.True(t, read("100"))
		back.down.Store(true)
		require.False(t, read("new"))
		require.False(t, read("new"))
		stop()
	})
}

// Clients that may see different things share no answer. An answer goes when its token does.
func TestCacheOfClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		c, wake := NewCache(ctx, float64(rate.Inf), 1), make(chan *wire.Response)
		read := func(sees string) (string, bool) {
			from := answering(func(req *wire.Request) *wire.Response {
				if req.Read.MinIndex == 0 {
					return &wire.Response{Answer: &catalog.Answer{Value: map[string][]string{sees: nil}, Index: 1}}
				}
				select {
				case resp := <-wake:
					return resp
				case <-ctx.Done():
					return &wire.Response{Code: wire.Failed}
				}
			})
			ask := &wire.Request{Read: &wire.Read{Query: &catalog.ServicesQuery{}}}
			resp, hit, _ := c.Read(ctx, from, sees, ask, Freshness{})
			return fmt.Sprint(resp.Answer.Value), hit
		}
		for _, hit := range []bool{false, true} {
			for _, sees := range []string{"a", "b"} {
				got, was := read(sees)
				require.Equal(t, fmt.Sprintf("map[%s:[]]", sees), got)
				require.Equal(t, hit, was)
				synctest.Wait()
			}
		}
		wake <- &wire.Response{Code: wire.Denied}
		synctest.Wait()
		require.Len(t, c.all, 1)
		stop()
	})
}

// An answer that changes all the time does not make the agent read it all the time.
func TestCacheReadsSeldom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{}
		back.index.Store(1 << 40) // it always has something newer
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, 2, 5)
		c.Read(t.Context(), restless{back}, "", &wire.Request{Read: &wire.Read{Query: &catalog.ServicesQuery{}}}, Freshness{})
		time.Sleep(10 * time.Second)
		require.InDelta(t, 5+2*10, back.asked.Load(), 1)
		stop()
	})
}

// answering answers requests.
type answering func(*wire.Request) *wire.Response

func (c answering) Do(_ context.Context, req *wire.Request) *wire.Response { return c(req) }

// restless has something new at each read.
type restless struct{ *changing }

func (r restless) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r.index.Add(1)
	return r.changing.Do(ctx, req)
}
