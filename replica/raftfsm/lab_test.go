package raftfsm_test

import (
	"strings"
	"testing"

	"concord/prng"
	"concord/replica/raftfsm"
	"concord/sim/lab"
)

type (
	machine = *raftfsm.Machine[*bank]
	client  = lab.Client[machine]
)

func drawOrder(r *prng.Rand) order {
	verbs := []string{"pay", "pay", "pay", "list", "close"}
	return order{verbs[r.IntN(len(verbs))], string(rune('p' + r.IntN(4))), r.IntN(10) - 3}
}

func banks(planted bug, options raftfsm.Options) *lab.System {
	return lab.Machine(func() machine {
		fsm := newBank()
		fsm.bug = planted
		return raftfsm.New(fsm, options)
	}, lab.Operations[machine]{
		"order": func(c client) (any, error) { return c.Replica.Apply(c, drawOrder(c.Rand).bytes()) },
		"read": func(c client) (balances any, err error) {
			err = c.Replica.Read(c, func() { balances = c.Machine.FSM.balances() })
			return balances, err
		},
	})
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	lab.Test(t, banks(noBug, raftfsm.Options{}))
}

func TestSeedsWithSkipEmpty(t *testing.T) {
	t.Parallel()
	lab.Test(t, banks(noBug, raftfsm.Options{SkipEmpty: true}))
}

func TestEveryOrder(t *testing.T) {
	t.Parallel()
	lab.Explore(t, banks(noBug, raftfsm.Options{}),
		lab.Bounds{Clients: [][]lab.Request{{{At: "a", Text: "order"}, {At: "a", Text: "read"}}}})
}

func TestLabFindsPlantedBugs(t *testing.T) {
	t.Parallel()
	for planted, want := range map[bug]string{
		sharedSnapshot: "snapshot: a snapshot shares memory",
		mergingRestore: "snapshot: Restore keeps a part of the old state",
		unsortedList:   "determinism: ",
	} {
		found := "nothing"
		for seed := uint64(1); seed <= 10 && found == "nothing"; seed++ {
			run, err := banks(planted, raftfsm.Options{}).Run(seed)
			check(t, err)
			if run.Violation != nil {
				found = run.Violation.Error()
			}
		}
		if !strings.HasPrefix(found, want) {
			t.Errorf("want %q, but the lab found %s", want, found)
		}
	}
}
