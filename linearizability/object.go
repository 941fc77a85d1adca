package linearizability

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUndecided is wrapped by the error of a search that was not finished. The history may or may not be linearizable.
var ErrUndecided = errors.New("undecided")

// State is what an Object holds at one moment. It never changes. If it also has a method Hash() uint64, with one result
// for equal states, the search is faster.
type State interface {
	Equal(other State) bool
	String() string
}

// Action is what an operation does to an Object, together with the response that it got. Its type must be comparable.
type Action interface {
	// Apply returns the state after the action. ok reports whether the state before can have given the action's
	// response. For an action without a response, Apply returns the state as if the action took effect. The search also
	// tries to leave such an action out.
	Apply(before State) (after State, ok bool)
	// Name is the kind of the action in one word.
	Name() string
	String() string
}

// Object is a thing with a model of its own, such as a counter or a lock, and what clients did to it. Its values need
// not be unique.
type Object struct {
	Name    string
	Initial State
	// History has the operations, each with an Action. An operation's Kind is Get if it changes nothing, and Put
	// otherwise.
	History *History
}

// Finding is the result of the search for an order of an object's operations.
type Finding struct {
	Object *Object
	// Err is nil if an order explains every response. Otherwise it is a *Violation, or wraps ErrUndecided.
	Err error

	ops   []Op
	found found
}

// Inspector is an optional interface of an Object's initial State. It uses its knowledge of the model to find, in one
// pass over a history, contradictions and hints that speed up the search.
type Inspector interface {
	// Inspect analyses ops, the result of History.Ops, before the search begins.
	Inspect(ops []Op) Inspection
}

// Inspection is what an Inspector found. Its numbers are positions in the slice that Inspect got. All fields are
// optional.
type Inspection struct {
	// Misfits are operations that contradict each other in every order. The report blames the last of them, and Reason
	// says why in a sentence.
	Misfits []int
	Reason  string

	// Order is a guess at the order of the writes, which the search tries first.
	Order []int
	// Eager are operations that the search may place as soon as the state allows them, because placing them later
	// cannot help.
	Eager []int
	// Unseen are operations whose effects no response can tell apart.
	Unseen []int
	// Settling are operations that each leave one fixed state, whichever state they are successfully applied to.
	Settling []int
	// Runs each list a write, and then the operations whose responses only that write explains. The state must not
	// change between the write and the last of those operations.
	Runs [][]int
	// Start replaces the initial state in the search. The states that follow from it may be Equal whenever no response
	// can tell them apart.
	Start State
}

// turn is how many steps a search takes between two looks at its context.
const turn = 512

// Check inspects the history, and then searches for a linearization until ctx is done. The order agrees with the Index
// of each operation that has one. progress, if not nil, is called with the number of responses that the best order so
// far explains, and the number of all responses.
func (o *Object) Check(ctx context.Context, progress func(explained, all int)) Finding {
	f := Finding{Object: o, ops: o.History.Ops(), found: found{blocked: -1}}
	var indexed []Op
	for i := range f.ops {
		if f.ops[i].Index != 0 {
			indexed = append(indexed, f.ops[i])
		}
	}
	if v := realTime(o.Name, indexed); v != nil {
		f.Err = v
		return f
	}
	var known Inspection
	if inspector, ok := o.Initial.(Inspector); ok {
		known = inspector.Inspect(f.ops)
	}
	s := newSearcher(newPlan(f.ops, o.Initial, known), exact)
	if known.Misfits == nil {
		known.Misfits = s.decide(ctx, progress)
	}
	if known.Misfits != nil {
		s.run(8*turn + 2*len(f.ops)) // only for the report, which shows an order up to the misfit
	}
	f.found.order, f.found.ok = s.best.order(), s.succeeded()
	switch {
	case f.found.ok:
	case s.failed():
		f.blame(s, known)
	case known.Misfits != nil:
		f.contradict(known)
	default:
		f.Err = fmt.Errorf("%s: %w: %w, when an order explained %d of %d answers", o.Name, ErrUndecided,
			context.Cause(ctx), s.explained(s.best), len(s.due))
	}
	return f
}

// contradict reports misfits that are known without the end of the search.
func (f *Finding) contradict(known Inspection) {
	f.found.blocked = known.Misfits[len(known.Misfits)-1]
	f.found.endBeforeBlocked()
	text := "no order has room for " + f.ops[f.found.blocked].describe() + ". " + known.Reason
	v := &Violation{Tier: f.Object.Name, Text: strings.TrimSpace(text)}
	for _, i := range known.Misfits {
		v.Ops = append(v.Ops, f.ops[i])
	}
	f.Err = v
}

// blame tells which answer a search did not get past, and what the object can have held instead.
func (f *Finding) blame(s *searcher, known Inspection) {
	misfit := s.misfit()
	if n := len(known.Misfits); n == 0 || known.Misfits[n-1] != misfit {
		known.Misfits, known.Reason = []int{misfit}, ""
	}
	for _, i := range slices.Backward(f.found.order) {
		if op := &f.ops[i]; len(known.Misfits) == 1 && !op.Kind.Reads() && op.Return < f.ops[misfit].Call {
			known.Misfits = []int{i, misfit}
		}
	}
	reason := known.Reason
	known.Reason = ""
	if 0 < len(s.refused) && len(s.refused) <= maxRefused {
		var texts []string
		for _, state := range s.refused {
			texts = append(texts, state.String())
		}
		slices.Sort(texts)
		leave := "leave"
		if len(known.Unseen) > 1 || known.Start != nil { // the search skipped states that are as good as these
			leave = "can leave"
		}
		known.Reason = fmt.Sprintf("The operations that do fit %s the state at: %s. ", leave,
			strings.Join(slices.Compact(texts), ", or "))
	}
	known.Reason += reason
	f.contradict(known)
}

// maxRefused bounds the states that a violation lists.
const maxRefused = 4
