package lab

import (
	"fmt"
	"time"

	"concord/protocol"
)

// twiceEvery tells which seeds of a Protocol run twice. Those of a Machine do not: its check repeats the commands on
// single machines in every seed, and its snapshots and commands may differ between two runs without harm.
const twiceEvery = 4

// effect is a message or a response of a node.
type effect struct {
	at       time.Duration
	from, to protocol.Addr // to is empty for a response
	content  string
}

// witness notes an effect, if the run is to be compared with another.
func (w *world) witness(from, to protocol.Addr, content []byte) {
	if w.run.plan.twice {
		w.effects = append(w.effects, effect{w.time.Now(), from, to, string(content)})
	}
}

// play runs a plan, and a second time if that says so.
func (s *System) play(seed uint64, p plan, thorough bool) *Run {
	first := s.newWorld(seed, p)
	run := first.play(thorough)
	if !p.twice || run.Violation != nil {
		return run
	}
	second := s.newWorld(seed, p)
	if again := second.play(thorough); again.Violation != nil {
		run = again
	}
	for i := range max(len(first.effects), len(second.effects)) {
		if min(len(first.effects), len(second.effects)) == i || !first.effects[i].resembles(second.effects[i]) {
			run.Violation = violated("determinism", "two runs of the seed differ: in one %s, and in the other %s. Does a "+
				"node iterate over a map, or use a clock, a random number or a variable that is not from its Env?",
				describeFirst(first.effects[i:]), describeFirst(second.effects[i:]))
			break
		}
	}
	return run
}

// resembles ignores the order of the bytes, because an encoder such as gob writes a map in any order. If the order
// matters to the receiver, its later effects differ.
func (e effect) resembles(o effect) bool {
	if e == o {
		return true
	}
	var balance [256]int
	for _, b := range []byte(e.content) {
		balance[b]++
	}
	for _, b := range []byte(o.content) {
		balance[b]--
	}
	return e.at == o.at && e.from == o.from && e.to == o.to && balance == [256]int{}
}

func describeFirst(effects []effect) string {
	if len(effects) == 0 {
		return "nothing more happens"
	}
	e := effects[0]
	if e.to == "" {
		return fmt.Sprintf("%s ends the request %s at %v", e.from, printable(e.content), e.at)
	}
	return fmt.Sprintf("%s sends %s to %s at %v", e.from, printable(e.content), e.to, e.at)
}
