package duty

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

func TestWhichSuspicionsAreConfirmed(t *testing.T) {
	t.Parallel()
	const unmet, minute = swim.State(0), time.Minute
	agent, server := Testimony{Agent: true}, Testimony{Server: true}
	for name, x := range map[string]struct {
		state        swim.State
		witnesses    Testimony
		found        Finding
		passing, not int
		age          time.Duration
		confirmed    bool
	}{
		"an agent confirms":           {swim.StateDead, agent, Silent, 9, 0, 0, true},
		"a witness vouches":           {swim.StateDead, agent, Vouched, 9, 0, 60 * minute, false},
		"no witness":                  {swim.StateDead, Testimony{}, Ended, 1, 0, 60 * minute, false},
		"no witness of a departure":   {swim.StateLeft, Testimony{}, Ended, 1, 0, 60 * minute, false},
		"servers and its machine":     {swim.StateDead, server, Ended, 9, 0, 0, true},
		"servers, of the only agent":  {swim.StateDead, server, Silent, 1, 0, 0, true},
		"servers, of a departure":     {swim.StateLeft, server, Silent, 9, 0, 0, true},
		"servers alone":               {swim.StateDead, server, Silent, 9, 0, 4 * minute, false},
		"servers alone, for long":     {swim.StateDead, server, Silent, 9, 0, 5 * minute, true},
		"one of many is unmet":        {unmet, agent, Silent, 9, 1, 0, true},
		"most are unmet":              {unmet, agent, Ended, 9, 5, 60 * minute, false},
		"all are, perhaps at a port":  {unmet, server, Ended, 1, 1, minute, false},
		"all are unmet, and for long": {unmet, server, Ended, 9, 9, 5 * minute, true},
	} {
		f, d := newForeignRecords(0), &suspect{member: swim.Member{Update: swim.Update{State: x.state, Name: "c0"}}}
		x.witnesses.Findings = map[string]Finding{d.member.Name: x.found}
		counts := census{passing: x.passing, unmet: x.not, servers: x.witnesses.Server}
		require.Equal(t, x.confirmed, f.confirms(x.age, d, &x.witnesses, counts), name)
	}
}

func TestAVisitVouchesOnlyForAMemberOfThisPool(t *testing.T) {
	t.Parallel()
	const unmet, dead, left = swim.State(0), swim.StateDead, swim.StateLeft
	otherKey := Visit{Responded: true, Unreadable: true}
	for name, x := range map[string]struct {
		visit     Visit
		state     swim.State
		witnessed bool
		want      Finding
	}{
		"no response":                   {Visit{}, dead, true, Silent},
		"refused":                       {Visit{Responded: true}, dead, false, Ended},
		"it has forgotten the pool":     {Visit{Responded: true, Listed: true, ID: "a"}, dead, true, Vouched},
		"its ID has capitals":           {Visit{Responded: true, Listed: true, ID: "A"}, unmet, true, Vouched},
		"it has no ID":                  {Visit{Responded: true, Listed: true}, dead, true, Vouched},
		"a namesake":                    {Visit{Responded: true, Listed: true, ID: "b"}, dead, false, Ended},
		"it has moved":                  {Visit{Responded: true, Listed: true, ID: "a", OtherCluster: true}, dead, false, Ended},
		"it has left, and is alone":     {Visit{Responded: true, Listed: true, ID: "a"}, left, false, Ended},
		"it has left, and rejoined":     {Visit{Responded: true, Listed: true, ID: "a", InTouch: true}, left, true, Vouched},
		"its key is wrong":              {otherKey, dead, true, Silent},
		"it has left for another key":   {otherKey, left, false, Silent},
		"the server's key may be wrong": {otherKey, unmet, false, Vouched},
	} {
		m := swim.Member{Update: swim.Update{Name: "c0", ID: "a", State: x.state}}
		require.Equal(t, x.want, x.visit.Finding(m, x.witnessed), name)
	}
}

// A pass that asks witnesses comes again after askTimeout, which is 15s.
func TestPassGivesEachNameToOnePool(t *testing.T) {
	t.Parallel()
	passes{
		swim.StateAlive:   {"foreign-alive": ""},
		swim.StateSuspect: {"foreign-alive": ""},
		swim.StateDead:    {"foreign-alive server": "n1 critical"},
		swim.StateLeft:    {"foreign-alive server": "n1 passing"},
		0: {
			"foreign-dead":                    "",
			"foreign-dead no-check":           "again in 15s",
			"foreign-dead no-check other-id":  "",
			"foreign-alive no-check other-id": "n1 passing",
			"foreign-alive critical other-id": "again in 4s",
			"foreign-alive no-id":             "n1 passing",
		},
	}.check(t, "foreign-pool")
}

func TestForeignNodeIsRemovedOnlyOnceItIsGoneForGood(t *testing.T) {
	t.Parallel()
	passes{0: {
		"foreign-alive":                                 "",
		"foreign-pool":                                  "again in 10s",
		"foreign-pool foreign-dead other-id":            "again in 15s",
		"critical foreign-left":                         "n1 removed",
		"critical days-later":                           "",
		"critical days-later foreign-pool":              "n1 removed",
		"critical days-later foreign-pool foreign-dead": "",
		"closed forgotten":                              "n1 removed",
	}}.check(t, "foreign-record")
	for _, returned := range []string{"", "critical foreign-dead"} {
		s := newScene(0).with("foreign-pool foreign-record foreign-reaped").with(returned)
		s.pass()
		s.foreign.Members = nil
		require.Empty(t, s.with("critical").pass(), "the reap is out of date")
	}
}

// suspecting returns a leader of several servers that has just asked the witnesses about the foreign agent n1.
func suspecting() *scene {
	s := newScene(0).with("foreign-pool foreign-record foreign-dead")
	s.otherVoters = true
	s.pass()
	return s
}

func TestWitnessesAreAskedAgain(t *testing.T) {
	t.Parallel()
	s := suspecting()
	s.now += askSoon
	s.Reconciler.Soon()
	require.Equal(t, "again in 13.95s", s.pass(), "it waits for the response until askTimeout")
	s.pass()
	require.Len(t, s.asked, 2)
	s.Reconciler.OnTestimony(&Testimony{})
	require.Equal(t, "again in 950ms", s.pass(), "no witness has responded")
}

func TestOutdatedTestimonyFailsNoNode(t *testing.T) {
	t.Parallel()
	for meanwhile, fails := range map[string]bool{"": true, "later": false, "foreign-alive": false, "foreign-left": false} {
		s := suspecting().with(meanwhile)
		s.Reconciler.OnTestimony(&Testimony{Server: true, Findings: map[string]Finding{"n1": Silent}})
		if did := s.pass(); fails {
			require.Equal(t, "n1 critical", did)
		} else {
			require.NotContains(t, did, "n1", meanwhile)
		}
	}
}

// If most foreign agents are unmet, the leader and its witness may be in a pool of their own.
func TestUnmetAgentFailsOnlyIfOthersAreMet(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		other          *catalog.HealthCheck
		byAgent, fails bool
	}{
		"another is met":           {foreignCheck("n2", catalog.HealthPassing, ""), true, true},
		"no agent is a witness":    {foreignCheck("n2", catalog.HealthPassing, ""), false, false},
		"the other has failed":     {foreignCheck("n2", catalog.HealthCritical, ""), true, false},
		"the other is not foreign": {serfCheck("n2", catalog.HealthPassing, ""), true, false},
	} {
		s := newScene(0).with("foreign-pool foreign-record")
		s.nodes, s.checks = append(s.nodes, &catalog.Node{Node: "n2"}), append(s.checks, x.other)
		s.foreign.Members = map[string]swim.Member{"n2": {Update: swim.Update{Name: "n2", State: swim.StateDead}}}
		s.pass()
		s.pass()
		s.pass()
		require.Equal(t, "n1", s.asked[len(s.asked)-1][0].Name, name)
		s.Reconciler.OnTestimony(&Testimony{Agent: x.byAgent, Findings: map[string]Finding{"n1": Silent}})
		require.Equal(t, x.fails, strings.Contains(s.pass(), "n1 critical"), name)
	}
}

func TestNewIDOfAForeignAgentKeepsMetadataOnlyAtTheSameAddress(t *testing.T) {
	t.Parallel()
	for names, kept := range map[string]bool{"": true, "moved": false} {
		s := newScene(0).with("foreign-alive critical other-id").with(names)
		s.nodes[0].Meta = map[string]string{"rack": "a"}
		require.Equal(t, "again in 4s", s.pass())
		s.tick(s.Reconciler, s.nodes, s.checks, nil, nil)
		require.Equal(t, kept, s.decide(applied).(*catalog.Register).NodeMeta != nil)
	}
}

func TestForeignAgentWithoutAnIDIsTheNodeOfItsName(t *testing.T) {
	t.Parallel()
	for state, want := range map[swim.State]string{swim.StateAlive: "", swim.StateDead: "again in 15s"} {
		s, m := newScene(0).with("foreign-pool foreign-record"), inState(state)
		if m.ID = ""; state == swim.StateDead {
			s.with("no-check")
		}
		s.foreign.Members = map[string]swim.Member{"n1": m}
		require.Equal(t, want, s.pass())
	}
}

func TestFirstQuestionAboutAnOldDepartureIsNoCauseForAWarning(t *testing.T) {
	t.Parallel()
	s := newScene(0).with("foreign-pool foreign-record foreign-left")
	s.otherVoters = true
	s.pass()
	require.Len(t, s.asked, 1)
	require.Empty(t, s.lines)
}
