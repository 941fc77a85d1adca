package torture

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
	"concord/agent/test/memnet"
	lin "concord/linearizability"
)

// virtualScene is what a fault works with. It notes what to undo, and which agents need not serve meanwhile.
type virtualScene struct {
	*virtualRun
	leader, follower, server, client *agenttest.Agent // server is one of the first two
	undo                             []func()
	excused                          []*agenttest.Agent
}

func (s *virtualScene) add(rules ...memnet.Rule) { s.undo = append(s.undo, s.Net.Add(rules...)) }

func (s *virtualScene) cut(a, b *memnet.Host) { s.undo = append(s.undo, s.Net.Cut(a, b)) }

func (s *virtualScene) heal() {
	for _, undo := range s.undo {
		undo()
	}
	s.undo = nil
}

func (s *virtualScene) excuse(agents ...*agenttest.Agent) { s.excused = append(s.excused, agents...) }

// virtualFaults are drawn one at a time. Stopped agents start again when the fault ends.
var virtualFaults = []struct {
	name  string
	begin func(s *virtualScene)
}{
	{"server-stops", func(s *virtualScene) { s.server.Stop() }},
	{"server-vanishes", func(s *virtualScene) {
		s.cut(s.server.Host, nil)
		s.server.Crash()
	}},
	{"server-moves", func(s *virtualScene) {
		s.server.Crash()
		s.server.Move(s.NewIP())
		s.assignAddresses()
		s.server.Start()
	}},
	{"server-leaves", func(s *virtualScene) { s.leave(s.server) }},
	{"client-leaves", func(s *virtualScene) { s.leave(s.client) }},
	{"server-is-replaced", func(s *virtualScene) {
		s.server.Crash()
		require.NoError(s, os.RemoveAll(s.server.DataDir))
	}},
	{"quorum-is-recovered", (*virtualScene).recoverQuorum},
	{"backup-is-restored", func(s *virtualScene) { s.restore(s.follower.Crash) }},
	{"servers-are-rebuilt", func(s *virtualScene) { s.restore(s.rebuildServers) }},
	{"leader-transfers", func(s *virtualScene) {
		for range 5 {
			s.client.Try("POST", "/v1/operator/raft/transfer-leader", "")
			s.work(300*time.Millisecond, 50*time.Millisecond)
		}
	}},
	{"all-crash", func(s *virtualScene) {
		for _, a := range s.agents() {
			a.Crash()
		}
	}},
	{"server-hears-nothing", func(s *virtualScene) {
		s.add(memnet.Rule{To: s.server.Host, Loss: 1})
		s.excuse(s.server)
	}},
	{"server-is-not-heard", func(s *virtualScene) {
		s.add(memnet.Rule{From: s.server.Host, Loss: 1})
		s.excuse(s.server)
	}},
	{"server-without-tcp", func(s *virtualScene) {
		s.add(memnet.Rule{To: s.server.Host, Protocol: "tcp", Loss: 1})
		s.excuse(s.server)
	}},
	{"one-link", func(s *virtualScene) {
		s.cut(s.leader.Host, s.follower.Host)
		s.excuse(s.follower)
	}},
	{"client-cut-off", func(s *virtualScene) {
		s.cut(s.client.Host, nil)
		s.excuse(s.client)
	}},
	{"leader-misses-client", func(s *virtualScene) {
		s.client.Crash()
		s.work(30*time.Second, 5*time.Second) // it has failed by then
		s.cut(s.leader.Host, s.client.Host)
		s.client.Start()
		s.Within(time.Minute, "the client to be healthy", func() bool {
			return strings.Contains(s.follower.Try("GET", "/v1/health/node/"+s.client.Name, "").Body, `"passing"`)
		})
	}},
	{"random-links", (*virtualScene).randomLinks},
	{"storm", (*virtualScene).storm},
	{"datacenters-apart", func(s *virtualScene) {
		if s.secondary != nil {
			s.add(memnet.Rule{To: s.secondary.Servers[0].Host, Loss: 1, Match: func(p memnet.Packet) bool {
				return p.From.Addr() != s.secondary.Clients[0].IP
			}})
			s.excuse(s.secondary.Agents()...)
		}
	}},
	{"no-udp", func(s *virtualScene) { s.add(memnet.Rule{Protocol: "udp", Loss: 1}) }},
	{"light-loss", func(s *virtualScene) { s.add(memnet.Rule{Loss: 0.03}) }},
	{"heavy-loss", func(s *virtualScene) {
		s.add(memnet.Rule{Loss: 0.3})
		s.excuse(s.agents()...)
	}},
	{"long-links", func(s *virtualScene) { s.add(memnet.Rule{Delay: 100 * time.Millisecond}) }},
	{"thin-links", (*virtualScene).thinLinks},
	{"follower-is-behind", (*virtualScene).followerIsBehind},
	{"nat-forgets-all", func(s *virtualScene) {
		for _, a := range s.agents() {
			a.Host.DropConnections()
		}
	}},
	{"resets", func(s *virtualScene) {
		for range 10 {
			s.agents()[s.rng.IntN(len(s.agents()))].Host.ResetConnections()
			s.work(100*time.Millisecond, 50*time.Millisecond)
		}
	}},
}

func (s *virtualScene) leave(a *agenttest.Agent) {
	a.Put("/v1/agent/leave", "")
	s.Within(time.Minute, "the end of "+a.Name, func() bool { return !a.Running() })
}

// randomLinks cuts or slows down a third of all links, each direction on its own.
func (s *virtualScene) randomLinks() {
	for _, from := range s.agents() {
		for _, to := range s.agents() {
			switch link := (memnet.Rule{From: from.Host, To: to.Host, Loss: 1}); s.rng.IntN(12) {
			case 0:
				link.Loss, link.Delay = 0, s.rng.Duration(0, 3*time.Second)
				fallthrough
			case 1, 2, 3:
				s.add(link)
			}
		}
	}
	s.excuse(s.agents()...)
}

// storm changes the links and restarts agents faster than the cluster recovers.
func (s *virtualScene) storm() {
	for range 6 {
		s.heal()
		s.randomLinks()
		if a := s.agents()[s.rng.IntN(len(s.agents()))]; s.rng.Chance(1, 2) {
			a.Crash()
			a.Start()
		}
		s.work(s.rng.Duration(0, 6*time.Second), 400*time.Millisecond)
	}
}

var virtualLarge = strings.Repeat("x", 256<<10)

// thinLinks fills the links to the followers with large writes. None may time out, and few bytes may be sent twice.
func (s *virtualScene) thinLinks() {
	const writers, each = 4, 3
	for _, a := range s.primary.Followers() {
		s.add(memnet.Rule{To: a.Host, Rate: 5e6})
	}
	before := s.follower.Host.Received()
	var all sync.WaitGroup
	var results [writers * each]agenttest.Response
	for i := range writers {
		all.Go(func() {
			for j := range each {
				results[i*each+j] = s.leader.Do(10*time.Second, "PUT", "/v1/kv/large", virtualLarge)
			}
		})
	}
	all.Wait()
	for _, r := range results {
		require.True(s, r.OK(), "a large write: %d %s", r.Status, r.Body)
	}
	require.Less(s, s.follower.Host.Received()-before, len(results)*len(virtualLarge)*3/2, "bytes that a follower got")
}

// followerIsBehind lets a follower catch up for longer than a client waits. Reads there must not wait for that.
func (s *virtualScene) followerIsBehind() {
	heal := s.Net.Add(memnet.Rule{From: s.leader.Host, To: s.follower.Host, Loss: 1})
	s.follower.Stop()
	for range 16 {
		s.leader.Put("/v1/kv/large", virtualLarge)
	}
	s.add(memnet.Rule{To: s.follower.Host, Rate: 1e6})
	heal()
	s.follower.Start()
	s.Within(15*time.Second, "a read at the follower", func() bool {
		return s.follower.Try("GET", "/v1/kv/large?keys", "").OK()
	})
	s.excuse(s.follower)
}

var (
	firstAddresses = netip.MustParsePrefix("10.9.0.0/16")
	// onlyFromBindAddr is a firewall that knows nothing of the hosts' first addresses.
	onlyFromBindAddr = memnet.Rule{Port: 8300, Loss: 1,
		Match: func(p memnet.Packet) bool { return firstAddresses.Contains(p.From.Addr()) }}
)

// assignAddresses updates the name that agents join, and puts another address before bind_addr if the seed wants it.
func (r *virtualRun) assignAddresses() {
	var servers []netip.Addr
	for _, a := range r.primary.Servers {
		servers = append(servers, a.IP)
	}
	r.Net.SetName("servers.example", servers...)
	for _, a := range r.agents() {
		if own := a.IP.As4(); r.twoAddresses {
			a.Host.SetAddrs(netip.AddrFrom4([4]byte{10, 9, own[2], own[3]}), a.IP)
		}
	}
}

// episode is one fault in a healthy cluster, and the recovery from it.
func (r *virtualRun) episode() {
	var allowed []int
	for i, f := range virtualFaults {
		if *virtualFilter == "" || slices.Contains(strings.Split(*virtualFilter, ","), f.name) {
			allowed = append(allowed, i)
		}
	}
	require.NotEmpty(r, allowed, "-agents.faults names no fault")
	f, c := virtualFaults[allowed[r.rng.IntN(len(allowed))]], r.primary
	s := &virtualScene{virtualRun: r, leader: c.Leader(), follower: c.Followers()[r.rng.IntN(len(c.Servers)-1)],
		client: c.Clients[r.rng.IntN(len(c.Clients))]}
	if s.server = s.leader; r.rng.Chance(1, 3) {
		s.server = s.follower
	}
	// Without a load, no other request finds a broken connection or a bad server first.
	busy, lasts := r.rng.Chance(2, 3), r.rng.Duration(0, []time.Duration{5, 30, 120}[r.rng.IntN(3)]*time.Second)
	text := fmt.Sprintf("(leader %s, follower %s, server %s, client %s, busy %v)", s.leader.Name, s.follower.Name,
		s.server.Name, s.client.Name, busy)
	r.Note("fault " + f.name + " " + text)
	r.total.tally.fault(f.name)
	r.load.watch.begin("fault", lin.Span{Lane: faultLane, Kind: f.name, Text: text})
	if busy {
		r.work(time.Second, 100*time.Millisecond)
	}
	f.begin(s)
	if busy {
		r.work(min(lasts, 5*time.Second), 400*time.Millisecond)
		r.work(lasts-5*time.Second, 4*time.Second)
	} else {
		time.Sleep(lasts)
	}
	r.probe("during "+f.name, slices.DeleteFunc(r.agents(), func(a *agenttest.Agent) bool {
		return !a.Running() || slices.Contains(s.excused, a)
	}))

	r.changeService(s.client)
	r.Note("the fault ends")
	r.load.watch.end("fault")
	s.heal()
	for _, a := range r.agents() {
		if !a.Running() {
			require.Zero(r, a.Process().ExitCode(), "%s has failed", a.Name)
			a.Start()
		}
	}
	r.work(3*time.Second, 300*time.Millisecond)
	r.recovers("after " + f.name)
}
