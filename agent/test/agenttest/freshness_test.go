package agenttest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// freshWithin is how soon each reader must show a commit, and how soon after a fault the failure tolerance must be true.
const freshWithin = 10 * time.Second

// serverFault is a row of the table: something that one server, the victim, suffers.
type serverFault struct {
	name  string
	begin func(s *scene)
	// These say why the promise cannot hold for the victim's own readers, and for Consul's agents that use it. Such readers
	// may get old data or none, but never a wrong age.
	ownExcuse, consulExcuse string
	notAtLeader             bool
}

const (
	reachesNoQuorum = "the server reaches no quorum, and cannot know whether there is one"
	standsStill     = "the reader's own agent stands still"
	staysIfSilent   = "Consul's agents stay with a silent server until their own timeouts end"
	noSerfMember    = "a server that reaches no other one can only redirect members of Consul's gossip pool"
)

var serverFaults = []serverFault{
	{name: "disk hangs", begin: func(s *scene) { s.victim.HangDisk() }},
	{name: "disk is slow", begin: func(s *scene) { s.victim.SlowDisk(7 * time.Second) }},
	{name: "state machine is stuck", begin: func(s *scene) { s.victim.StickStateMachine() }},
	{name: "paused", begin: func(s *scene) { s.w.Cleanup(s.victim.Pause()) },
		ownExcuse: standsStill, consulExcuse: staysIfSilent},
	{name: "cut off from servers", begin: func(s *scene) { s.victim.CutFrom(s.healthy...) },
		ownExcuse: reachesNoQuorum, consulExcuse: noSerfMember},
	{name: "deaf to servers", begin: func(s *scene) { s.victim.DeafTo(s.healthy...) },
		ownExcuse: reachesNoQuorum, consulExcuse: noSerfMember},
	{name: "mute to servers", begin: func(s *scene) { s.victim.MuteTo(s.healthy...) },
		ownExcuse: reachesNoQuorum, consulExcuse: noSerfMember},
	{name: "cut off from the leader", begin: func(s *scene) { s.victim.CutFrom(s.leader) }, notAtLeader: true},
	{name: "cut off from agents", begin: func(s *scene) { s.victim.CutFrom(s.dependents()...) },
		consulExcuse: staysIfSilent},
	{name: "mute to agents", begin: func(s *scene) { s.victim.MuteTo(s.dependents()...) },
		consulExcuse: staysIfSilent},
	{name: "catching up", begin: (*scene).fallBehind, notAtLeader: true},
	{name: "removed but running", begin: (*scene).removeVictim},
}

// removeVictim goes by the configuration, because a leader that removes itself cannot tell the outcome.
func (s *scene) removeVictim() {
	r := s.bystander.Try("DELETE", "/v1/operator/raft/peer?id="+s.victim.Process().ID(), "")
	require.True(s.w, r.OK() || s.victim == s.leader, r.Body)
	s.w.Within(freshWithin, "the removal", func() bool {
		servers := s.bystander.raftServers()
		return len(servers) > 0 && voters(servers)[s.victim.Process().ID()] == ""
	})
}

// fallBehind gives the victim a backlog that takes its link from the leader about a minute.
func (s *scene) fallBehind() {
	s.w.Net.Add(memnet.Rule{From: s.leader.Host, To: s.victim.Host, Rate: 300_000})
	for i := range 8 {
		s.leader.Put(fmt.Sprint("/v1/kv/backlog/", i), quarterMB)
	}
}

// These are two cells of TestOneServerMisleadsNobody.
func TestReadersOfAFaultyServer(t *testing.T) {
	t.Parallel()
	for name, role := range map[string]string{"disk hangs": "follower", "cut off from servers": "leader"} {
		f := serverFaults[slices.IndexFunc(serverFaults, func(f serverFault) bool { return f.name == name })]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) { f.runAt(w, role) })
		})
	}
}

// longCells last until each client agent has shuffled its servers at least three times.
var longCells = []string{"disk hangs/nonvoter", "cut off from servers/follower"}

// runAt runs one cell. The first round of changes meets a new fault, and the second one a fault that all have noticed.
func (f serverFault) runAt(w *World, role string) lateness {
	s := newScene(w, role)
	readers := newAudience(w)
	defer readers.dismiss()
	s.seat(readers, f)
	readers.awaitFirstResponses()
	time.Sleep(rand.N(5 * time.Second)) // The fault may begin anywhere between two of the agents' probes.
	s.requireVictimInUse()

	f.begin(s)
	var beside sync.WaitGroup
	var tolerance int
	beside.Go(func() { tolerance = s.highestTolerance() })
	for round := 1; round <= changeRounds; round++ {
		s.changeAll(round)
		if round == 1 {
			beside.Go(s.checkIdleAgent)
		}
		time.Sleep(2 * freshWithin)
	}
	beside.Wait()
	if slices.Contains(longCells, f.name+"/"+role) {
		readers.relaxed.Store(true)
		time.Sleep(9 * time.Minute)
	}
	readers.dismiss()
	worst := readers.judge(s.commits)
	s.checkTolerance(tolerance)
	return worst
}

// seat starts all readers. Those that wait have an agent of their own, because a new read that fails would lead their
// agent to another server.
func (s *scene) seat(all *audience, f serverFault) {
	all.at("a client agent", "").waitingReads(s.waiter)
	all.at("a client agent", "").newReads(s.poller).deletedTokens(s.poller, s.tokens, shortTokenTTL)
	all.at("a caching agent", "").cachedReads(s.cacher).poll("DNS", failedCheck, dnsLook(s.cacher, "db.service.consul"))
	for a, g := range map[*Agent]readerGroup{s.victim: all.at("the victim", f.ownExcuse),
		s.bystander: all.at("another server", "")} {
		g.waitingReads(a).newReads(a).cachedReads(a).deletedTokens(a, s.tokens, 0)
	}
	all.at("a Consul agent", f.consulExcuse).consulReads(s.consul, append([]*Agent{s.victim}, s.healthy...))

	secondary := all.at("a secondary", "").deletedTokens(s.secondary, s.tokens, 0)
	secondary.block("replica", newDeny, httpLook(s.secondary, newDeny, "").withoutAge())
	secondary.block("stale watch", changedKey, httpLook(s.secondary, changedKey, "&dc=dc1&stale"))
	secondary.block("default watch", changedKey, httpLook(s.secondary, changedKey, "&dc=dc1"))
	secondary.poll("stale read", changedKey, httpLook(s.secondary, changedKey, "&dc=dc1&stale"))
	secondary.poll("cached read", failedCheck, httpLook(s.secondary, failedCheck, "&dc=dc1&cached"))
	all.at("a peer", "").block("import", failedCheck, httpLook(s.peer, failedCheck, "&peer=dc1").withoutAge())
}
