package sim

import (
	"time"

	"concord/catalog"
)

// detectionTimes count from the election or from the agent's start. Each has two seconds for the way into the catalog.
var detectionTimes = map[defect]time.Duration{hostGone: 7 * second, agentGone: 12 * second, appHangs: 10 * second,
	drained: 3 * second, nodeFails: 3 * second, cutOff: healthTime}

type evidenceChecker struct{ taskWatch }

func evidenceCheckers(w *World) []actor {
	x := &evidenceChecker{}
	x.watch(w, "evidence", x.compare)
	w.hooks.onSpareApplied.add(x.checkInstances)
	return []actor{x}
}

// compare names the term and the life in a task, so that an election or a start begins its deadline again.
func (x *evidenceChecker) compare() {
	leader := x.w.leader()
	if leader == nil {
		return
	}
	for _, a := range x.w.appHosts() {
		switch h, served := a.host, a.serves(checkedApp); {
		case a.defect == fit && !served:
			x.pending("live is healthy", healthTime, "the instance on %s (life %d) is not healthy", h.name, h.epoch)
		case a.defect != fit && served:
			x.pending("healthy needs evidence", detectionTimes[a.defect],
				"the instance on %s (life %d) is healthy in term %d, though %s", h.name, h.epoch, leader.role.term, a.defect)
		}
	}
}

// checkInstances looks at the state after each entry, because a watcher acts on one that lasts a millisecond.
func (x *evidenceChecker) checkInstances(uint64, catalog.Command) {
	for _, a := range x.w.appHosts() {
		served := a.serves(checkedApp)
		anyServed := served || a.serves(uncheckedApp)
		switch {
		case a.barred && anyServed:
			x.w.fail("drained stays out", "an instance on %s is healthy again, though %s", a.host.name, a.defect)
		case a.sound && a.defect == fit && !served && x.w.run.onlyStarts():
			x.w.fail("starts leave no gap", "the instance on %s is no longer healthy, though it is fit", a.host.name)
		}
		a.barred = !anyServed && (a.defect == drained || a.defect == nodeFails)
		a.sound = served && a.defect == fit && x.w.Now() >= a.settledAt
	}
}

// onlyStarts reports whether the run has no other kind of fault, which could make a fit instance fail.
func (o Options) onlyStarts() bool {
	for _, f := range o.faultsToMake() {
		if f.Kind != startFaultKinds[0].name {
			return false
		}
	}
	return true
}
