package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
