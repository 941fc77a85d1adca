//go:build system

package agenttest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

func (a *Agent) seesPassing(other *Agent) bool {
	return strings.Contains(a.Try("GET", "/v1/health/node/"+other.Name, "").Body, `"passing"`)
}

// A write that is under way when the NAT forgets also succeeds, and a blocking read sees a later one.
func TestNATForgetsEverything(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 2})
		writer, watcher, leader := c.Clients[0], c.Clients[1], c.Leader()
		writer.Put("/v1/kv/k", "before")
		index := watcher.Must("GET", "/v1/kv/k", "").Index()
		watched := make(chan Response, 1)
		go func() { watched <- watcher.Do(time.Minute, "GET", "/v1/kv/k?raw&index="+index, "") }()
		time.Sleep(time.Second)
		for _, a := range c.Agents() {
			a.Host.DropConnections()
		}
		begun := time.Now()
		w.Within(time.Minute, "a write", func() bool { return writer.Try("PUT", "/v1/kv/k", "after").OK() })
		require.Less(w, time.Since(begun), 7*time.Second)
		require.Equal(w, "after", (<-watched).Body)
		require.Less(w, time.Since(begun), 15*time.Second)
		require.Same(w, leader, c.Leader())
	})
}

func TestFirewallAdmitsOnlyBindAddresses(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3, Clients: 1})
		for _, a := range c.Agents() {
			first := w.NewIP()
			a.Host.SetAddrs(first, a.IP)
			w.Net.Add(memnet.Rule{Loss: 1, Match: func(p memnet.Packet) bool { return p.From.Addr() == first }})
		}
		c.Start()
		c.Clients[0].Put("/v1/kv/k", "v")
	})
}

// bind_addr is private, and only the host's first address leads to the other datacenter.
func TestBindAddressDoesNotLeadToOtherDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1})
		c := w.NewCluster(Spec{Servers: 1, Datacenter: "dc2", Primary: primary})
		s, public := c.Servers[0], w.NewIP()
		s.Host.SetAddrs(public, s.IP)
		s.Config = append(s.Config, fmt.Sprintf(`serf_wan = %q, advertise_addr_wan = %[1]q`, public))
		w.Net.Add(memnet.Rule{Loss: 1, To: primary.Servers[0].Host,
			Match: func(p memnet.Packet) bool { return p.From.Addr() == s.IP }})
		c.Start()
		s.Put("/v1/kv/k?dc=dc1", "v")
		require.Contains(w, s.Log(), "using another source address")
	})
}

func TestAgentThatTheLeaderCannotReachIsHealthy(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		leader, a := c.Leader(), c.NewClient()
		w.Net.Cut(leader.Host, a.Host)
		a.Start()
		w.Within(15*time.Second, "serfHealth", func() bool { return leader.seesPassing(a) })
	})
}

func TestClustersWithoutUDP(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		w.Net.Add(memnet.Rule{Protocol: "udp", Loss: 1})
		primary := w.Cluster(Spec{Servers: 3, Encrypt: true})
		second := w.Cluster(Spec{Servers: 1, Encrypt: true, Datacenter: "dc2", Primary: primary})
		leader, a := primary.Leader(), primary.NewClient()
		a.Config[0] = fmt.Sprintf(`retry_join = [%q]`, primary.Followers()[0].IP)
		a.Start()
		w.Within(15*time.Second, "serfHealth", func() bool { return leader.seesPassing(a) })
		time.Sleep(10 * time.Second)
		require.Equal(w, 1, strings.Count(a.Log(), "over TCP but not over UDP"))
		w.Net.Cut(a.Host, nil)
		w.Within(30*time.Second, "the failure", func() bool { return !leader.seesPassing(a) })
		second.Servers[0].Put("/v1/kv/k?dc=dc1", "v")
	})
}

// Large requests and responses fill a link of 1 Mbit/s with a round trip of 300 ms, in both directions.
func TestRenewalsPassLargeValuesOnASlowLink(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, Config: `log_level = "debug"`})
		a, value := c.Clients[0], strings.Repeat("x", 200<<10)
		w.Within(time.Minute, "serfHealth", func() bool { return a.seesPassing(a) })
		session := strings.Split(a.Put("/v1/session/create", `{"TTL": "60s"}`), `"`)[3]
		for i := range 3 {
			a.Put(fmt.Sprint("/v1/kv/read", i), value)
		}
		slow := memnet.Rule{Rate: 1e6, Delay: 150 * time.Millisecond}
		up, down := slow, slow
		up.From, down.To = a.Host, a.Host
		w.Net.Add(up, down)
		var wg sync.WaitGroup
		large := make([]Response, 6)
		for i := range 3 {
			wg.Go(func() { large[3+i] = a.Do(time.Minute, "GET", fmt.Sprint("/v1/kv/read", i), "") })
		}
		time.Sleep(10 * time.Millisecond) // the reads leave first: a renewal gets its own connection once a response arrives
		for i := range 3 {
			wg.Go(func() { large[i] = a.Do(time.Minute, "PUT", fmt.Sprint("/v1/kv/write", i), value) })
		}
		time.Sleep(time.Second)
		renewal := a.Do(time.Minute, "PUT", "/v1/session/renew/"+session, "")
		wg.Wait()
		require.True(w, renewal.OK(), renewal.Body)
		require.Less(w, renewal.Took, 4*time.Second)
		for _, r := range large {
			require.True(w, r.OK(), r.Body)
		}
		require.NotContains(w, a.Log(), "stalled connection")
	})
}
