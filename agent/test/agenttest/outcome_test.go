package agenttest

import (
	"cmp"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/internal/test/tier"
)

// TestOutcomesOfRequests checks the table of failed writes in docs/guarantees.md, for every route that is not a GET.
// Each request is applied at most once, never after a later write, and not at all if its response says so.
//
// A generator (outcome_requests_test.go) makes a request, which must first succeed and have an effect without a fault.
// Then the request's responses are lost, the leader is paused or cut off, or the request's token is missing, too weak
// or revoked. The test compares the servers' tables and the agent's own state before and after. A refused request must
// leave both unchanged. As soon as the request has an effect or a response, another client overwrites the same record,
// and nothing may change after that write.
//
//   - The first tier runs the generators for a key, the CA's configuration and a restore. A fault begins before the
//     handler's last write, and before each later request to the servers.
//   - The system tier runs the other generators in the same way, in TestOutcomesOfOtherRequests. A request that changes
//     nothing at the servers gets only a lost response and the wrong tokens.
//   - The search tier runs all generators, at a client agent and at a follower. A fault begins before each of the
//     handler's requests to the servers.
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
