package gossipstudy

import (
	"math"
	"slices"
	"time"

	"concord/sim/pool"
	"concord/sim/study"
	"concord/swim"
)

// news is an update or a failure of one member, on its way to those that were healthy when it happened.
type news struct {
	about    *pool.Host
	known    func(*swim.Member) bool // tells whether a belief has the news
	since    time.Duration
	outdated bool // the failed member is back, so a later declaration is no detection of this failure

	ignorant  []bool    // by host
	took      []float64 // the seconds of those that know, in ascending order
	suspected float64   // the seconds until the first suspicion, or study.Never
}

// watch looks out for news about a member from now on.
func (r *run) watch(about *pool.Host, known func(*swim.Member) bool) *news {
	n := &news{about: about, known: known, since: r.w.Now(), ignorant: make([]bool, r.Members), suspected: study.Never}
	for i, h := range r.w.Hosts {
		n.ignorant[i] = h != about && r.healthy(h)
		if n.since > r.began { // after an earlier cut, it may take the member for failed already
			n.ask(h, n.since)
		}
	}
	r.watched = append(r.watched, n)
	return n
}

// ask notes whether a member has learned the news.
func (n *news) ask(h *pool.Host, now time.Duration) {
	if n.outdated || !n.ignorant[h.Index()] {
		return
	}
	m, _ := h.Pool.Member(n.about.Name())
	seconds := now.Seconds() - n.since.Seconds()
	if m.State == swim.StateSuspect {
		n.suspected = min(n.suspected, seconds)
	}
	if n.known(&m) {
		n.ignorant[h.Index()], n.took = false, append(n.took, seconds)
	}
}

func (n *news) spreading() bool { return slices.Contains(n.ignorant, true) }

// seconds returns the time that each member took, in ascending order.
func (n *news) seconds() []float64 {
	all := slices.Clone(n.took)
	for _, ignorant := range n.ignorant {
		if ignorant {
			all = append(all, study.Never)
		}
	}
	if all == nil {
		return []float64{study.Never} // no member was left to learn it
	}
	return all
}

// sumUpNews adds the means over the members that had an update, and over those that failed.
func (r *run) sumUpNews() {
	for _, n := range r.updates {
		seconds, count := n.seconds(), float64(len(r.updates))
		r.Values["dissemination"] += slices.Max(seconds) / count
		r.Values["dissemination-half"] += seconds[(len(seconds)-1)/2] / count
	}
	for _, n := range r.failures {
		seconds, count := n.seconds(), float64(len(r.failures))
		detection := min(n.suspected, seconds[0])
		r.Values["detection"] += detection / count
		r.Values["detection-periods"] += math.Floor(detection/r.ProbeInterval.Seconds()) / count
		r.Values["first-failed"] += seconds[0] / count
		r.Values["all-failed"] += slices.Max(seconds) / count
	}
}
