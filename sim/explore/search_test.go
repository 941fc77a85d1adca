package explore

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// tellers is a protocol whose states can be counted by hand: "tell a" sends a message to each other machine, which
// counts those that it gets.
type tellers struct {
	most int    // messages that a machine may get
	odd  string // the machine that counts each one twice
	skip []Field
}

type teller struct {
	name       string
	got, worth int
}

func (w tellers) Names() []string     { return []string{"a", "b", "c"} }
func (w tellers) Irrelevant() []Field { return w.skip }

func (w tellers) Rename(body any, _ func(string) string) any { return body }

func (w tellers) Start(name string) Machine {
	if name == w.odd {
		return &teller{name: name, worth: 2}
	}
	return &teller{name: name, worth: 1}
}

func (w tellers) Check(views []any) error {
	if i := slices.IndexFunc(views, func(got any) bool { return got.(int) > w.most }); i >= 0 {
		return fmt.Errorf("%s got too many", w.Names()[i])
	}
	return nil
}

func (w tellers) Trace(setup, steps string) string {
	stage := NewStage(w)
	if err := cmp.Or(stage.Play(setup+"\n"+steps), stage.Check()); err != nil {
		return steps + "\n" + Violated + err.Error()
	}
	return steps
}

func (t *teller) Command(line string) (sent []Message) {
	if strings.HasPrefix(line, "fail") && t.got > 0 {
		panic(Violation("it fails"))
	}
	for _, to := range (tellers{}).Names() {
		if to != t.name && strings.HasPrefix(line, "tell") {
			sent = append(sent, Message{From: t.name, To: to, Type: "News"})
		}
	}
	return sent
}

func (t *teller) Receive(Message) []Message { t.got += t.worth; return nil }
func (t *teller) View() any                 { return t.got }

var everyone = []string{"a", "b", "c"}

func mustSearch(t *testing.T, sc Scenario, o Options) Result {
	r, err := Search(t.Context(), sc, o)
	require.NoError(t, err)
	return r
}

// One of three tells, and each of its two messages has arrived or not. With symmetry, none, one or both have.
func TestStatesAreCounted(t *testing.T) {
	t.Parallel()
	sc := Scenario{World: tellers{most: 1}, Alike: everyone, May: []Allowance{May(1, "tell *")}}
	r := mustSearch(t, sc, Options{Unmerged: true})
	require.Equal(t, Result{Counts: Counts{States: 1 + 3*4, Transitions: 3 + 3*4, Depth: 3, Inputs: 3 + 6}}, r)
	require.Equal(t, 1+3, mustSearch(t, sc, Options{}).States)
}

func TestTheShortestWayIsFound(t *testing.T) {
	t.Parallel()
	for want, may := range map[string][]Allowance{
		"tell a\ndeliver from=a to=b type=News keep=1\ndeliver from=a to=b type=News\nviolated b got too many": {
			May(3, "tell *"), May(1, Duplicate)},
		"tell a\ndeliver from=a to=b type=News\ntell a\ndeliver from=a to=b type=News\nviolated b got too many": {
			May(3, "tell *")},
		"tell a\ndeliver from=a to=b type=News\nfail b\nviolated it fails": {May(1, "tell *"), May(Freely, "fail *")},
	} {
		for _, o := range []Options{{}, {Unmerged: true}} {
			r := mustSearch(t, Scenario{World: tellers{most: 1}, Alike: everyone, May: may}, o)
			require.Equal(t, want, r.Trace)
			require.Equal(t, strings.Count(want, "\n"), r.Steps)
		}
	}
	r := mustSearch(t, Scenario{World: tellers{}, Setup: "tell a\ntell a"}, Options{})
	require.Equal(t, "deliver from=a to=b type=News nth=1\nviolated b got too many", r.Trace)
}

// Only c can get too many. A search that trusted the scenario could take it for b, and miss that.
func TestSymmetryIsVerified(t *testing.T) {
	t.Parallel()
	sc := Scenario{World: tellers{most: 1, odd: "c"}, Alike: everyone, May: []Allowance{May(1, "tell *")}}
	r := mustSearch(t, sc, Options{})
	require.ErrorContains(t, r.Unlike, "under other names")
	require.EqualError(t, r.Violation, "c got too many")
}

func TestBoundsAreTold(t *testing.T) {
	t.Parallel()
	endless := Scenario{World: tellers{most: 1 << 30}, May: []Allowance{May(Freely, "tell *")}}
	ended, end := context.WithCancel(t.Context())
	end()
	r, err := Search(ended, endless, Options{})
	require.NoError(t, err)
	require.ErrorIs(t, r.Stopped, context.Canceled)

	runtime.GC()
	var told Counts
	r = mustSearch(t, endless, Options{Memory: 1, Progress: func(c Counts) { told = c }})
	require.ErrorIs(t, r.Stopped, ErrMemory)
	require.Equal(t, r.Counts, told)
	require.Positive(t, r.Waiting)
}

func TestBadScenariosAreRefused(t *testing.T) {
	t.Parallel()
	for want, sc := range map[string]Scenario{
		"no such message":           {World: tellers{}, Setup: "deliver to=a"},
		`no option "too"`:           {World: tellers{}, Setup: "drop too=a"},
		"cannot rename [a z]":       {World: tellers{}, Alike: []string{"a", "z"}},
		`"tell b" is not`:           {World: tellers{}, Alike: []string{"a", "b"}, May: []Allowance{May(1, "tell a")}},
		"explore.teller.gone irrel": {World: tellers{skip: []Field{{Name: "explore.teller.gone"}}}},
	} {
		_, err := Search(t.Context(), sc, Options{})
		require.ErrorContains(t, err, want)
	}
}

func TestAnAccidentalPanicNamesItsPlace(t *testing.T) {
	var err error
	func() {
		defer catch(&err)
		panic("unreachable")
	}()
	require.Regexp(t, `^unreachable, at \S*search_test.go:\d+`, err.Error())
}
