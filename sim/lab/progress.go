package lab

import (
	"fmt"
	"slices"
	"time"

	"concord/prng"
)

const (
	// recoveryTimeouts is how many timeouts the nodes get to recover, and recoveryStep how often the lab looks.
	recoveryTimeouts = 20
	recoveryStep     = 200 * time.Millisecond
	// maxDraws bounds the search for a request of some kind.
	maxDraws = 2000
	// manySpins is more often than a node that works in small steps sets its timer to 0 in a row.
	manySpins = 100
)

// finale makes the last requests of a run: one kind after the other, at one node after the other, until each kind has
// had a response.
type finale struct {
	rng    *prng.Rand
	kinds  []string      // that have had no response yet
	since  time.Duration // the end of the faults, or the last response that counted
	first  int           // the number from which on a response counts
	number int           // of the last request
	node   int
	tries  int // of the first kind
}

// awaitRecovery demands progress from the healed nodes.
func (w *world) awaitRecovery() {
	healed := w.time.Now()
	w.finale = finale{rng: prng.New(w.run.Seed).Fork("recovery"), number: w.system.Requests}
	unrecovered := func() string { return "" }
	if w.system.replicated() {
		unrecovered = w.recovered
	}
	if lacks := w.awaitResponses(recoveryTimeouts, unrecovered); lacks != "" {
		w.fail(violated("progress", "%v after the end of all faults, %s", w.time.Now()-healed, lacks))
	}
}

// awaitResponses waits until unready returns "", and each kind of request has had a response. It returns what is still
// missing if nothing has come for so many timeouts.
func (w *world) awaitResponses(timeouts time.Duration, unready func() string) (lacks string) {
	f := &w.finale
	if f.since, f.tries, f.first = w.time.Now(), 0, f.number+1; w.run.plan.finale {
		f.kinds = w.system.subject.kinds(f.rng, f.number+1)
	}
	for w.run.Violation == nil {
		idle := w.clients()+w.postponed == 0
		if lacks = unready(); lacks == "" && len(f.kinds) > 0 {
			if lacks = fmt.Sprintf("no node responds to a request of the kind %q", f.kinds[0]); idle {
				w.askAgain()
			}
		}
		if lacks == "" && idle {
			return ""
		}
		if lacks != "" && w.time.Now() > f.since+timeouts*w.system.Timeout {
			return lacks + w.spinning()
		}
		w.runUntil(w.time.Now() + recoveryStep)
	}
	return ""
}

// spinning names a node whose timer fires without a pause. Each turn of a busy host takes time, so there such a node
// never reaches maxEvents.
func (w *world) spinning() string {
	for _, h := range w.hosts {
		if h.net != nil && h.spins >= manySpins && h.wake <= h.Now() {
			return fmt.Sprintf(" (the timer of %s has fired %d times without a pause: do messages or timers multiply?)",
				h.env.Self, h.spins)
		}
	}
	return ""
}

// askAgain makes a request of the first kind. When each node has had one, it adds any other request, because a kind may
// have to wait for another one, as taking a lock waits for its release.
func (w *world) askAgain() {
	f, subject := &w.finale, w.system.subject
	if f.tries++; f.tries > 1 {
		f.node = (w.hosts[f.node].nearestUp().index + 1) % len(w.hosts)
	}
	ask := func(text string) {
		w.request(request{number: f.number, node: f.node, text: text, seed: f.rng.Uint64(), retries: w.system.retries()})
	}
	if f.tries > len(w.hosts) {
		f.number++
		ask(subject.draw(f.rng, f.number))
	}
	for i := 0; i < maxDraws && len(f.kinds) > 0; i++ {
		if i%32 == 0 { // the kind may depend on the number
			f.number++
		}
		if text := subject.draw(f.rng, f.number); subject.kind(text) == f.kinds[0] {
			ask(text)
			return
		}
	}
	f.kinds = f.kinds[min(1, len(f.kinds)):] // clients no longer make such requests
}

// responded notes the response to a request.
func (w *world) responded(r request) {
	f := &w.finale
	if r.number < f.first {
		return
	}
	i := slices.Index(f.kinds, w.system.subject.kind(r.text))
	if i < 0 {
		return
	}
	if f.kinds, f.since = slices.Delete(f.kinds, i, i+1), w.time.Now(); i == 0 {
		f.node, f.tries = r.node, 0
	}
}
