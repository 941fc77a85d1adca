package judge

import (
	"slices"

	"concord/sim/trace"
	"concord/spec/raftspec"
)

// judgeStatesAlone checks figure 3 where the rules cannot be judged. Malformed states accuse nobody.
func (t *survey) judgeStatesAlone(r *Result) {
	if !slices.ContainsFunc(t.events, func(e trace.Event) bool { return checkState(e.Status) != nil }) {
		t.judgeProperties(r, t.stateSteps())
	}
}

// stateSteps makes a step of each state, because without messages any two may have had an input between them.
func (t *survey) stateSteps() map[string][]step {
	steps := map[string][]step{}
	for _, node := range t.servers {
		var own []step
		for _, at := range t.positions[node] {
			switch e := &t.events[at]; {
			case e.Kind == trace.Start || e.Kind == trace.Crash: // a program may print only one of the two
				own = append(own, step{events: []int{at}, start: e, state: -1})
			case e.Kind == trace.State && e.Status.Role != "":
				own = append(t.withoutHalfStates(own, e.Status), step{events: []int{at}, state: at})
			}
		}
		steps[node] = own
	}
	return steps
}

// withoutHalfStates drops the last states of a leader that has assigned its new term, and only then its next role.
func (t *survey) withoutHalfStates(steps []step, next *trace.Status) []step {
	if roleOf(next) == raftspec.Leader {
		return steps
	}
	for i, st := range slices.Backward(steps) {
		if st.state < 0 || roleOf(t.events[st.state].Status) != raftspec.Leader {
			break
		}
		if t.events[st.state].Status.Term != next.Term {
			return steps[:i+1]
		}
	}
	return steps
}
