//go:build system

package agenttest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// silenceServers drops what servers send to some agents from the server port, and what those send there. Gossip goes
// on, so nobody is declared failed.
func silenceServers(w *World, servers []*Agent, to ...*Agent) (heal func()) {
	var rules []memnet.Rule
	rpc := func(p memnet.Packet) bool { return p.From.Port() == 8300 || p.To.Port() == 8300 }
	for _, s := range servers {
		for _, a := range to {
			if a != s {
				rules = append(rules, memnet.Rule{From: s.Host, To: a.Host, Match: rpc, Loss: 1},
					memnet.Rule{From: a.Host, To: s.Host, Match: rpc, Loss: 1})
			}
		}
	}
	return w.Net.Add(rules...)
}

// The holder of a lock counts on errors. Its requests fail within rpc_hold_timeout if no server responds, whenever in
// the outage they begin.
func TestWritesFailPromptlyIfNoServerResponds(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"client", "follower", "leader", "remote server", "remote client"} {
		for _, hold := range []time.Duration{7 * time.Second, 3 * time.Second} {
			t.Run(fmt.Sprint(at, " ", hold), func(t *testing.T) {
				t.Parallel()
				Run(t, func(w *World) {
					config := fmt.Sprintf(`performance { rpc_hold_timeout = "%s" }`, hold)
					c := w.Cluster(Spec{Servers: 3, Clients: 1, Config: config})
					writer := map[string]*Agent{"client": c.Clients[0], "follower": c.Followers()[0], "leader": c.Leader()}[at]
					cutOff := []*Agent{writer}
					if writer == nil {
						far := w.Cluster(Spec{Servers: 2, Clients: 1, Datacenter: "dc2", Prefix: "b", Primary: c, Config: config})
						writer = map[string]*Agent{"remote server": far.Servers[0], "remote client": far.Clients[0]}[at]
						cutOff = far.Servers
					}
					session := c.Servers[0].create("/v1/session/create", `{"TTL": "1h", "NodeChecks": []}`).ID
					writer.Put("/v1/kv/lock?dc=dc1&acquire="+session, "")
					writer.Put("/v1/session/renew/"+session+"?dc=dc1", "")
					heal := silenceServers(w, c.Servers, cutOff...)
					var all sync.WaitGroup
					for round := range 8 {
						for _, path := range []string{"kv/k?", "kv/lock?release=" + session + "&", "session/renew/" + session + "?",
							"session/destroy/" + session + "?"} {
							all.Go(func() {
								r := writer.Do(time.Minute, "PUT", "/v1/"+path+"dc=dc1", "")
								if r.Status != 500 || r.Took > hold+100*time.Millisecond {
									w.Errorf("%s in round %d: %d %s after %s", path, round, r.Status, r.Body, r.Took)
								}
							})
						}
						time.Sleep(3100 * time.Millisecond)
					}
					all.Wait()
					heal()
					w.await("a write", func() bool { return writer.Try("PUT", "/v1/kv/k?dc=dc1", "").OK() })
				})
			})
		}
	}
}

// The write arrives, and only the responses are lost. The error must not say that it failed.
func TestAPromptFailureSaysThatTheOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	for _, from := range writers {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				writer, server := overLink(w, from, memnet.Rule{})
				writer.Put("/v1/kv/k?dc=dc1", "old")
				w.Net.Add(memnet.Rule{From: server.Host, Loss: 1,
					Match: func(p memnet.Packet) bool { return p.From.Port() == 8300 }})
				r := writer.Do(7100*time.Millisecond, "PUT", "/v1/kv/k?dc=dc1", "new")
				require.Contains(w, r.Body, "the write may still take effect")
				require.Equal(w, "new", server.Get("/v1/kv/k?raw"))
			})
		})
	}
}
