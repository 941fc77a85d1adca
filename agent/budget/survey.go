package budget

import (
	"maps"
	"math"
	"slices"
	"time"

	"concord/agent/budget/fair"
)

const (
	// hostLevels is how many levels of a caller's name tell its host: the agent and the address.
	hostLevels = 2
	// progressMemory is for how long a host counts as making progress after it was seen to. When many of its requests end
	// together, their successors have yet to show their speed.
	progressMemory = 2 * time.Second
)

// survey is one look at the holders, which tells the stalled ones from those that are only slow.
type survey struct {
	staying []*Claim // those that are not evicted
	classes map[string]bool
	held    map[prefix]int // nil until it is needed
	slow    map[*Claim]slowness
	moved   map[prefix]time.Duration // see Budget.moved
	urgent  *Claim                   // the waiter to which any moving holder yields; nil: there is none
}

type slowness struct {
	stalled time.Duration
	moves   bool
}

// prefix names the callers whose first levels are equal.
type prefix struct {
	name   fair.Caller
	levels int
}

// everybody is the prefix of all callers.
var everybody prefix

func prefixOf(name fair.Caller, levels int) prefix {
	p := prefix{levels: levels}
	copy(p.name[:], name[:levels])
	return p
}

func (b *Budget) survey(now time.Duration) *survey {
	if b.moved == nil { // most budgets never need it
		b.moved = map[prefix]time.Duration{}
	}
	s := &survey{classes: map[string]bool{}, slow: map[*Claim]slowness{}, moved: b.moved}
	speeds := map[prefix]float64{} // fast holders add nothing, or one would hide any number
	for _, c := range b.holders {
		if s.classes[c.Class] = true; c.evicted {
			continue
		}
		if s.staying = append(s.staying, c); c.Holder == nil {
			continue
		}
		own := slowness{stalled: c.Holder.Stalled()}
		if m, ok := c.Holder.(Mover); ok {
			var speed float64
			if speed, own.moves = m.Speed(); own.moves && speed > 0 {
				speeds[prefixOf(c.Caller, hostLevels)] += speed
				speeds[everybody] += speed
			}
		}
		if own.stalled > 0 {
			s.slow[c] = own
		}
	}
	maps.DeleteFunc(b.moved, func(_ prefix, at time.Duration) bool { return now-at > progressMemory })
	for host, speed := range speeds {
		if speed >= 1 {
			b.moved[host] = now
		}
	}
	return s
}

// heldBy returns the units of the callers that share the first levels of a claim's name.
func (s *survey) heldBy(c *Claim, levels int) int {
	if s.held == nil {
		callers := map[fair.Caller]int{}
		for _, c := range s.staying {
			callers[c.Caller] += c.held
		}
		s.held = map[prefix]int{}
		for name, units := range callers {
			for level := range name {
				s.held[prefixOf(name, level+1)] += units
			}
		}
	}
	return s.held[prefixOf(c.Caller, levels)]
}

func (s *survey) remove(c *Claim) {
	s.staying, s.held = slices.DeleteFunc(s.staying, func(other *Claim) bool { return other == c }), nil
}

// moves tells whether a slow holder makes progress, and all that lag are fast enough together.
func (s *survey) moves(c *Claim) bool {
	_, together := s.moved[everybody]
	return together && s.slow[c].moves
}

// throttles tells whether a holder that moves is slow by its own doing. That is assumed if its host has too few slow
// requests to be fast enough together, because nothing shows that a waiter would share their link.
func (s *survey) throttles(c *Claim) bool {
	_, crowded := s.moved[prefixOf(c.Caller, hostLevels)]
	return !crowded || c.Holder.(Mover).Throttles()
}

// rankStalled puts the slowest first.
func (s *survey) rankStalled(c *Claim) time.Duration {
	if s.moves(c) {
		return 0
	}
	return s.slow[c].stalled
}

// rankMoving puts the one first that has just become slow. The one that is furthest behind is mostly nearest to its end.
func (s *survey) rankMoving(c *Claim) time.Duration {
	if !s.moves(c) {
		return 0
	}
	return math.MaxInt64 - s.slow[c].stalled
}

// rankThrottled returns rankMoving for the holders that throttle. It asks each of them once.
func (s *survey) rankThrottled() func(*Claim) time.Duration {
	throttles := map[*Claim]bool{}
	for _, c := range s.staying {
		throttles[c] = s.moves(c) && s.throttles(c)
	}
	return func(c *Claim) time.Duration {
		if !throttles[c] {
			return 0
		}
		return s.rankMoving(c)
	}
}

// heldByUnproven returns the units of the holders that are not slow, or not yet.
func (s *survey) heldByUnproven() (units int) {
	for _, c := range s.staying {
		if _, slow := s.slow[c]; !slow {
			units += c.held
		}
	}
	return units
}

// yields tells whether a moving holder makes way for n units of another claim. Its caller must hold twice as much as the
// other then would, so that two crowds do not evict each other in turn. Its own caller must be urgent.
func (s *survey) yields(holder, to *Claim, n int) bool {
	if to == s.urgent {
		return true
	}
	for level := range holder.Caller {
		if holder.Caller[level] != to.Caller[level] {
			return s.heldBy(holder, level+1) >= 2*(s.heldBy(to, level+1)+n)
		}
	}
	return false
}
