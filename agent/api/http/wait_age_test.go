package httpapi

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// laggingPair is a backend with a leader, and a follower that serves the stale reads and can stop following.
type laggingPair struct {
	fake
	t                          *testing.T
	s                          *Server
	index                      atomic.Uint64
	stopped                    atomic.Pointer[stoppedFollower]
	noLeader, down             atomic.Bool
	reads, leaderReads, probes atomic.Int64
}

type stoppedFollower struct {
	at         time.Time
	index      uint64
	datacenter string
}

const servicesPath = "/v1/catalog/services?"

func withLaggingPair(t *testing.T, cfg Config, test func(*testing.T, *laggingPair)) {
	synctest.Test(t, func(t *testing.T) {
		b := &laggingPair{t: t}
		b.index.Store(1)
		cfg.Confirmed = func(_ context.Context, datacenter string, probe bool) time.Time {
			if probe {
				b.probes.Add(1)
			}
			if s := b.stopped.Load(); s != nil && s.datacenter == datacenter {
				return s.at
			}
			return time.Now()
		}
		cfg.Cache = call.NewCache(t.Context(), math.MaxFloat64, 1)
		cfg.Cache.Confirmed = cfg.Confirmed
		b.s = New(cfg, b, hclog.NewNullLogger())
		defer b.s.cancel()
		test(t, b)
	})
}

func (b *laggingPair) As(string) endpoint.Agent { return b }

func (b *laggingPair) stopFollower(datacenter string) {
	b.stopped.Store(&stoppedFollower{time.Now(), b.index.Load(), datacenter})
}

func (b *laggingPair) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r, began := req.Read, time.Now()
	if b.reads.Add(1); r.Consistency != wire.Stale {
		if b.leaderReads.Add(1); b.noLeader.Load() {
			sleep.For(ctx, 7*time.Second)
			return &wire.Response{Code: wire.NoLeader}
		}
	}
	for !b.down.Load() {
		index, age := b.index.Load(), time.Duration(0)
		if s := b.stopped.Load(); s != nil && r.Consistency == wire.Stale {
			index, age = s.index, time.Since(s.at)
		}
		if index > r.MinIndex || time.Since(began) >= r.Wait {
			return &wire.Response{Applied: index, LastContact: age,
				Answer: &catalog.Answer{Index: index, Epoch: catalog.Epoch{Cluster: 1}, Value: emptyAnswer(b.t, r.Query)}}
		}
		if !sleep.For(ctx, 250*time.Millisecond) {
			return admission.Canceled
		}
	}
	return &wire.Response{Code: wire.NoLeader}
}

func (b *laggingPair) get(target, control string) (*httptest.ResponseRecorder, time.Duration) {
	r, w := newRequest(http.MethodGet, target)
	r.Header.Set("Cache-Control", control)
	began := time.Now()
	b.s.ServeHTTP(w, r)
	return w, time.Since(began)
}

// cached reads through the cache, and describes the response.
func (b *laggingPair) cached(query, control string) string {
	w, took := b.get(servicesPath+"cached&"+query, control)
	if w.Code != http.StatusOK {
		return fmt.Sprint(w.Code)
	}
	h := w.Header()
	return fmt.Sprintf("%s index=%s age=%s contact=%s took=%v", h.Get("X-Cache"), h.Get("X-Consul-Index"), h.Get("Age"),
		h.Get("X-Consul-LastContact"), took)
}

func TestTheCacheAdmitsThatItsServerIsBehind(t *testing.T) {
	t.Parallel()
	for _, datacenter := range []string{"", "dc2"} {
		withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
			dc := "dc=" + datacenter
			b.cached(dc, "")
			time.Sleep(time.Minute)
			require.Equal(t, "HIT index=1 age=0 contact=0 took=0s", b.cached(dc, "max-age=1"))
			b.stopFollower(datacenter)
			b.index.Add(1)
			time.Sleep(3 * time.Second)
			require.Equal(t, "HIT index=1 age=3 contact=3000 took=0s", b.cached(dc, "max-age=4"))
			for query, control := range map[string]string{"": "max-age=2", "&stale": "max-age=2", "&max_stale=2s": "",
				"&stale=": "max-age=2, stale-if-error=60", "&stale&node-meta=first:read": "max-age=2"} {
				require.Equal(t, "MISS index=2 age= contact=0 took=0s", b.cached(dc+query, control), query)
			}
			require.Equal(t, "MISS index=1 age= contact=3000 took=0s", b.cached(dc+"&stale&node-meta=a:b", ""))
			require.Equal(t, "HIT index=1 age=3 contact=3000 took=0s", b.cached(dc+"&stale&node-meta=a:b", ""))
		})
	}
}

func TestAServerThatIsBehindUndoesNoChange(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		b.stopFollower("")
		time.Sleep(time.Second)
		b.index.Add(1)
		b.cached("", "")
		time.Sleep(followWait + time.Second)
		require.Contains(t, b.cached("", ""), "HIT index=2 age=301")
	})
}

func TestAnAnswerAgesWhileItsRefreshIsLimited(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		b.s.cfg.Cache.SetRate(0.01, 1)
		b.cached("", "")
		b.index.Add(1)
		require.Equal(t, "MISS index=2 age= contact=0 took=5s", b.cached("index=1", "max-age=5"))
		require.Equal(t, "HIT index=1 age=5 contact=5000 took=0s", b.cached("", ""))
	})
}

func TestTheCacheBridgesAnOutageWithinItsBounds(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{Config: endpoint.Config{DiscoveryMaxStale: time.Second}}, func(t *testing.T, b *laggingPair) {
		b.cached("", "")
		b.stopFollower("")
		b.noLeader.Store(true)
		time.Sleep(3 * time.Second)
		const lenient = "max-age=2, stale-if-error=60"
		require.Equal(t, "HIT index=1 age=3 contact=3000 took=0s", b.cached("leader", ""))
		require.Equal(t, "HIT index=1 age=4 contact=4000 took=1s", b.cached("", lenient))
		require.Equal(t, "HIT index=1 age=4 contact=4000 took=0s", b.cached("", lenient))
		require.Equal(t, "HIT index=1 age=4 contact=4000 took=0s", b.cached("", ""))
		require.Equal(t, "500", b.cached("stale", "max-age=2"))
		require.Equal(t, "500", b.cached("max_stale=5s", lenient))
		require.Contains(t, b.cached("index=1&wait=5s", lenient), "HIT index=1 age=23")
		require.Equal(t, "500", b.cached("index=1", lenient))
	})
}

func TestAWaitingQueryKeepsItsBound(t *testing.T) {
	t.Parallel()
	for target, control := range map[string]string{
		servicesPath:                                  "", // by discovery_max_stale
		servicesPath + "stale&max_stale=2s":           "",
		servicesPath + "cached&stale":                 "max-age=2",
		servicesPath + "cached&max_stale=2s":          "",
		"/v1/internal/ui/services?stale&max_stale=2s": "",
	} {
		for _, changes := range []bool{false, true} {
			withLaggingPair(t, Config{Config: endpoint.Config{DiscoveryMaxStale: 2 * time.Second}}, func(t *testing.T, b *laggingPair) {
				time.AfterFunc(10*time.Second, func() {
					if b.stopFollower(""); changes {
						b.index.Add(1)
					}
				})
				w, took := b.get(target+"&index=1&wait=16s", control)
				require.Equal(t, http.StatusOK, w.Code, target)
				require.Equal(t, fmt.Sprint(b.index.Load()), w.Header().Get("X-Consul-Index"), target)
				require.Equal(t, "0", w.Header().Get("X-Consul-LastContact"), target)
				if changes {
					require.Equal(t, 12*time.Second, took, target)
				} else {
					require.InDelta(t, 17, took.Seconds(), 1, target)
				}
			})
		}
	}
}

func TestIdleQueriesShareTheirProbes(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		var clients sync.WaitGroup
		for i := range 50 {
			clients.Go(func() { b.get(fmt.Sprint("/v1/kv/", i, "?max_stale=5s&index=1&wait=21s"), "") })
		}
		clients.Wait()
		require.EqualValues(t, 50, b.reads.Load())
		require.Zero(t, b.leaderReads.Load())
		require.EqualValues(t, 5, b.probes.Load())
		time.Sleep(time.Minute)
		require.EqualValues(t, 5, b.probes.Load(), "no alarm is left")
	})
}

func TestOnlyANearBoundCausesAProbe(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		b.cached("", "")
		b.stopFollower("")
		time.Sleep(4 * time.Second)
		for _, control := range []string{"", "max-age=10", "max-age=315360000"} {
			require.Equal(t, "HIT index=1 age=4 contact=4000 took=0s", b.cached("", control))
		}
		require.Zero(t, b.probes.Load())
		b.cached("", "max-age=8")
		require.EqualValues(t, 1, b.probes.Load())
	})
}

func TestAQueryOutlastsItsAnswerInTheCache(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		time.AfterFunc(time.Second, func() {
			for i := range call.MaxCacheEntries {
				b.cached(fmt.Sprint("node-meta=a:", i), "")
			}
			b.index.Add(1)
		})
		w, took := b.get(servicesPath+"cached&index=1&wait=5s", "")
		require.Equal(t, "2", w.Header().Get("X-Consul-Index"))
		require.Less(t, took, 2*time.Second)
	})
}

func TestTheCachePollsWhatCannotBlock(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		req := &wire.Request{Read: &wire.Read{Query: &catalog.AddressQuery{}}}
		b.s.cfg.Cache.Read(t.Context(), b, "", req, call.Freshness{})
		time.Sleep(3*call.PollInterval + time.Second)
		_, _, age := b.s.cfg.Cache.Read(t.Context(), b, "", req, call.Freshness{})
		require.Equal(t, time.Second, age)
		require.EqualValues(t, 4, b.reads.Load())
	})
}

func TestTheCacheNoticesTheEndOfAnOutage(t *testing.T) {
	t.Parallel()
	withLaggingPair(t, Config{}, func(t *testing.T, b *laggingPair) {
		b.cached("", "")
		for range 5 { // the pauses are random
			b.down.Store(true)
			time.Sleep(10 * time.Minute)
			index := b.index.Add(1)
			b.down.Store(false)
			time.Sleep(blocking.OutageRetry + time.Second)
			require.Contains(t, b.cached("", ""), fmt.Sprintf("HIT index=%d age=0", index))
		}
	})
}

func TestAListFailsWithTheReadOfItsPeers(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]int{wire.Denied: http.StatusOK, wire.NoLeader: http.StatusInternalServerError} {
		f := &fake{respond: func(req *wire.Request) *wire.Response {
			if _, peers := req.Read.Query.(*catalog.PeeringsQuery); peers {
				return &wire.Response{Code: code}
			}
			return answer(emptyAnswer(t, req.Read.Query))
		}}
		require.Equal(t, want, serve(t, f, http.MethodGet, "/v1/internal/ui/services", "").Code)
	}
}

const followWait = 5 * time.Minute // as in package call
