package agenttest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/identity"
	"concord/agent/test/memnet"
)

const otherSecret = "0e6f3a90-51c7-4d28-8b44-7a19c2d5e3f6"

// The servers are far apart, so each commit takes a while after they have reported their leader.
func TestInitialTokenWorksOnceALeaderIsReported(t *testing.T) {
	t.Parallel()
	const deny = `acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`
	for name, before := range map[string]string{
		"a new cluster": "",
		"ACLs are new":  "acl { enabled = false }",
		"a new secret":  fmt.Sprintf(deny, otherSecret),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.NewCluster(Spec{Servers: 2, Clients: 1, ACL: true})
				if before != "" {
					each(c.Servers, func(s *Agent) { s.Config = append(s.Config, before); s.Start() })
					w.await("a write", func() bool {
						return c.Servers[0].as(otherSecret, "PUT /v1/kv/k", "").OK()
					})
					each(c.Servers, func(s *Agent) { s.Stop(); s.Config = s.Config[:len(s.Config)-1] })
				}
				w.Net.Add(memnet.Rule{From: c.Servers[0].Host, To: c.Servers[1].Host, Delay: 100 * time.Millisecond},
					memnet.Rule{From: c.Servers[1].Host, To: c.Servers[0].Host, Delay: 100 * time.Millisecond})
				each(c.Agents(), func(a *Agent) { a.Start() })

				var all sync.WaitGroup
				for _, a := range c.Agents() {
					for _, request := range []string{"GET /v1/agent/members", "GET /v1/acl/tokens", "PUT /v1/kv/k",
						"GET /v1/acl/tokens?consistent", "GET /v1/operator/raft/configuration"} {
						all.Go(func() {
							a.awaitLeader()
							if r := a.as(RootToken, request, ""); !r.OK() {
								w.Errorf("%s at %s: %d %s", request, a.Name, r.Status, r.Body)
							}
						})
					}
				}
				all.Wait()
			})
		})
	}
}

// The leader has no such setting, so the token never comes.
func TestInitialTokenOfAFollowerIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, ACL: true})
		late := c.NewServer()
		late.Config = append(late.Config, fmt.Sprintf("bootstrap_expect = 0, acl { tokens { initial_management = %q } }",
			otherSecret))
		c.Start()
		require.Equal(w, http.StatusForbidden, late.as(otherSecret, "GET /v1/acl/tokens", "").Status)
		require.Equal(w, http.StatusForbidden, late.as(otherSecret, "PUT /v1/kv/k", "").Status)
	})
}

// awaitHolders waits until gossip has told each agent that all servers have the cluster's data. The remedies for lost
// servers go by those names.
func (c *Cluster) awaitHolders() {
	c.w.Helper()
	for _, a := range c.Agents() {
		c.w.await("the servers' names at "+a.Name, func() bool {
			text, _ := os.ReadFile(filepath.Join(a.DataDir, "serf", node.SavedCluster)) // it may not exist yet
			saved, err := identity.Parse(text)
			return err == nil && len(saved.Servers) == len(c.Servers)
		})
	}
}

// forming is a cluster that lacks one server to form, and a client agent.
type forming struct {
	*Cluster
	client *Agent
	heal   []func()
}

func newForming(w *World) *forming {
	// The client agent probes rarely, so that it goes on using its server's address however long the election takes.
	// Its write is held for longer than the founding and the slowest election.
	c := w.NewCluster(Spec{Servers: 2, Clients: 1, Config: `performance { rpc_hold_timeout = "15s" }`,
		ClientConfig: `gossip_lan { probe_interval = "1m" }`})
	c.Servers[0].Start()
	return &forming{Cluster: c, client: c.Clients[0]}
}

// join starts the client agent, and then keeps all gossip from it.
func (f *forming) join() {
	f.client.Start().awaitLog("Adding LAN server")
	f.drop(memnet.Rule{To: f.client.Host, Port: 8301})
	f.drop(memnet.Rule{From: f.client.Host, Port: 8301})
}

func (f *forming) drop(r memnet.Rule) {
	r.Loss = 1
	f.heal = append(f.heal, f.w.Net.Add(r))
}

func (f *forming) form() {
	f.Servers[1].Start()
	f.Servers[0].awaitLeader()
}

// formDuringWrite forms the cluster while a write of the client agent waits. The faults begin while its response is on
// the way.
func (f *forming) formDuringWrite(faults ...memnet.Rule) {
	f.w.Net.Add(memnet.Rule{To: f.client.Host, Delay: 200 * time.Millisecond})
	written := make(chan Response, 1)
	go func() { written <- f.client.as("", "PUT /v1/kv/order", "") }()
	time.Sleep(time.Second) // virtual time passes only once the write has got as far as it can
	f.form()
	f.w.await("the write", func() bool { return f.Servers[0].Try("GET", "/v1/kv/order?stale", "").OK() })
	for _, r := range faults {
		f.drop(r)
	}
	r := <-written
	require.True(f.w, r.OK(), r.Body)
}

// replace destroys the servers, and gives the address of one to another cluster. It returns what that cluster has of
// the client agent's next write.
func (f *forming) replace() string {
	each(f.Servers, (*Agent).Crash)
	address := f.Servers[0].IP
	f.Servers[0].Move(f.w.NewIP())
	other := f.w.NewAgent("other", "server = true, bootstrap_expect = 1")
	other.Move(address)
	other.Start().awaitLeader()
	for _, heal := range f.heal {
		heal()
	}
	f.client.Try("PUT", "/v1/kv/order", "misdirected")
	read := f.client.Do(patience, "GET", "/v1/kv/order", "")
	require.Equal(f.w, http.StatusInternalServerError, read.Status, "the other cluster has served a read")
	return other.Try("GET", "/v1/kv/order?raw", "").Body
}

func TestClientKnowsTheClusterThatHasServedIt(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(*forming){
		"a write":                 func(f *forming) { f.form(); f.client.Put("/v1/kv/order", "") },
		"a read":                  func(f *forming) { f.form(); f.client.Get("/v1/catalog/nodes") },
		"a write that has waited": func(f *forming) { f.formDuringWrite() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newForming(w)
				f.join()
				use(f)
				require.Empty(w, f.replace())
			})
		})
	}
}

// The response to the write is the last that the client agent hears of its cluster.
func TestClientThatLosesItsClusterAsItForms(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newForming(w)
		f.join()
		f.formDuringWrite(memnet.Rule{From: f.client.Host})
		require.Empty(w, f.replace())
	})
}
