package lab

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/prng"
)

// probeTimeouts is how many timeouts a protocol gets that has not said what it tolerates. Its stall is only reported.
const probeTimeouts = 5

// tolerance is how many of so many nodes fail for good, and whether a stall is then a violation.
func (s *System) tolerance(nodes int) (failures int, demanded bool) {
	minority := (nodes - 1) / 2
	switch {
	case s.Tolerates == None:
		return 0, false
	case s.replicated(): // its members may have changed
		return min(minority, cmp.Or(s.Tolerates, minority)), true
	case s.Tolerates > 0:
		return s.Tolerates, true
	case s.Without&Crashes != 0:
		return 0, false
	}
	return minority, false
}

// workWithoutMinority lets some nodes of a recovered cluster fail for good, and asks the running nodes for every kind
// of request: at once, and again later.
func (w *world) workWithoutMinority() {
	r, members := prng.New(w.run.Seed).Fork("minority"), w.wanted()
	failures, demanded := w.system.tolerance(len(members))
	if failures == 0 {
		return
	}
	// A protocol may respond before it has its redundancy back, as a primary does whose backup is behind.
	w.uncounted = w.time.Events()
	if w.runUntil(w.time.Now() + w.system.Timeout); w.run.Violation != nil {
		return
	}
	r.Shuffle(len(members), reflect.Swapper(members))
	if i := slices.Index(members, w.responder()); i >= 0 && r.Chance(1, 2) {
		members[0], members[i] = members[i], members[0]
	}
	w.beforeMinority = len(w.records)
	began, names := w.time.Now(), w.stopForGood(members[:failures], r)
	if w.system.Without&Crashes == 0 && r.Chance(1, 3) { // a start must not need the lost nodes either
		h := members[failures]
		w.note("crash", fmt.Sprintf("%s loses power and starts again at once", h.env.Self), 0)
		h.down(true)
		h.up()
	}
	timeouts := time.Duration(probeTimeouts)
	if demanded {
		timeouts = recoveryTimeouts
	}
	ask := func() string { return w.awaitResponses(timeouts, func() string { return "" }) }
	lacks, stats := ask(), &w.run.Stats
	if lacks == "" { // A protocol may stall only when it has noticed the failure, or when a lease has run out.
		w.runUntil(w.time.Now() + w.system.Timeout<<r.IntN(3))
		lacks = ask()
	}
	switch {
	case w.run.Violation != nil:
	case lacks == "":
		stats.Survivals, stats.MostDown = 1, failures
	case demanded:
		w.fail(violated("progress", "%v after the failure of %s, %s. If the nodes tolerate fewer failures than %d, set "+
			"System.Tolerates", w.time.Now()-began, names, lacks, failures))
	default:
		stats.Stalls, stats.MostDown = 1, failures
	}
}

// stopForGood returns the names of the hosts. Their peers get refusals, or else hear nothing at all.
func (w *world) stopForGood(hosts []*host, r *prng.Rand) string {
	var names []string
	for _, h := range hosts {
		h.runs, names = false, append(names, string(h.env.Self))
		h.down(true)
		if r.Chance(1, 2) {
			w.cut(func(from, to int) bool { return from == h.index || to == h.index })
		}
		w.note("down", fmt.Sprintf("%s is down for good", h.env.Self), 0)
	}
	return strings.Join(names, " and ")
}

// progress says under which failures the nodes have responded.
func (s *Stats) progress() string {
	text := "progress: checked after all faults had ended"
	down := fmt.Sprintf("with up to %s down for good", counted(s.MostDown, "node"))
	switch {
	case s.Stalls > 0:
		return fmt.Sprintf("%s. The nodes STALLED in %d of %s %s: set System.Tolerates to demand progress there, or to "+
			"lab.None", text, s.Stalls, counted(s.Stalls+s.Survivals, "run"), down)
	case s.Survivals > 0:
		return fmt.Sprintf("%s, and in %s %s", text, counted(s.Survivals, "run"), down)
	}
	return text + ", and never while a node was down"
}
