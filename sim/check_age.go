package sim

import (
	"time"

	"concord/agent/wire"
)

// ageSlack is by how much a reported age may be too low. A leader takes its state for current while it applies a commit,
// for up to 250 ms and one heartbeat. And a blocking query takes a moment to notice a change.
const ageSlack = 500 * ms

// checksAges tells whether reported ages must be true in this run. They rest on leases, and on clocks of equal speed.
// Like the judges, the check would end an unjudged run before a workload can show the harm of a bug.
func (w *World) checksAges() bool {
	o := &w.Options
	return (!o.Unjudged || w.common.keepsAges || o.hasFault("lone-survivor")) && !w.common.forksLog &&
		o.RaftWithout == 0 && o.Faults.DriftPercent == 0 && w.checks.clocksFaulty == 0 && !w.clocksWrongSince(0)
}

// checkAge sees a response from the state of a datacenter, whose LastContact was measured at a time or later.
func (w *World) checkAge(at *Host, resp *wire.Response, measured time.Duration) {
	if resp.Code != wire.OK || resp.Consistency != wire.Stale || resp.Applied == 0 || !w.checksAges() {
		return
	}
	w.cover("age of a stale response checked")
	if err := w.checks.commits.Complete(w.past.entry(resp.Applied), measured-resp.LastContact-ageSlack); err != nil {
		w.fail("true age", "a stale response at %s claims an age of %v, but %v", at.name, resp.LastContact, err)
	}
}
