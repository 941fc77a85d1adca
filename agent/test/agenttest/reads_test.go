package agenttest

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// A follower's read index takes two round trips, which is longer than the election timeout of 600 ms here.
func TestReadsAtAFarFollower(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Config: `performance { raft_multiplier = 1 }`})
		leader, follower := c.Leader(), c.Followers()[0]
		for _, s := range c.Servers {
			for _, other := range c.Servers {
				if s != other {
					w.Net.Add(memnet.Rule{From: s.Host, To: other.Host, Delay: 160 * time.Millisecond})
				}
			}
		}
		for i := range 10 {
			leader.Put("/v1/kv/k", fmt.Sprint(i))
			for _, mode := range []string{"", "&consistent"} {
				require.Equal(w, fmt.Sprint(i), follower.Try("GET", "/v1/kv/k?raw"+mode, "").Body)
			}
		}
		require.Same(w, leader, c.Leader())
	})
}

// Default and consistent reads that overlap at the leader each wait for a round trip that began after them, and each
// is authorized by its own token. Without a quorum none is answered, although the lease holds and the key is cached.
func TestOverlappingReads(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const delay, read = 20 * time.Millisecond, "GET /v1/kv/k?raw"
		c := w.Cluster(Spec{Servers: 3, ACL: true})
		leader, followers := c.Leader(), c.Followers()
		leader.Put("/v1/kv/k", "v")
		powerless := leader.create("/v1/acl/token", "{}").SecretID
		for _, f := range followers {
			w.Net.Add(memnet.Rule{From: leader.Host, To: f.Host, Delay: delay})
		}
		got := make([]Response, 60)
		var wg sync.WaitGroup
		for i := range got {
			wg.Go(func() {
				time.Sleep(time.Duration(i/2) * time.Millisecond)
				got[i] = leader.as([]string{RootToken, powerless}[i%2], read+[]string{"&consistent", ""}[i/2%2], "")
			})
		}
		wg.Wait()
		for i, r := range got {
			require.Equal(w, []int{http.StatusOK, http.StatusForbidden}[i%2], r.Status, r.Body)
			require.GreaterOrEqual(w, r.Took, delay)
			require.Less(w, r.Took, 3*delay)
		}
		require.Equal(w, "v", got[0].Body)
		require.Equal(w, "consistent", got[0].Header.Get("X-Consul-Effective-Consistency"))
		require.Equal(w, "leader", got[2].Header.Get("X-Consul-Effective-Consistency"))

		for _, f := range followers {
			w.Net.Cut(leader.Host, f.Host)
		}
		require.Equal(w, http.StatusInternalServerError, leader.as(RootToken, read, "").Status)
	})
}

// Reads that share a round at a follower each see the write that was acknowledged before they began.
func TestOverlappingReadsAtAFollower(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		leader, follower := c.Leader(), c.Followers()[0]
		w.Net.Add(memnet.Rule{From: leader.Host, To: follower.Host, Delay: 20 * time.Millisecond})
		var wg sync.WaitGroup
		for i := range 60 {
			key := fmt.Sprint("/v1/kv/", i)
			wg.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				if put, got := leader.Try("PUT", key, "v"), follower.Try("GET", key+"?raw", ""); got.Body != "v" {
					w.Errorf("%s: the write got %d, and the read %d %q", key, put.Status, got.Status, got.Body)
				}
			})
		}
		wg.Wait()
	})
}
