package sim

import (
	"fmt"
	"time"
)

// What servers owe a fleet that they carried before an outage.
const (
	// maxRecovery is how long after the outage the useful commits must be back at their former rate, and stay there.
	maxRecovery = time.Minute
	// maxCatchUp is how long after it all watchers must be current. A longer outage needs no more, because an agent
	// writes only the last result of each check.
	maxCatchUp = 3 * time.Minute
	// rateWindow is the time over which a rate or a load is measured.
	rateWindow = 20 * second
	// formerRate is the least part of a rate, in percent, that counts as the same.
	formerRate = 90
	// loadSlack is how many points the load may differ from Fleet.LoadPercent. A window has only some dozen commits.
	loadSlack = 7
	// recoveredFor is how long a fleet must stay recovered.
	recoveredFor = 30 * second
)

// logInterval is the time between two lines about a fleet in the log of a run.
const logInterval = 5 * second

// fleetSample has the counts up to a moment.
type fleetSample struct {
	made, useful int
	work         []work // of each server
}

// sample looks at the fleet once a second.
func (f *fleet) sample() {
	s := fleetSample{made: len(f.changes), useful: f.useful}
	for _, h := range f.w.hosts[:f.w.Options.Servers] {
		s.work = append(s.work, h.work)
	}
	f.samples = append(f.samples, s)
	since := time.Duration(len(f.samples)-1) * second
	if since > 0 && since%tuningRound == 0 && since <= tuningRounds*tuningRound {
		_, _, load := f.during(tuningRound)
		f.every = f.every * time.Duration(max(1, load)) / time.Duration(f.w.Options.Fleet.LoadPercent)
	}
	if since > 0 && since%logInterval == 0 && f.w.Log != nil {
		f.log()
	}
	if f.recovery != nil {
		f.recovery.check()
	}
	if !f.over {
		f.w.After(second, "fleet", -1, f.sample)
	}
}

func (f *fleet) log() {
	made, useful, _ := f.during(logInterval)
	line := fmt.Sprintf("fleet: in %v, %d changes and %d useful commits; watchers are %v behind", logInterval, made, useful,
		f.delay().Truncate(ms))
	for i, from := range f.samples[len(f.samples)-1-int(logInterval/second)].work {
		h := f.w.hosts[i]
		line += fmt.Sprintf("; %s: loop %d%%, %d requests, %d probes", h.name, 100*(h.work.loop-from.loop)/logInterval,
			h.work.requests-from.requests, h.work.probes-from.probes)
	}
	f.w.Logf("%s", line)
}

// during counts the changes and the useful commits of the last time. The load is the share of it, in percent, for which
// the busiest loop or applier has worked.
func (f *fleet) during(d time.Duration) (made, useful, load int) {
	from, to := f.samples[len(f.samples)-1-int(d/second)], f.samples[len(f.samples)-1]
	var busy time.Duration
	for i := range to.work {
		busy = max(busy, to.work[i].loop-from.work[i].loop, to.work[i].applier-from.work[i].applier)
	}
	return to.made - from.made, to.useful - from.useful, int((100*busy + d/2) / d)
}

// perSecond scales a count of one rateWindow to the whole fleet.
func (f *fleet) perSecond(count int) int {
	return count * f.w.Options.Fleet.Size / len(f.agents) / int(rateWindow/second)
}

// fleetRecovery follows a fleet from the start of an outage.
type fleetRecovery struct {
	*fleet
	tried  string
	former int // useful commits in a rateWindow

	began, ended time.Duration // the outage; 0: it has not ended
	// Since these times, each rateWindow has had the former commits, and the watchers have been current.
	commitsBack, current time.Duration
}

// beginOutage fails a run whose fleet is not as busy as it claims, or not carried. Its recovery would prove nothing.
func (f *fleet) beginOutage(who string) *fleetRecovery {
	o := f.w.Options.Fleet
	f.recovery = &fleetRecovery{fleet: f, began: f.w.Now()}
	if f.w.Now() < faultsBegin+fleetWarmUp {
		f.w.fail("fleet load", "the load is not known yet: an outage must not come before %v", fleetWarmUp)
		return f.recovery
	}
	made, useful, load := f.during(rateWindow)
	switch {
	case load < o.LoadPercent-loadSlack || load > o.LoadPercent+loadSlack:
		f.w.fail("fleet load", "before the outage, the load was %d%% and not %d%%", load, o.LoadPercent)
	case useful == 0 || 100*useful < formerRate*made || f.delay() > promisedDelay:
		f.w.fail("fleet load", "before the outage, at a load of %d%%, %d of %d changes were committed, and watchers were "+
			"%v behind", load, useful, made, f.delay())
	}
	f.recovery.former = min(useful, made)
	f.recovery.tried = fmt.Sprintf("%d agents with %d commits a second at a load of %d%%", o.Size, f.perSecond(useful), load)
	f.recovery.tried += ", without " + who
	return f.recovery
}

// begin is called when the servers start again.
func (r *fleetRecovery) begin() {
	r.ended = r.w.Now()
	r.commitsBack, r.current = r.ended, r.ended
	r.tried += fmt.Sprintf(" for %v", r.ended-r.began)
}

func (r *fleetRecovery) check() {
	w, now := r.w, r.w.Now()
	if r.ended == 0 {
		return
	}
	_, useful, load := r.during(rateWindow)
	if 100*useful < formerRate*r.former {
		r.commitsBack = max(r.commitsBack, now-rateWindow+second)
	}
	if r.delay() > promisedDelay {
		r.current = now + second
	}
	switch {
	case r.commitsBack > r.ended+maxRecovery:
		w.fail("fleet recovery", "%s: %v later there are %d commits a second, at a load of %d%%", r.tried,
			now-r.ended, r.perSecond(useful), load)
	case r.current > r.ended+maxCatchUp:
		w.fail("fleet recovery", "%s: %v later the watchers are still %v behind, with %d commits a second", r.tried,
			now-r.ended, r.delay().Truncate(second), r.perSecond(useful))
	case now >= max(r.commitsBack+rateWindow, r.current)+recoveredFor:
		w.cover("fleet: recovered")
		w.stats.Tried = append(w.stats.Tried, fmt.Sprintf("%s: commits were back after %v (limit %v), and all watchers "+
			"current after %v (limit %v)", r.tried, r.commitsBack-r.ended, maxRecovery, r.current-r.ended, maxCatchUp))
		r.fleet.recovery = nil
	}
}

// missed keeps the run going until the fleet has recovered.
func (f *fleet) missed() string {
	switch {
	case f.recovery != nil:
		return "the fleet is recovering"
	case f.over && f.delay() > 0:
		return fmt.Sprintf("some watcher of the fleet has not seen change %d", f.unseen+1)
	}
	return ""
}
