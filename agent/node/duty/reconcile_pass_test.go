package duty

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

// inState is n1 in a state that it has had for an hour.
func inState(state swim.State) swim.Member {
	m := n1
	m.State = state
	return m
}

// scene is a leader with the catalog's records of its members.
type scene struct {
	*fake
	nodes  []*catalog.Node
	checks []*catalog.HealthCheck
}

// newScene has n1 as healthy in the catalog, and in this state in gossip. With 0, gossip does not know it.
func newScene(state swim.State) *scene {
	f, _ := reconciling(Config{SwitchTime: 5 * time.Second, ReconnectTimeout: 72 * time.Hour})
	if f.members = nil; state != 0 {
		f.members = []swim.Member{inState(state)}
	}
	return &scene{f, []*catalog.Node{{ID: n1.ID, Node: "n1", Address: "10.1.0.2"}},
		[]*catalog.HealthCheck{serfCheck("n1", catalog.HealthPassing, "")}}
}

// pass runs the next pass. It describes the proposals, and the time until the next pass if that comes early.
func (s *scene) pass() string {
	s.tick(s.Reconciler, s.nodes, s.checks, nil, nil)
	var did []string
	for len(s.proposals) > 0 {
		switch cmd := s.decide(applied).(type) {
		case *catalog.Register:
			did = append(did, cmd.Node+" "+cmd.Check.Status)
		case *catalog.Deregister:
			did = append(did, cmd.Node+" removed")
		}
	}
	if wait := s.Reconciler.Deadline() - s.now; wait < reconcileInterval {
		did = append(did, "again in "+wait.String())
	}
	return strings.Join(did, ", ")
}

// circumstances are changes of a scene, which all concern n1.
var circumstances = map[string]func(*scene){
	"closed":      func(s *scene) { s.Config.Closed = true },
	"itself":      func(s *scene) { s.Config.Name = "n1" },
	"server":      func(s *scene) { s.agent = Agent{Server: true} },
	"just-now":    func(s *scene) { s.members[0].Since = s.now },
	"unconfirmed": func(s *scene) { s.unconfirmed = true },
	"unproven":    func(s *scene) { s.proof = swim.Unproven },
	"unheard":     func(s *scene) { s.absence = swim.Unheard },
	"forgotten":   func(s *scene) { s.absence = swim.Forgotten },
	"reaped": func(s *scene) {
		s.Reconciler.OnMember(swim.Event{Type: swim.EventReap, Member: inState(swim.StateDead)})
	},
	"port-closed": func(s *scene) { s.Reconciler.OnRefused(n1.Addr) },
	"later":       func(s *scene) { s.now += time.Minute },
	"no-node":     func(s *scene) { s.nodes = nil },
	"no-check":    func(s *scene) { s.checks = nil },
	"no-id":       func(s *scene) { s.nodes[0].ID = "" },
	"other-id":    func(s *scene) { s.nodes[0].ID = "other" },
	"moved":       func(s *scene) { s.nodes[0].Address = "10.9.9.9" },
	"critical":    func(s *scene) { s.checks[0].Status = catalog.HealthCritical },
	"twin":        func(s *scene) { s.members = append(s.members, n1); s.members[1].Name = "n2" },

	"by-agent":   func(s *scene) { s.nodes[0].Meta = map[string]string{metaVersion: "1.0.0"} },
	"respelled":  func(s *scene) { s.members[0].Name = "N1" },
	"N1-alive":   func(s *scene) { s.members = append(s.members, capital(swim.StateAlive)) },
	"N1-dead":    func(s *scene) { s.members = append(s.members, capital(swim.StateDead)) },
	"N1-left":    func(s *scene) { s.members = append(s.members, capital(swim.StateLeft)) },
	"N1-foreign": func(s *scene) { s.foreign.Members = map[string]swim.Member{"N1": capital(swim.StateAlive)} },

	"foreign-pool":   func(s *scene) { s.foreign.On = true },
	"foreign-record": func(s *scene) { s.checks[0].Notes = catalog.SerfForeignNotes },
	"foreign-alive":  func(s *scene) { s.foreign.Members = map[string]swim.Member{"n1": n1} },
	"foreign-dead":   func(s *scene) { s.foreign.Members = map[string]swim.Member{"n1": inState(swim.StateDead)} },
	"foreign-left":   func(s *scene) { s.foreign.Members = map[string]swim.Member{"n1": inState(swim.StateLeft)} },
	"foreign-reaped": func(s *scene) { s.Reconciler.OnForeignReap(n1) },
	"days-later":     func(s *scene) { s.now += s.Config.ReconnectTimeout },
}

func (s *scene) with(names string) *scene {
	for name := range strings.FieldsSeq(names) {
		circumstances[name](s)
	}
	return s
}

// passes says what a pass does, by the state of n1 and by the circumstances.
type passes map[swim.State]map[string]string

func (p passes) check(t *testing.T, common string) {
	for state, cases := range p {
		for names, want := range cases {
			require.Equal(t, want, newScene(state).with(common).with(names).pass(), "%v: %s", state, names)
		}
	}
}

func TestPassActsOnlyOnWhatIsCertain(t *testing.T) {
	t.Parallel()
	passes{
		swim.StateAlive: {
			"other-id":             "n1 critical, n1 passing, again in 50ms",
			"other-id unconfirmed": "",
			"twin":                 "",
		},
		swim.StateDead: {
			"critical":                    "",
			"no-check":                    "n1 critical",
			"twin":                        "n1 critical, n2 passing",
			"closed":                      "n1 critical",
			"closed no-id":                "",
			"just-now no-id":              "n1 critical",
			"just-now other-id":           "again in 20s",
			"just-now port-closed":        "again in 3s",
			"just-now port-closed server": "n1 critical",
			"port-closed later just-now":  "n1 critical",
			"just-now foreign-pool":       "again in 3s",
		},
		swim.StateLeft: {
			"unproven":                      "",
			"itself":                        "",
			"moved":                         "n1 removed",
			"moved unproven":                "n1 critical",
			"closed":                        "n1 removed",
			"closed other-id":               "n1 critical",
			"foreign-pool":                  "n1 removed",
			"just-now foreign-pool":         "again in 5s",
			"just-now foreign-pool server":  "n1 removed",
			"just-now foreign-pool no-node": "",
		},
		0: {
			"forgotten":         "n1 removed",
			"forgotten no-node": "",
			"reaped":            "",
			"unheard critical":  "",
		},
	}.check(t, "")
}

func TestOnlyAReapRemovesAnUnheardMember(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateAlive).with("reaped")
	s.pass() // it has returned
	s.members = nil
	s.Reconciler.OnMember(swim.Event{Member: inState(swim.StateDead)})
	require.Equal(t, "n1 critical", s.with("unheard").pass())
}

// Otherwise a failed node would get traffic until the next periodic pass.
func TestPassIsRetriedAfterAFailedRead(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateDead)
	s.tick(s.Reconciler, busy)
	require.Equal(t, s.now+RetryDelay, s.Reconciler.Deadline())
}

func TestPassConcludesNothingFromAPartOfTheCatalog(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateDead)
	s.tick(s.Reconciler, s.nodes, busy)
	require.Empty(t, s.proposals)
	require.Equal(t, "n1 critical", s.pass())
}

func TestPassThatIsDueDuringAnotherFollowsIt(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateAlive)
	s.tick(s.Reconciler)
	s.tick(s.Reconciler)
	require.Len(t, s.reads, 1)
	s.answer(s.nodes, s.checks, nil, nil)
	require.Equal(t, s.now+ReconcileDelay, s.Reconciler.Deadline())
}

func TestChangedRecordsOfMembersAreRepaired(t *testing.T) {
	t.Parallel()
	node := func(name string) []catalog.Topic {
		return []catalog.Topic{{Kind: catalog.TopicNodes}, {Kind: catalog.TopicNode, Name: name}}
	}
	during := func(s *scene) { s.tick(s.Reconciler); s.publish(node("new")...) }
	for name, x := range map[string]struct {
		change func(*scene)
		within time.Duration
	}{
		"a member":              {func(s *scene) { s.publish(node("n1")...) }, repairDelay},
		"only a check of it":    {func(s *scene) { s.publish(node("n1")[1]) }, reconcileInterval},
		"the servers' service":  {func(s *scene) { s.publish(catalog.Topic{Kind: catalog.TopicService, Name: "consul"}) }, repairDelay},
		"no member":             {func(s *scene) { s.with("closed").publish(node("new")...) }, reconcileInterval},
		"during a pass":         {during, reconcileInterval},
		"during a pass, closed": {func(s *scene) { during(s.with("closed")) }, welcomeDelay},
		"a restore":             {func(s *scene) { s.OnRestore() }, ReconcileDelay},
		"gossip":                {func(s *scene) { s.with("reaped") }, ReconcileDelay},
	} {
		s := newScene(swim.StateAlive)
		s.pass()
		x.change(s)
		require.Equal(t, x.within, s.Reconciler.Deadline()-s.now, name)
	}
}

func TestTwinThatTheCatalogHasKeepsTheID(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateAlive).with("twin")
	s.nodes = append(s.nodes, &catalog.Node{ID: "other", Node: "n2", Address: "10.1.0.2"})
	require.NotContains(t, s.pass(), "n2 passing")
	require.Contains(t, s.lines, "twin [n2]")
}
