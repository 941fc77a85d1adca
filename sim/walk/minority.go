package walk

import (
	"fmt"
	"reflect"

	"concord/internal/prng"
	"concord/raft"
)

// ProgressTally counts the walks in which the cluster has committed an entry, and served a read at each running member.
type ProgressTally struct {
	// Healed counts that with all servers, and MinorityDown while as many were down as the quorums allow.
	Healed, MinorityDown int
}

// Add adds the counts of other walks.
func (t *ProgressTally) Add(other ProgressTally) {
	t.Healed, t.MinorityDown = t.Healed+other.Healed, t.MinorityDown+other.MinorityDown
}

func (t ProgressTally) String() string {
	return fmt.Sprintf("checks of progress: %d with all servers, %d with a minority down", t.Healed, t.MinorityDown)
}

// workWithoutMinority stops as many servers as the quorums allow, before any has caught up, and demands progress. It
// prefers the servers that the moves have left down, and often the leader.
func (w *world) workWithoutMinority(r *prng.Rand, wereDown group) {
	others := w.allBut(wereDown...)
	r.Shuffle(len(others), reflect.Swapper(others))
	if l := w.Leader(); l != nil && others.has(l) && r.Chance(1, 2) {
		others = append(group{l}, others.without(l)...)
	}
	for _, s := range append(wereDown, others...) {
		if w.minority = append(w.minority, s); w.mayStall() {
			w.minority = w.minority.without(s)
		}
	}
	if len(w.minority) == 0 {
		return
	}
	var names []raft.ID
	lacksVoter := false
	for _, s := range w.minority {
		w.note(s, "stays down")
		names, lacksVoter = append(names, s.ID), lacksVoter || w.committedConfig.HasVoter(s.ID)
		s.Crash(0)
	}
	condition := fmt.Sprintf("with only %v down", names)
	if w.demandProgress(condition) {
		w.runFor(w.failoverTime()) // a variant may stall only when it has noticed the failure, or when a lease has run out
		if w.demandProgress(condition) && lacksVoter {
			w.progress.MinorityDown++
		}
	}
	down := w.minority
	w.minority = nil
	for _, s := range down {
		w.restore(s)
	}
}
