//go:build system

package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// Two datacenters of three servers and a client agent each.
func TestDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one, two := w.datacenter("dc1", ""), w.datacenter("dc2", "")
		here, there := one.Clients[0], two.Clients[0]
		awaitAlive(wanPool, 3, one.Servers...) // they have met by themselves
		one.Servers[0].run("join", "-wan", two.Servers[0].IP.String())
		awaitAlive(wanPool, 6, slices.Concat(one.Servers, two.Servers)...)

		require.Contains(w, one.Servers[2].run("members", "-wan"), "dc2-s3.dc2")
		first := get[[]poolMember](two.Servers[1], wanPool)[0]
		require.Equal(w, "dc1-s1.dc1", first.Name)
		require.Subset(w, first.Tags, map[string]string{"role": "consul", "dc": "dc1", "port": "8300"})
		require.Empty(w, get[[]poolMember](here, wanPool))
		for _, a := range []*Agent{one.Servers[1], here, there} {
			require.Len(w, get[[]string](a, "/v1/catalog/datacenters"), 2, a.Name)
		}
		locatesOtherDatacenter(w, here)
		firesInOtherDatacenter(w, one, two)
		asksOtherDatacenter(w, one, two)
		findsElsewhere(w, here)
		watchesOtherDatacenter(w, here, there)
		losesRemoteServer(w, one, two)

		require.Contains(w, here.refuses("join", there.lanAddr()), "Member 'dc2-c1' part of wrong datacenter 'dc2'")
		for _, a := range []*Agent{here, there} {
			require.Len(w, get[[]any](a, lanPool), 4)
		}

		follower := two.Followers()[0]
		follower.leave()
		awaitWANStatus(one.Servers[0], follower.Name+".dc2", memberLeft)
	})
}

func awaitWANStatus(a *Agent, member string, status int) {
	a.w.Helper()
	a.w.await(fmt.Sprintf("status %d of %s at %s", status, member, a.Name), func() bool {
		return slices.ContainsFunc(get[[]poolMember](a, wanPool), func(m poolMember) bool {
			return m.Name == member && m.Status == status
		})
	})
}

// firesInOtherDatacenter: an event for another datacenter reaches the agents there, and none here.
func firesInOtherDatacenter(w *World, one, two *Cluster) {
	one.Clients[0].run("event", "-datacenter=dc2", "-name=across", "hello")
	for _, a := range two.Agents() {
		a.awaitLen("/v1/event/list?name=across", 1)
	}
	for _, a := range one.Agents() {
		require.Empty(w, get[[]any](a, "/v1/event/list?name=across"), a.Name)
	}
	require.Contains(w, one.Clients[0].refuses("event", "-datacenter=dc2", "-name=across", strings.Repeat("x", 600)),
		"limit of 512 bytes")
}

// asksOtherDatacenter uses the agents of one datacenter to work on the other.
func asksOtherDatacenter(w *World, one, two *Cluster) {
	two.Clients[0].Put("/v1/agent/service/register", `{"Name": "web", "Port": 8080}`)
	for i, a := range one.Agents() {
		key := fmt.Sprint("/v1/kv/k", i)
		require.Equal(w, "true", a.Put(key+"?dc=dc2", "over there"))
		for _, level := range []string{"", "&stale", "&consistent"} {
			a.awaitBody(key+"?dc=dc2&raw"+level, "over there")
		}
		require.Equal(w, 404, a.Try("GET", key, "").Status, "it is not here")
		require.Equal(w, "over there", two.Servers[0].Get(key+"?raw"))
		a.awaitLen("/v1/health/service/web?dc=dc2&passing", 1)
		a.awaitLen("/v1/catalog/nodes?dc=dc2", 4)
		a.Put("/v1/txn?dc=dc2", `[{"KV":{"Verb":"set","Key":"t","Value":"dg=="}},{"KV":{"Verb":"get","Key":"t"}}]`)
		require.Equal(w, two.Leader().rpcAddr(), get[string](a, "/v1/status/leader?dc=dc2"))
		require.Equal(w, one.Leader().rpcAddr(), get[string](a, "/v1/status/leader"))
		w.await("DNS of "+a.Name, func() bool {
			r := a.lookup("web.service.dc2.consul.", dns.TypeSRV)
			return len(r.Answer) == 1 && r.Answer[0].(*dns.SRV).Target == "dc2-c1.node.dc2.consul."
		})
		require.Len(w, a.lookup("dc2-c1.node.dc2.consul.", dns.TypeA).Answer, 1)
		require.Equal(w, dns.RcodeNameError, a.lookup("web.service.consul.", dns.TypeSRV).Rcode)
		require.Equal(w, dns.RcodeNameError, a.lookup("web.service.dc9.consul.", dns.TypeSRV).Rcode)
		r := a.Try("GET", key+"?dc=dc9", "")
		require.Equal(w, 500, r.Status)
		require.Equal(w, "No path to datacenter", r.Body)
	}
	a := one.Clients[0]
	a.Put("/v1/catalog/register", `{"Datacenter":"dc2","Node":"ext","Address":"192.0.2.1"}`)
	a.awaitLen("/v1/catalog/nodes?dc=dc2", 5)
	require.Equal(w, "over there\n", a.run("kv", "get", "-datacenter=dc2", "k0"))
	require.Equal(w, "dc1\ndc2\n", a.run("catalog", "datacenters"))
	a.run("snapshot", "save", "-datacenter=dc2", filepath.Join(w.dir, "dc2.snap"))
}

// findsElsewhere runs a prepared query for a service that only the other datacenter has.
func findsElsewhere(w *World, a *Agent) {
	file := filepath.Join(w.dir, "web.hcl")
	require.NoError(w, os.WriteFile(file, []byte(`
		Name = "find-"
		Template { Type = "name_prefix_match" }
		Service {
			Service = "${name.suffix}"
			Failover { NearestN = 3 }
		}
		DNS { TTL = "7s" }`), 0o600))
	a.run("query", "write", file)
	require.Regexp(w, "dc2-c1 +dc2 +web", a.run("query", "execute", "find-web"))
	r := a.lookup("find-web.query.consul.", dns.TypeSRV)
	require.Len(w, r.Answer, 1, r)
	require.Equal(w, "dc2-c1.node.dc2.consul.", r.Answer[0].(*dns.SRV).Target)
	require.EqualValues(w, 7, r.Answer[0].Header().Ttl)
	require.Equal(w, dns.RcodeNameError, a.lookup("find-none.query.consul.", dns.TypeA).Rcode)
}

// watchesOtherDatacenter starts a blocking query, and a write in the other datacenter wakes it.
func watchesOtherDatacenter(w *World, here, there *Agent) {
	index := here.Must("GET", "/v1/kv/k0?dc=dc2", "").Index()
	woken := make(chan Response, 1)
	go func() { woken <- here.Do(5*time.Second, "GET", "/v1/kv/k0?raw&dc=dc2&index="+index, "") }()
	time.Sleep(time.Second)
	there.Put("/v1/kv/k0", "changed")
	require.Equal(w, "changed", (<-woken).Body)
}

// repeat calls f for each agent again and again, with pauses, until stop is called.
func repeat(agents []*Agent, pause time.Duration, f func(a *Agent)) (stop func()) {
	var all sync.WaitGroup
	end := make(chan struct{})
	for _, a := range agents {
		all.Go(func() {
			for {
				f(a)
				select {
				case <-end:
					return
				case <-time.After(pause):
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(end)
		all.Wait()
	})
	agents[0].w.Cleanup(stop)
	return stop
}

// losesRemoteServer stops a server of the other datacenter. No read fails, or takes long.
func losesRemoteServer(w *World, one, two *Cluster) {
	stop := repeat(one.Servers, 200*time.Millisecond, func(a *Agent) {
		r := a.Do(5*time.Second, "GET", "/v1/kv/k0?raw&stale&dc=dc2", "")
		assert.True(w, r.OK(), "a read during the loss of a remote server failed: %d %s", r.Status, r.Body)
	})
	follower := two.Followers()[0]
	follower.Stop()
	gone := follower.Name + ".dc2"
	for _, s := range one.Servers {
		awaitWANStatus(s, gone, memberFailed)
	}
	stop()
	for _, a := range one.Agents() {
		a.Put("/v1/kv/after?dc=dc2", "v")
	}
	one.Servers[0].run("force-leave", "-wan", gone)
	awaitWANStatus(one.Servers[1], gone, memberLeft)
	follower.Start()
	awaitAlive(wanPool, 6, one.Servers...)
}

// Two datacenters are cut off from each other. Each goes on for itself, and a request for the other one ends with a
// clear answer. Soon after the cut everything is as it was.
func TestWANPartition(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one := w.NewCluster(Spec{Prefix: "dc1-", Servers: 3, Clients: 1})
		two := w.NewCluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 3, Clients: 1})
		tagged := addWANAddresses(w, one, two)
		for _, s := range two.Servers {
			s.Config = append(s.Config, fmt.Sprintf("retry_join_wan = [%q]", tagged["dc1-s1"]["wan"]))
		}
		here, there := one.Start().Clients[0], two.Start().Clients[0]
		servers := slices.Concat(one.Servers, two.Servers)
		awaitAlive(wanPool, 6, servers...)
		here.Put("/v1/kv/a?dc=dc2", "v")
		w.await("both addresses of each agent", func() bool {
			type node struct {
				Node            string
				TaggedAddresses map[string]string
			}
			return !slices.ContainsFunc(get[[]node](here, "/v1/catalog/nodes?dc=dc2"), func(n node) bool {
				return n.TaggedAddresses["lan"] != tagged[n.Node]["lan"] || n.TaggedAddresses["wan"] != tagged[n.Node]["wan"]
			})
		})

		var cut []memnet.Rule
		for _, a := range one.Agents() {
			for _, b := range two.Agents() {
				cut = append(cut, memnet.Rule{From: a.Host, To: b.Host, Loss: 1}, memnet.Rule{From: b.Host, To: a.Host, Loss: 1})
			}
		}
		heal := w.Net.Add(cut...)
		awaitAlive(wanPool, 3, servers...)
		for _, c := range []*Cluster{one, two} {
			for _, a := range c.Agents() {
				a.Put("/v1/kv/local", a.Name)
			}
			c.Clients[0].awaitLen("/v1/catalog/nodes", 4)
		}
		r := here.Do(time.Second, "GET", "/v1/kv/a?dc=dc2", "")
		require.Equal(w, "No path to datacenter", r.Body)
		require.Equal(w, 500, r.Status)

		heal()
		awaitAlive(wanPool, 6, servers...)
		for _, a := range one.Agents() {
			a.awaitBody("/v1/kv/a?raw&dc=dc2", "v")
		}
		require.Equal(w, "dc2-c1", here.Get("/v1/kv/local?raw&dc=dc2"))
		require.Equal(w, "dc1-c1", there.Get("/v1/kv/local?raw&dc=dc1"))
	})
}

// addWANAddresses gives each agent a second address, the only one to which the other datacenter can connect. It returns
// the tagged addresses, by name.
func addWANAddresses(w *World, one, two *Cluster) map[string]map[string]string {
	tagged := map[string]map[string]string{}
	for _, pair := range [][2]*Cluster{{one, two}, {two, one}} {
		for _, a := range pair[0].Agents() {
			lan, wan := a.IP, w.NewIP()
			tagged[a.Name] = map[string]string{"lan": lan.String(), "wan": wan.String()}
			a.Host.SetAddrs(lan, wan)
			a.IP = netip.IPv4Unspecified()
			a.Config = append(a.Config, fmt.Sprintf(`advertise_addr = "%s", advertise_addr_wan = "%s"`, lan, wan))
			for _, b := range pair[1].Agents() {
				w.Net.Add(memnet.Rule{From: b.Host, Loss: 1, Match: func(p memnet.Packet) bool { return p.Opens && p.To.Addr() == lan }})
			}
		}
	}
	return tagged
}
