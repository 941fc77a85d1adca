//go:build system

package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// The server with the lowest ID forms the cluster, and cannot reach the last one.
func TestBootstrapWithABrokenLink(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{3, 5} {
		Run(t, func(w *World) {
			c := w.NewCluster(Spec{Servers: servers})
			heal := w.Net.Cut(c.Servers[0].Host, c.Servers[servers-1].Host)
			for i, s := range c.Servers {
				s.Config = append(s.Config, fmt.Sprintf(`node_id = "0000000%d-0000-4000-8000-000000000000"`, i+1))
				s.Start()
			}
			for _, s := range c.Servers {
				w.Within(time.Minute, "a write at "+s.Name, func() bool { return s.Try("PUT", "/v1/kv/"+s.Name, "v").OK() })
			}
			require.Equal(w, servers, strings.Count(c.Servers[1].Must("GET", "/v1/kv/?keys", "").Body, `"s`))
			heal()
			w.Within(time.Minute, "all servers to vote", c.Ready)
		})
	}
}

func TestSecondaryLeaderWithoutALinkToThePrimary(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 3, TLS: true})
		c := w.Cluster(Spec{Servers: 3, Clients: 1, TLS: true, Datacenter: "dc2", Primary: primary})
		leader, client := c.Leader(), c.Clients[0]
		for _, s := range primary.Servers {
			w.Net.Cut(leader.Host, s.Host)
		}
		for _, s := range c.Followers() {
			w.Net.Cut(client.Host, s.Host)
		}
		entry := func(name string) string { return fmt.Sprintf(`{"Kind": "service-defaults", "Name": %q}`, name) }
		replicated := func(name string) func() bool {
			return func() bool { return leader.Try("GET", "/v1/config/service-defaults/"+name, "").OK() }
		}
		primary.Servers[0].Put("/v1/config", entry("first"))
		w.Within(time.Minute, "replication", replicated("first"))
		w.Within(time.Minute, "the client agent", func() bool { return client.Try("PUT", "/v1/kv/k?dc=dc1", "v").OK() })
		for i := range 4 { // for longer than a failed server is avoided
			for _, a := range []*Agent{leader, client} {
				name := fmt.Sprint(a.Name, i)
				a.Put("/v1/config", entry(name))
				w.Within(5*time.Second, "replication", replicated(name))
				require.Equal(w, "v", a.Must("GET", "/v1/kv/k?raw&dc=dc1", "").Body)
			}
			time.Sleep(12 * time.Second)
		}
		require.Same(w, leader, c.Leader())
	})
}

// closePort drops all packets to and from a port between two groups of agents.
func (w *World) closePort(port uint16, these, those []*Agent) (open func()) {
	var rules []memnet.Rule
	uses := func(p memnet.Packet) bool { return p.From.Port() == port || p.To.Port() == port }
	for _, a := range these {
		for _, b := range those {
			rules = append(rules, memnet.Rule{From: a.Host, To: b.Host, Loss: 1, Match: uses},
				memnet.Rule{From: b.Host, To: a.Host, Loss: 1, Match: uses})
		}
	}
	return w.Net.Add(rules...)
}

func TestDatacentersWithoutWANGossip(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, TLS: true, Encrypt: true})
		c := w.Cluster(Spec{Servers: 3, Clients: 1, TLS: true, Encrypt: true, Datacenter: "dc2", Primary: primary})
		home, client := primary.Servers[0], c.Clients[0]
		home.Put("/v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": {"Service": "web"}}`)
		client.Put("/v1/kv/k?dc=dc1", "v")
		client.Must("POST", "/v1/query", `{"Name": "web", "Service": {"Service": "web", "Failover": {"NearestN": 1}}}`)
		found := func(name string) int { return len(client.lookup(name, dns.TypeA).Answer) }

		w.closePort(8302, primary.Servers, c.Servers)
		stop := repeat(c.Agents(), 100*time.Millisecond, func(a *Agent) {
			assert.Equal(w, "v", a.Try("GET", "/v1/kv/k?raw&dc=dc1", "").Body, a.Name)
		})
		awaitAlive(wanPool, 3, c.Servers...)
		awaitAlive(wanPool, 1, home)
		stop()
		time.Sleep(time.Minute) // without requests
		require.Equal(w, 1, found("web.query.consul."))
		require.Equal(w, 1, found("web.service.dc1.consul."))
		home.Put("/v1/kv/k?dc=dc2", "v")
		client.Put("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
		w.Within(5*time.Second, "replication", func() bool {
			return client.Try("GET", "/v1/config/service-defaults/web", "").OK()
		})
		require.Contains(w, c.Servers[0].Log(), "responds to requests, but has failed in gossip")

		heal := w.Net.Cut(home.Host, nil)
		time.Sleep(15 * time.Second)
		for range 10 {
			begun := time.Now()
			require.Zero(w, found("web.query.consul."))
			require.Equal(w, "No path to datacenter", client.Try("PUT", "/v1/kv/k?dc=dc1", "w").Body)
			require.Less(w, time.Since(begun), 100*time.Millisecond, "a dead datacenter is skipped at once")
			time.Sleep(time.Second)
		}
		heal()
		w.Within(time.Minute, "the failover", func() bool { return found("web.query.consul.") == 1 })
	})
}

// The agent serves its clients, but does not register itself: nobody would notice if it failed.
func TestClientAgentWithoutGossip(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, TLS: true})
		server, client := c.Leader(), c.Clients[0]
		open := w.closePort(8301, c.Servers, c.Clients)
		stop := repeat(c.Clients, 100*time.Millisecond, func(a *Agent) {
			assert.Equal(w, "true", a.Try("PUT", "/v1/kv/k", "v").Body)
		})
		awaitAlive(lanPool, 1, client)
		w.await("serfHealth", func() bool { return !server.seesPassing(client) })
		time.Sleep(20 * time.Second)
		stop()

		server.Put("/v1/agent/force-leave/"+client.Name+"?prune", "")
		server.awaitLen("/v1/catalog/nodes", 3)
		client.Put("/v1/agent/service/register", `{"Name": "web"}`)
		time.Sleep(3 * time.Minute)
		require.Len(w, get[[]any](client, "/v1/catalog/nodes"), 3)
		open()
		time.Sleep(4 * time.Second) // a join would fail with a dial that began while the port was closed
		client.run("join", server.IP.String())
		w.Within(10*time.Second, "the service", func() bool {
			return len(get[[]any](server, "/v1/health/service/web?passing")) == 1
		})
	})
}
