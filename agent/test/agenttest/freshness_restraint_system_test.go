//go:build system

package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/sys/sleep"
)

// The search for a fresher server neither fails nor delays a read when there is none.
func TestStaleReadsWithoutAFresherServer(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(c *Cluster, others []*Agent) (unsettled time.Duration){
		"the others have stopped": func(_ *Cluster, others []*Agent) time.Duration {
			others[0].Stop()
			others[1].Stop()
			return 0
		},
		"the quorum is out of reach": func(c *Cluster, others []*Agent) time.Duration {
			for _, a := range append(c.Followers()[:1], c.Clients...) {
				a.CutFrom(others...)
			}
			return 30 * time.Second // Client agents try silent servers until gossip gives those up.
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, ServerConfig: "consul_agents = true"})
				readers := staleReadersOf(c, c.Followers()[0])
				defer readers.dismiss()
				readers.awaitFirstResponses()
				settled := time.Now().Add(lose(c, []*Agent{c.Leader(), c.Followers()[1]}))
				time.Sleep(time.Until(settled) + 2*freshWithin)
				readers.dismiss()
				for _, r := range readers.readers {
					var slowest time.Duration
					for _, g := range r.seen {
						if g.asked.After(settled) || !strings.HasSuffix(r.name, "client agent") {
							require.NoError(w, g.err, r.name)
							slowest = max(slowest, g.got.Sub(g.asked))
						}
					}
					assert.Less(w, slowest, 10*time.Millisecond, r.name)
				}
			})
		})
	}
}

// staleReadersOf starts the readers that need no leader, at a server and at agents that use it.
func staleReadersOf(c *Cluster, server *Agent) *audience {
	server.fillFirstRound()
	all := newAudience(c.w)
	for place, a := range map[string]*Agent{"the server": server, "a client agent": c.clientOf(server, ""),
		"a caching client agent": c.clientOf(server, `dns_config { use_cache = true }`)} {
		g := all.at(place, "")
		g.poll("stale read", changedKey, httpLook(a, changedKey, "&stale"))
		g.poll("cached read", failedCheck, httpLook(a, failedCheck, "&cached"))
		g.poll("DNS", failedCheck, dnsLook(a, "db.service.consul"))
		g.block("stale watch", changedKey, httpLook(a, changedKey, "&stale"))
	}
	g, consul := all.at("a Consul agent", ""), &consulCaller{host: c.w.NewAgent("consul"), servers: []*Agent{server}}
	g.poll("stale RPC", failedCheck, consul.look(failedCheck, true))
	g.block("stale RPC watch", failedCheck, consul.look(failedCheck, true))
	g.subscribe("subscription", failedCheck, consul.subscribe)
	return all
}

// When all followers lag, the cause is load. Their readers stay, and a new server that is as slow becomes a voter.
func TestAllFollowersLag(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]func(a *Agent, nth time.Duration){
		"state machines": func(a *Agent, nth time.Duration) { a.SlowStateMachine(4*time.Second + nth*700*time.Millisecond) },
		"disks":          func(a *Agent, nth time.Duration) { a.SlowDisk(400*time.Millisecond + nth*70*time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3})
				leader, followers, load := c.Leader(), c.Followers(), newAudience(w)
				defer load.dismiss()
				leader.fillFirstRound()
				serverOf := map[*Agent]*Agent{c.clientOf(followers[0], ""): followers[0], c.clientOf(followers[1], ""): followers[1]}
				for a := range serverOf {
					load.at(a.Name, "").block("stale watch", failedCheck, httpLook(a, failedCheck, "&stale"))
				}
				slow(followers[0], 0)
				slow(followers[1], 2)
				load.running.Go(func() {
					for ; load.ctx.Err() == nil; sleep.For(load.ctx, 200*time.Millisecond) {
						load.running.Go(func() { leader.Try("PUT", "/v1/kv/news", time.Now().String()) })
					}
				})
				checkReadersStay(w, serverOf)

				followers[0].Stop()
				replacement := c.NewServer()
				slow(replacement, 1)
				id := replacement.Start().Process().ID()
				w.Log("promoted after", w.Within(time.Minute, "the promotion", func() bool {
					return voters(leader.raftServers())[id] != ""
				}))
			})
		})
	}
}

// checkReadersStay watches client agents for a minute, which ends before they shuffle their servers.
func checkReadersStay(w *World, serverOf map[*Agent]*Agent) {
	var moved, relayed int
	var oldest time.Duration
	for range 30 {
		time.Sleep(2 * time.Second)
		for a, server := range serverOf {
			g := httpLook(a, changedKey, "&stale").once(w.Context())
			require.NoError(w, g.err)
			if oldest = max(oldest, g.age); g.age == 0 && oldest > 2*time.Second { // Such a follower never catches up.
				relayed++
			}
			if !a.asks(server.IP) {
				moved++
			}
		}
	}
	w.Log("the oldest response had the age", oldest)
	assert.Zero(w, moved, "reads that went to another server")
	assert.Zero(w, relayed, "reads that the leader served")
	for _, server := range serverOf {
		assert.NotContains(w, server.Log(), "relaying stale reads")
	}
}
