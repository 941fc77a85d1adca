package lab

import (
	"slices"
	"time"

	"concord/prng"
	"concord/sim/virtual"
)

const (
	// A storm has at most maxCues cues, and at least half as many.
	maxCues = 24
	// pace divides the Duration into the longest time that a cue waits.
	pace = 8
)

// weather is what the cues of one storm draw from. Storms differ in it, because a bug may need the same fault several
// times in a row, and another fault in between would hide it (Groce et al., "Swarm Testing", 2012).
type weather struct {
	// The cues take turns: one ends the reign of a leader, and the next may interrupt the rise of its successor.
	first, second []trigger
	// Of eight cues so many have the fault.
	isolations, restarts, ambushes, duplicates, timers, stalls uint64
	// hasty requests follow their cue within a few round trips.
	hasty bool
}

var (
	responses = []trigger{onResponse}
	promises  = []trigger{onRareDelivery, onRareDelivery, onRareDelivery, onRareSend}
	steps     = []trigger{onRareDelivery, onRareSend, onSend, onSync}
	anything  = append([]trigger{onResponse, onResponse}, steps...)

	weathers = []weather{
		// Leaders change, and leave entries behind that were never committed, or never saved.
		{first: responses, second: responses, isolations: 8, ambushes: 4},
		// Messages, and leaders, are behind the times.
		{first: responses, second: responses, isolations: 8, duplicates: 6, stalls: 3},
		// Nodes forget what they have promised. That takes the most precise moment, so it comes twice.
		{first: responses, second: promises, isolations: 8, restarts: 8},
		{first: responses, second: promises, isolations: 8, restarts: 8},
		// Candidates and proposers compete.
		{first: steps, second: steps, isolations: 3, restarts: 4, ambushes: 1, duplicates: 1, timers: 3, hasty: true},
		{first: anything, second: anything, isolations: 6, restarts: 4, ambushes: 1, duplicates: 4, timers: 1},
	}
)

// drawStorm replaces most of the faults of a plan, and ties most of its requests to cues.
func (s *System) drawStorm(r *prng.Rand, p *plan, kinds Faults) {
	p.faults = slices.DeleteFunc(p.faults, func(fault) bool { return r.Chance(7, 8) })
	longest, possible, weather := s.Duration/pace, possibleFaults(kinds), weathers[r.IntN(len(weathers))]
	if !weather.hasty && r.Chance(3, 4) { // losses would break the long series that the other storms are for
		p.quality = virtual.Quality{Latency: p.quality.Latency}
	}
	soon := func() time.Duration { return r.Duration(0, longest>>r.IntN(8)).Truncate(time.Microsecond) }
	add := func(eighths uint64, kind *faultKind, hits party) {
		if r.Chance(eighths, 8) && kind.of&s.Without == 0 {
			p.faults = append(p.faults, fault{cue: len(p.cues), hits: hits, midStep: kind == &quickRestart, kind: kind,
				n: r.Uint64(), lasts: r.Duration(longest/2, 3*longest).Truncate(time.Millisecond) + time.Millisecond})
		}
	}
	for i := range maxCues/2 + r.IntN(maxCues/2+1) {
		triggers := [...][]trigger{weather.first, weather.second}[i%2]
		c := cue{on: triggers[r.IntN(len(triggers))]}
		if r.Chance(1, 3) {
			c.rest = soon()
		}
		isolated := theResponder
		if c.on != onResponse {
			c.skip, isolated = r.IntN(3), [...]party{theActor, theActor, theActor, thePeer, theResponder}[r.IntN(5)]
		}
		p.cues = append(p.cues, c)
		add(weather.isolations, &movingIsolation, isolated)
		add(weather.restarts, &quickRestart, c.on.promiser(r))
		add(weather.ambushes, &lateWrites, theActor)
		for range 3 {
			add(weather.duplicates, &lateDuplicates, theActor)
		}
		add(weather.stalls, &slowClock, theResponder)
		add(weather.timers, &earlyTimers, theActor)
		if len(possible) > 0 {
			add(1, possible[r.IntN(len(possible))], party(r.IntN(3)))
		}
	}
	for i := range p.requests {
		switch q, cue := &p.requests[i], r.IntN(len(p.cues)+1); {
		case r.Chance(1, 8):
		case weather.hasty:
			q.cue, q.at = cue, r.Duration(0, p.quality.Latency<<r.IntN(5)).Truncate(time.Microsecond)
		case r.Chance(1, 2):
			q.cue, q.at = cue, soon()
		default: // the next leader needs requests, too
			q.cue, q.at, q.avoids = cue, r.Duration(longest/8, longest).Truncate(time.Microsecond), r.Chance(3, 4)
		}
	}
}

// promiser returns, most of the time, the node that has just promised something and must not forget it.
func (t trigger) promiser(r *prng.Rand) party {
	if (t == onRareDelivery) == r.Chance(5, 6) {
		return thePeer
	}
	return theActor
}
