package raftworld

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/raft"
	"concord/sim/explore"
)

// failover is a world of three servers that must get over the loss of leader a, and then over its return.
type failover struct {
	*world
	behind *int // the states in which b had to vote before it had caught up
}

func (w failover) Heal(machines []explore.Machine) error {
	b, c := machines[1].(*server), machines[2].(*server)
	if status := c.Node.Status(); status.Config.HasVoter("b") { // only then are these two a quorum
		if b.Node.Status().CatchUpTo > 0 {
			*w.behind++
		}
		if !agree(b, c) {
			return errors.New("Progress: b and c commit nothing without a")
		}
	}
	if !agree(machines[0].(*server), b, c) {
		return errors.New("Progress: the three servers commit nothing")
	}
	return nil
}

// agree lets each server time out in turn, until all have applied the whole log of a leader among them.
func agree(servers ...*server) bool {
	for round := range 8 * len(servers) {
		for _, s := range servers {
			s.Command(fmt.Sprintf("wait %s 200ms", s.ID))
		}
		next := servers[round%len(servers)]
		for range 3 { // a winner then has the time for its heartbeats
			settle(servers, next.Command("wake "+string(next.ID)))
		}
		if leadsAll(next, servers) {
			return true
		}
	}
	return false
}

func settle(servers []*server, network []explore.Message) {
	for i := 0; i < len(network); i++ {
		if k := slices.IndexFunc(servers, func(s *server) bool { return string(s.ID) == network[i].To }); k >= 0 {
			network = append(network, servers[k].Receive(network[i])...)
		}
	}
}

// leadsAll tells whether l leads, and all servers have applied its whole log.
func leadsAll(l *server, servers []*server) bool {
	behind := func(s *server) bool { return s.Applied() != l.Node.LastIndex() || s.Node.Status().Stateless }
	return l.Role().Role == raft.Leader && !slices.ContainsFunc(servers, behind)
}

// Leaders of all releases may promote a server that has a single entry. It must then vote, although it cannot campaign.
func TestEarlyPromotionCostsNoElection(t *testing.T) {
	t.Parallel()
	all := Scenarios()
	sc := all[slices.IndexFunc(all, func(sc explore.Scenario) bool { return sc.Name == "raft/early-promotion" })]
	w := failover{Unjudged(sc).World.(*world), new(0)} // TestScenariosHold has judged its steps
	sc.World = w
	r, err := explore.Search(t.Context(), sc, explore.Options{})
	require.NoError(t, err)
	require.NoError(t, r.Violation, "%s", r.Trace)
	require.Zero(t, r.Waiting)
	require.NotZero(t, *w.behind)
	t.Logf("%+v; b is a voter and behind in %d", r.Counts, *w.behind)
}

// repair is a world in which each server must get a state again, by its own timers. Only the spare of c is whole.
type repair struct{ *world }

func (repair) Heal(machines []explore.Machine) error {
	var servers []*server
	for _, m := range machines {
		s := m.(*server)
		s.HoldDisk, s.HoldReads = false, false
		servers = append(servers, s)
	}
	for range 100 {
		for _, s := range servers {
			settle(servers, s.Command(fmt.Sprintf("wait %s 50ms\ntick %[1]s", s.ID)))
			if s.Role().Role == raft.Leader && !s.HasState() { // this is the part of the agents
				settle(servers, servers[2].Command("install-own c"))
				if c, _ := s.Node.Server("c"); c.Suffrage == raft.Nonvoter {
					settle(servers, s.Command(fmt.Sprintf("change %s add-voter c", s.ID)))
				}
			}
			if leadsAll(s, servers) {
				return nil
			}
		}
	}
	return errors.New("Progress: not all servers have got a state")
}

func TestEachServerGetsAStateAgain(t *testing.T) {
	t.Parallel()
	for _, sc := range tier.Sample(lostStates()[:1], lostStates()) {
		t.Run(sc.Name, func(t *testing.T) {
			sc.World = repair{Unjudged(sc).World.(*world)} // TestScenariosHold has judged its steps
			r, err := explore.Search(t.Context(), sc, explore.Options{})
			require.NoError(t, err)
			require.NoError(t, r.Violation, "%s", r.Trace)
			require.Zero(t, r.Waiting)
			t.Logf("%+v", r.Counts)
		})
	}
}
