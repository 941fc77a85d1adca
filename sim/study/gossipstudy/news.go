package gossipstudy

import (
	"slices"
	"time"

	"concord/sim/pool"
	"concord/sim/study"
	"concord/swim"
)

// news is an update or a failure of one member, on its way to those that were healthy when it happened.
type news struct {
	about    *pool.Host
	version  int // that the update gives the member, or ofFailure
	since    time.Duration
	outdated bool // the failed member is back, so a later declaration is no detection of this failure

	ignorant  []bool    // by host
	missed    int       // the number of those that are ignorant
	took      []float64 // the seconds of those that know, in ascending order
	declarers []int32   // of a failure: the host of each of took, or -1 if that host has stopped since
	suspected float64   // the seconds until the first suspicion, or study.Never
}

const ofFailure = 0

// watch looks out for news about a member from now on.
func (r *run) watch(about *pool.Host, version int) *news {
	n := &news{about: about, version: version, since: r.w.Now(), ignorant: make([]bool, r.Members), suspected: study.Never}
	for i, h := range r.w.Hosts {
		if h == about || !r.healthy(h) {
			continue
		}
		if n.ignorant[i], n.missed = true, n.missed+1; version == ofFailure { // after an earlier cut, it may know already
			n.believe(h, r.kind.state(h, about), n.since)
		}
	}
	r.watched = append(slices.DeleteFunc(r.watched, func(n *news) bool { return !n.spreading() }), n)
	return n
}

func (n *news) awaits(h *pool.Host) bool { return !n.outdated && n.ignorant[h.Index()] }

// believe notes the state that a member gives the failed member.
func (n *news) believe(h *pool.Host, state swim.State, now time.Duration) {
	if state.IsLive() {
		n.takeBack(h)
	}
	if state == swim.StateSuspect && n.awaits(h) {
		n.suspected = min(n.suspected, now.Seconds()-n.since.Seconds())
	} else if state == swim.StateDead && n.awaits(h) {
		n.reach(h, now)
		n.declarers = append(n.declarers, int32(h.Index()))
	}
}

// revocable tells whether a declaration of the failure can still be taken back. Once all members agree, it cannot.
func (n *news) revocable() bool { return n.version == ofFailure && !n.outdated && n.spreading() }

// takeBack waits again for a member that has declared the failure, such as one that an old heartbeat has reached since.
func (n *news) takeBack(h *pool.Host) {
	if !n.revocable() || n.awaits(h) {
		return
	}
	if i := slices.Index(n.declarers, int32(h.Index())); i >= 0 {
		n.took, n.declarers = slices.Delete(n.took, i, i+1), slices.Delete(n.declarers, i, i+1)
		n.ignorant[h.Index()], n.missed = true, n.missed+1
	}
}

// lose is for a member that has stopped. What it believes in a later life does not count.
func (n *news) lose(h *pool.Host) {
	n.spare(h)
	if i := slices.Index(n.declarers, int32(h.Index())); i >= 0 {
		n.declarers[i] = -1
	}
}

// reach notes that a member knows the news.
func (n *news) reach(h *pool.Host, now time.Duration) {
	if n.awaits(h) {
		n.spare(h)
		n.took = append(n.took, now.Seconds()-n.since.Seconds())
	}
}

// spare no longer waits for a member.
func (n *news) spare(h *pool.Host) {
	if n.ignorant[h.Index()] {
		n.ignorant[h.Index()], n.missed = false, n.missed-1
	}
}

func (n *news) spreading() bool { return n.missed > 0 }

// seconds returns the time that each member took, in ascending order.
func (n *news) seconds() []float64 {
	all := slices.Concat(n.took, slices.Repeat([]float64{study.Never}, n.missed))
	if len(all) == 0 {
		return []float64{study.Never} // no member was left to learn it
	}
	return all
}

// sumUpNews adds the means over the members that had an update, and over those that failed.
func (r *run) sumUpNews() {
	for _, n := range r.firstUpdates {
		seconds, count := n.seconds(), float64(len(r.firstUpdates))
		r.Values["dissemination"] += slices.Max(seconds) / count
		r.Values["dissemination-half"] += seconds[(len(seconds)-1)/2] / count
	}
	for _, n := range r.failures {
		seconds, count := n.seconds(), float64(len(r.failures))
		r.Values["detection"] += n.detection() / count
		r.Values["first-failed"] += seconds[0] / count
		r.Values["all-failed"] += slices.Max(seconds) / count
	}
	r.average("detected", r.failures, (*news).share)
	r.average("reach", r.updates, (*news).share)
	r.average("delivery", r.updates, func(n *news) (float64, bool) { return meanOf(n.took), n.took != nil })
	r.average("last-delivery", r.updates, func(n *news) (float64, bool) {
		return slices.Max(append(n.took, 0)), n.took != nil
	})
}

// detection is the seconds until a member has first suspected or declared the failure.
func (n *news) detection() float64 { return min(n.suspected, n.seconds()[0]) }

// share is the percentage of the members that know, unless no member was left to learn the news.
func (n *news) share() (percent float64, ok bool) {
	all := len(n.took) + n.missed
	return 100 * float64(len(n.took)) / float64(all), all > 0
}

// average reports a measure, unless no news has a value.
func (r *run) average(measure string, all []*news, valueOf func(*news) (float64, bool)) {
	if mean, ok := meanOver(all, valueOf); ok {
		r.Values[measure] = mean
	}
}

// meanOver leaves out the news that has no value.
func meanOver(all []*news, valueOf func(*news) (float64, bool)) (mean float64, ok bool) {
	var values []float64
	for _, n := range all {
		if value, ok := valueOf(n); ok {
			values = append(values, value)
		}
	}
	return meanOf(values), values != nil
}

func meanOf(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(max(1, len(values)))
}
