package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fleet is a datacenter whose agents find the servers by one name, as in an autoscaling group.
type fleet struct {
	w                *World
	old, replacement []*Agent
	client           *Agent
}

const fleetName = "servers.example"

func newFleet(w *World, spec Spec) *fleet {
	spec.Clients = 1
	c := w.NewCluster(spec)
	f := &fleet{w: w, old: c.Servers, client: c.Clients[0]}
	for _, a := range c.Agents() {
		a.Config[0] = retryJoin(fleetName)
	}
	f.publish(f.old...)
	c.Start()
	f.client.Put("/v1/kv/env", "old")
	c.awaitHolders()
	return f
}

func (f *fleet) publish(agents ...*Agent) {
	var all []netip.Addr
	for _, a := range agents {
		all = append(all, a.IP)
	}
	f.w.Net.SetName(fleetName, all...)
}

// lose destroys a quorum, and waits until no survivor leads: a leader would still send its log to a replacement.
func (f *fleet) lose(servers ...*Agent) {
	each(servers, (*Agent).Crash)
	for _, a := range f.old {
		f.w.await("no leader at "+a.Name, func() bool {
			leader, _ := tryGet[string](a, "/v1/status/leader")
			return leader == ""
		})
	}
}

// replace starts empty servers with new names. The fleet's name leads to them, and to some other agents.
func (f *fleet) replace(servers, expect int, others ...*Agent) {
	for i := range servers {
		f.replacement = append(f.replacement, f.w.NewAgent(fmt.Sprint("new", i+1), retryJoin(fleetName),
			fmt.Sprintf("server = true, bootstrap_expect = %d", expect)))
	}
	f.publish(slices.Concat(others, f.replacement)...)
	each(f.replacement, func(a *Agent) { a.Start() })
}

func each(agents []*Agent, do func(*Agent)) {
	for _, a := range agents {
		do(a)
	}
}

// waits requires that the replacements form no cluster, and that doctor says why.
func (f *fleet) waits() {
	f.w.Helper()
	time.Sleep(time.Minute)
	for _, a := range f.replacement {
		require.NotContains(f.w, a.Log(), "this agent is a member of a cluster", a.Name)
	}
	out, _ := f.replacement[0].CLI("doctor")
	require.Contains(f.w, out, "waits-for-lost")
}

// isOne waits until the servers are the voters of one cluster, whose data they and the client agent read.
func (f *fleet) isOne(servers []*Agent) {
	f.w.Helper()
	for _, a := range append([]*Agent{f.client}, servers...) {
		f.w.await("the data at "+a.Name, readsEnv(a, "old"))
		f.w.await("all voters at "+a.Name, func() bool { return len(voters(a.raftServers())) == len(servers) })
	}
}

// Empty pods take the names of all old servers, one after the other. Their volumes may only be missing, so they wait,
// unless they keep no data on purpose.
func TestSlowRebuildWithTheOldNames(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		each(f.old, (*Agent).Crash)
		f.publish(append([]*Agent{f.client}, f.old...)...)
		for _, a := range f.old {
			require.NoError(w, os.RemoveAll(a.DataDir))
			time.Sleep(time.Minute)
			a.Start()
		}
		time.Sleep(time.Minute)
		r := f.client.Do(time.Minute, "PUT", "/v1/kv/env", "new")
		require.Regexp(w, "with their volumes.*replaces_cluster.*: No cluster leader$", r.Body)
		require.True(w, reports(f.old[0], "waits-for-lost")())

		for _, a := range f.old {
			a.Config = append(a.Config, `replaces_cluster = "any"`)
		}
		for range 2 {
			each(f.old, (*Agent).Crash)
			each(f.old, func(a *Agent) { require.NoError(w, os.RemoveAll(a.DataDir)) })
			each(f.old, func(a *Agent) { a.Start() })
			w.Within(2*time.Minute, "a write", func() bool { return f.client.Try("PUT", "/v1/kv/env?cas=0", "new").OK() })
		}
	})
}
