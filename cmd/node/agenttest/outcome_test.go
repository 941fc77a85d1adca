package agenttest

import (
	"cmp"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/internal/tier"
)

// Each request is applied at most once, never after a later write, and not at all if its response says so.
func TestOutcomesOfRequests(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, requestGroups[:sampledGroups])
}

// sampledGroups is how many groups run without the tag system.
var sampledGroups = tier.Size(1, len(requestGroups))

func checkOutcomes(t *testing.T, groups []requestGroup) {
	for _, group := range groups {
		t.Run(group.name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				r := &trialRunner{w: w, group: group}
				for _, g := range group.generators {
					r.underFaults(&g)
				}
			})
		})
	}
}

// trialRunner runs the trials of one group.
type trialRunner struct {
	w     *World
	group requestGroup
	stage *stage // nil: the next trial needs a new one
}

func (r *trialRunner) run(g *requestGenerator, fault requestFault, step int) *trial {
	if r.stage == nil {
		r.stage = newStage(r.w, r.group)
	}
	fault.front = cmp.Or(g.front, fault.front)
	t := &trial{stage: r.stage, generator: g, fault: fault, faultAt: step}
	if t.run(); r.group.irreversible && len(t.effect) > 0 {
		each(r.w.agents, (*Agent).Stop)
		r.stage = nil
	}
	return t
}

// withoutFault shows that the request works. One that is always refused would pass all other checks.
func (r *trialRunner) withoutFault(g *requestGenerator) *trial {
	t := r.run(g, noFault, 0)
	assert.Equal(r.w, cmp.Or(g.status, http.StatusOK), t.response.Status, "%s", t)
	assert.Equal(r.w, g.changesNothing, len(t.effect) == 0, "whether it changes nothing: %s: %s", t, t.effect)
	t.check(t)
	return t
}

func (r *trialRunner) underFaults(g *requestGenerator) {
	usual := r.withoutFault(g)
	for _, fault := range wrongTokens {
		t := r.run(g, fault, 0)
		t.check(usual)
		assert.True(r.w, g.public || len(t.effect) == 0, "applied without the permission: %s", t)
	}
	for _, fault := range faultsFor(usual) {
		for _, fault.front = range tier.Size([]frontRole{fault.front}, []frontRole{atClient, atFollower}) {
			for _, step := range stepsToDisturb(usual) {
				r.run(g, fault, step).check(usual)
			}
		}
	}
}

// faultsFor leaves most faults to the search tier if the request writes nothing at the servers.
func faultsFor(usual *trial) []requestFault {
	if !tier.Search && (usual.generator.changesNothing || len(usual.steps) == 0) {
		return []requestFault{lostResponse}
	}
	return slices.DeleteFunc(slices.Clone(stepFaults), func(f requestFault) bool {
		return f.elects && usual.generator.elects // The fault would look like the request's effect.
	})
}

// stepsToDisturb are the handler's last write and all that follows it. The search tier adds the steps before.
func stepsToDisturb(usual *trial) (steps []int) {
	if len(usual.steps) == 0 {
		return []int{0}
	}
	for i, step := range slices.Backward(usual.steps) {
		if steps = append(steps, i+1); step.Once() && !tier.Search {
			break
		}
	}
	return steps
}
