package gossipstudy

import (
	"slices"

	"concord/swim"
)

// view is what the member of a user's protocol believes. Members share the states until their first change.
type view struct {
	states []swim.State // by host
	size   int          // of the live ones
	owned  bool
}

func (v *view) set(host int, state swim.State) {
	before := v.states[host]
	if before == state {
		return
	}
	if !v.owned {
		v.states, v.owned = slices.Clone(v.states), true
	}
	v.states[host] = state
	if before.IsLive() {
		v.size--
	}
	if state.IsLive() {
		v.size++
	}
}
