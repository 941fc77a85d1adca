package swimworld

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"concord/sim/explore"
	"concord/spec"
	"concord/swim"
)

func violated(format string, args ...any) { panic(fmt.Errorf(format, args...)) }

// misjudged ends a step that the specification refuses.
func misjudged(v *spec.Violation) { panic(fmt.Errorf("specification: %w", v)) }

func (b belief) String() string {
	if b.state == 0 {
		return "unknown"
	}
	text := fmt.Sprintf("%v/%d", b.state, b.incarnation)
	if b.tag != "" {
		text += "/" + b.tag
	}
	return text
}

// order compares claims as section 4.2 of the paper does, but a death holds only for its incarnation.
func order(a, b belief) int {
	rank := func(s swim.State) swim.State { return min(s, swim.StateLeft) } // leaving is left
	return cmp.Or(cmp.Compare(a.incarnation, b.incarnation), cmp.Compare(rank(a.state), rank(b.state)))
}

// checkChange: a belief never goes back, and a member only finds another dead after a whole suspicion.
func (m *member) checkChange(of string, was, is belief, cause *swim.Packet) {
	if order(is, was) < 0 {
		violated("Precedence: %s took %s for %v, and now for %v", m.name, of, was, is)
	}
	if is.state != swim.StateDead || !was.state.IsLive() || m.config().Without&swim.Suspicion != 0 {
		return
	}
	told := func(u *swim.Update) bool { return u.Name == of && u.State == swim.StateDead }
	if cause != nil && slices.ContainsFunc(cause.Updates, told) {
		return
	}
	least := time.Duration(m.config().SuspicionMult) * m.config().ProbeInterval
	if was.state != swim.StateSuspect || m.now < was.since+least {
		violated("Suspicion: %s takes %s for failed, without gossip of that or a suspicion of %v", m.name, of, least)
	}
}

// checkRefuted: a member that hears of a suspicion or of its death has a higher incarnation afterwards.
func (m *member) checkRefuted(p *swim.Packet) {
	for _, u := range slices.Concat(p.Updates, p.Message.Members) {
		accused := u.Name == m.name && (u.State == swim.StateSuspect || u.State == swim.StateDead)
		if accused && !m.view.leaving && m.view.incarnation <= u.Incarnation {
			violated("Refutation: %s hears that it is %v/%d, and keeps its incarnation", m.name, u.State, u.Incarnation)
		}
	}
}

// checkStart: each life has incarnations of its own.
func (m *member) checkStart(former uint64) {
	if is := m.node.Local().Incarnation; is <= former {
		violated("Incarnations: %s starts with %d, and had %d before", m.name, is, former)
	}
}

// checkEvent: an event comes once, not from before the member's start, and after the one that its sender fired before.
// Only a timer ends the wait for that one.
func (m *member) checkEvent(e swim.UserEvent, cause *swim.Packet) {
	if slices.Contains(m.view.events, event{e.Name, e.From, e.LTime}) {
		violated("Events: %s delivers %s twice", m.name, e.Name)
	}
	if e.Age > m.now-m.view.born {
		violated("Events: %s delivers %s, which was fired before it started", m.name, e.Name)
	}
	before := func(o event) bool { return o.from == e.From && o.time == e.Prev }
	if cause != nil && e.Prev != 0 && !slices.ContainsFunc(m.view.events, before) {
		violated("Events: %s delivers %s before the event that %s fired earlier", m.name, e.Name, e.From)
	}
}

// Check verifies that only a member itself raises its incarnation or says that it left, and that it is heard then.
func (w world) Check(views []any) error {
	for i, name := range w.Names() {
		own, heard := views[i].(*view), false
		for j, other := range views {
			b := other.(*view).beliefs[i]
			heard = heard || j != i && b.state == swim.StateLeft
			if b.incarnation > own.incarnation {
				return fmt.Errorf("Incarnations: %s takes %s for %v, which has only %d", names[j], name, b, own.incarnation)
			}
			if b.state == swim.StateLeft && b.author == name && !own.leaving {
				return fmt.Errorf("Departure: %s believes that %s has left by itself", names[j], name)
			}
		}
		if own.confirmed && !heard {
			return fmt.Errorf("Departure: %s takes its departure for confirmed, but no member knows of it", name)
		}
	}
	return nil
}

// A pool without faults has healTime to agree. It runs for at least settleTime, in which the last lost packets show.
const (
	healStep   = 250 * time.Millisecond
	settleTime = 2 * time.Second
	healTime   = time.Minute
)

// Heal verifies convergence: without further faults, all members come to believe the truth, and then have no more news.
func (w world) Heal(machines []explore.Machine) (err error) {
	var members [size]*member
	for i := range members {
		if members[i] = explore.Own(machines[i]).(*member); members[i].cut {
			machines[i].Command("mend " + names[i])
			members[i].cut = false // one that is down takes no command
		}
	}
	run := "run " + healStep.String()
	for passed := healStep; passed <= healTime; passed += healStep {
		var network []explore.Message
		for i, m := range members {
			if m.view.up {
				network = append(network, machines[i].Command(run)...)
			} else {
				m.now += healStep // for a stranger at its address
			}
		}
		for i := 0; i < len(network); i++ {
			if i > 10_000 {
				return fmt.Errorf("Convergence: the members answer each other without end")
			}
			network = append(network, machines[slices.Index(names, network[i].To)].Receive(network[i])...)
		}
		if passed < settleTime {
			continue
		}
		if err = disagreement(members); err == nil {
			return nil
		}
	}
	return fmt.Errorf("Convergence: after %v without faults, %w", healTime, err)
}

func disagreement(members [size]*member) error {
	for _, m := range members {
		if !m.view.up {
			continue
		}
		for i, o := range members {
			b, truth := m.view.beliefs[i], o.view.beliefs[i]
			if o.view.up && (b.state != swim.StateAlive || order(b, truth) != 0 || b.tag != truth.tag) {
				return fmt.Errorf("%s takes %s for %v, not for %v", m.name, o.name, b, truth)
			}
			if !o.view.up && b.state.IsLive() {
				return fmt.Errorf("%s takes %s for %v, which is gone", m.name, o.name, b)
			}
			if o.view.confirmed && b.state != swim.StateLeft {
				return fmt.Errorf("%s takes %s for %v, which took its departure for confirmed", m.name, o.name, b)
			}
			if o.view.up && m.view.born == 0 && len(m.view.events) < len(o.view.events) {
				return fmt.Errorf("%s lacks an event that %s has", m.name, o.name)
			}
		}
		if s := m.node.Stats(); s.Queued+s.QueuedEvents > 0 {
			return fmt.Errorf("%s still has news to tell", m.name)
		}
	}
	return nil
}
