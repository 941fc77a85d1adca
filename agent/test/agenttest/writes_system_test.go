//go:build system

package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// overLink returns an agent whose writes for dc1 cross one link with these rules, and the server behind that link.
func overLink(w *World, from string, link memnet.Rule) (writer, server *Agent) {
	c := w.Cluster(Spec{Servers: 1, Clients: 1})
	writer, server = c.Clients[0], c.Servers[0]
	near := writer
	if from != "client" {
		second := w.Cluster(Spec{Servers: 1, Clients: 1, Datacenter: "dc2", Prefix: "b", Primary: c})
		near = second.Servers[0]
		writer = map[string]*Agent{"remote server": near, "remote client": second.Clients[0]}[from]
	}
	back := link
	link.From, link.To, back.From, back.To = near.Host, server.Host, server.Host, near.Host
	w.Net.Add(link, back)
	return writer, server
}

var writers = []string{"client", "remote server", "remote client"}

func TestWritesCrossVeryLongLinks(t *testing.T) {
	t.Parallel()
	for _, from := range writers {
		for _, trip := range []time.Duration{1800 * time.Millisecond, 4 * time.Second} {
			t.Run(fmt.Sprint(from, " ", trip), func(t *testing.T) {
				Run(t, func(w *World) {
					writer, _ := overLink(w, from, memnet.Rule{Delay: trip / 2})
					for i := range 2 {
						r := writer.Do(10*trip, "PUT", fmt.Sprint("/v1/kv/", i, "?cas=0&dc=dc1"), "v")
						require.Equal(w, "true", r.Body)
					}
				})
			})
		}
	}
}

func TestLargeWriteCrossesAThinLinkOnce(t *testing.T) {
	t.Parallel()
	for _, from := range writers {
		t.Run(from, func(t *testing.T) {
			Run(t, func(w *World) {
				writer, server := overLink(w, from, memnet.Rule{Delay: 20 * time.Millisecond, Rate: 128e3})
				value, before := strings.Repeat("x", 512<<10), server.Host.Received()
				require.Equal(w, "true", writer.Do(time.Minute, "PUT", "/v1/kv/k?cas=0&dc=dc1", value).Body)
				time.Sleep(10 * time.Second) // copies would still be on their way
				require.Less(w, server.Host.Received()-before, len(value)*5/4)
			})
		})
	}
}

// Its client hears that after about rpc_hold_timeout, not at the end of rpc_client_timeout.
func TestWriteFailsSoonAfterTheQuorumIsLost(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"client", "leader"} {
		t.Run(at, func(t *testing.T) {
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, Clients: 1})
				writer := map[string]*Agent{"client": c.Clients[0], "leader": c.Leader()}[at]
				writer.Put("/v1/kv/k", "v")
				for _, f := range c.Followers() {
					f.Stop()
				}
				r := writer.Do(8*time.Second, "PUT", "/v1/kv/k", "w")
				require.Equal(w, 500, r.Status, r.Body)
			})
		})
	}
}

// The agent must not take a server that is busy sending for one that has failed.
func TestSnapshotIsSavedAndRestoredOverAThinLink(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		agent := c.Clients[0]
		for i := range 6 {
			agent.Put(fmt.Sprint("/v1/kv/", i), quarterMB)
		}
		w.Net.Add(memnet.Rule{To: agent.Host, Rate: 5e5}, memnet.Rule{From: agent.Host, Rate: 5e5})
		saved := agent.Do(time.Minute, "GET", "/v1/snapshot", "")
		require.True(w, saved.OK(), saved.Body)
		restored := agent.Do(time.Minute, "PUT", "/v1/snapshot", saved.Body)
		require.True(w, restored.OK(), restored.Body)
	})
}

// The round trip of a long link is granted only to a client that has waited as long.
func TestAbandonedWriteOnAVeryLongLink(t *testing.T) {
	t.Parallel()
	for _, from := range writers {
		t.Run(from, func(t *testing.T) {
			Run(t, func(w *World) {
				writer, server := overLink(w, from, memnet.Rule{Delay: 2 * time.Second})
				require.True(w, writer.Do(time.Minute, "PUT", "/v1/kv/k?dc=dc1", "first").OK())
				require.Zero(w, writer.Do(200*time.Millisecond, "PUT", "/v1/kv/k?dc=dc1", "old").Status)
				time.Sleep(time.Second)
				server.Put("/v1/kv/k", "new")
				time.Sleep(10 * time.Second)
				require.Equal(w, "new", server.Get("/v1/kv/k?raw"))
			})
		})
	}
}

func TestWriteForADatacenterThatIsDownFailsSoon(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(w *World, c *Cluster){
		"no quorum": func(_ *World, c *Cluster) { c.Servers[0].Stop() },
		"stopped":   func(_ *World, c *Cluster) { c.Servers[0].Stop(); c.Servers[1].Stop() },
		"firewall": func(w *World, c *Cluster) {
			for _, s := range c.Servers {
				w.Net.Add(memnet.Rule{To: s.Host, Port: 8300, Loss: 1})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 2})
				second := w.Cluster(Spec{Servers: 1, Clients: 1, Datacenter: "dc2", Prefix: "b", Primary: c})
				fault(w, c)
				for _, a := range second.Agents() {
					r := a.Do(40*time.Second, "PUT", "/v1/kv/k?dc=dc1", "v")
					require.Equal(w, 500, r.Status, r.Body)
				}
			})
		})
	}
}
