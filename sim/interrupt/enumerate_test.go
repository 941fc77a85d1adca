package interrupt

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/sim/virtual"
)

// diary is a cluster of three servers that only notes its faults.
type diary struct {
	*virtual.Timeline
	faults []string
}

func (d *diary) Running() []int           { return []int{0, 1, 2} }
func (d *diary) Probe()                   {}
func (d *diary) Crash(server int) func()  { return d.note(server, "down") }
func (d *diary) CutOff(server int) func() { return d.note(server, "apart") }

func (d *diary) note(server int, what string) (end func()) {
	return func() { d.faults = append(d.faults, fmt.Sprint(server, " ", what, " ", d.Now())) }
}

func (d *diary) repair(steps func(*Run)) Repair {
	return Repair{Name: "r", Play: func(r *Run) error {
		*d = diary{Timeline: virtual.NewTimeline()}
		r.Begin(d.Timeline, d)
		steps(r)
		r.End()
		return nil
	}}
}

func TestEachStepButAHeartbeatGetsItsFaults(t *testing.T) {
	t.Parallel()
	d, got := &diary{}, map[string]string{}
	cases, err := d.repair(func(r *Run) {
		for range 3 {
			r.RaftMessage(0, 1, &raft.Message{Type: raft.MsgAppend, Term: 1, Commit: 7})
		}
		r.AfterWrite(2, "write")
	}).Cases(Shape{Name: "s"})
	require.NoError(t, err)
	for _, c := range cases {
		require.NoError(t, c.Play(nil))
		got[c.String()] = fmt.Sprint(d.faults)
	}
	require.Equal(t, map[string]string{
		"r/s/1/crash": "[1 down 3s]", "r/s/1/partition": "[1 apart 3s]",
		"r/s/1/sender-crash": "[0 down 3s]", "r/s/1/sender-partition": "[0 apart 3s]",
		"r/s/2/crash": "[2 down 3s]", "r/s/2/partition": "[2 apart 3s]",
		"r/s/2/restart": "[2 down 20ms]", "r/s/2/restart-apart": "[2 down 20ms 2 apart 3s]",
		"r/s/2/power-loss": "[0 down 20ms 1 down 20ms 2 down 20ms]",
	}, got)
}

func TestARunThatMissesItsStepFails(t *testing.T) {
	t.Parallel()
	writes := []string{"a", "b"}
	repair := new(diary).repair(func(r *Run) {
		for _, what := range writes {
			r.BeforeWrite(0, what)
		}
	})
	cases, err := repair.Cases(Shape{})
	require.NoError(t, err)
	for _, writes = range [][]string{{"a", "c"}, {"a"}, nil} {
		require.ErrorContains(t, cases[len(cases)-1].Play(nil), "has not reached its step")
	}
	_, err = repair.Cases(Shape{})
	require.ErrorContains(t, err, "must have several steps")
}

func TestABadSelectionNamesTheChoices(t *testing.T) {
	t.Parallel()
	cases, err := new(diary).repair(func(r *Run) {
		r.BeforeWrite(0, "write")
		r.AfterWrite(0, "write")
	}).Cases(Shape{Name: "s"})
	require.NoError(t, err)
	for selection, count := range map[string]int{"": 1, "all": 8, "r": 8, "r/s/1": 3, "r/s/2/restart": 1} {
		selected, err := selectCases(cases, selection)
		require.NoError(t, err)
		require.Len(t, selected, count, selection)
	}
	for _, selection := range []string{"r/s/1/crash/x", "r/s/1/nope", "r/s/1/partition"} {
		_, err = selectCases(cases, selection)
		require.ErrorContains(t, err, "step's faults: crash, restart, power-loss")
	}
	_, err = selectCases(cases, "r/s/10/crash")
	require.ErrorContains(t, err, "a step from 1 to 2")
}
