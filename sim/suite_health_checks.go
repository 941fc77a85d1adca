package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// healthRecord follows what discovery serves during a trial.
type healthRecord struct {
	trial         *healthTrial
	atHost, other slotRecord
	named         bool // the leader has listed the subject as unconfirmed
}

// slotRecord follows the subject's instance of one service.
type slotRecord struct {
	app     string
	state   slotState
	since   time.Duration
	spent   [3]time.Duration // in each state, during the watch
	lastOut time.Duration    // when it was last not served as a working instance
}

type slotState uint8

const (
	slotOut     slotState = iota // no instance is served
	slotWorking                  // an instance is served, and works
	slotBroken                   // an instance is served whose agent is gone, or whose address is lost
)

func (r *healthRecord) watch(x *healthTrial) {
	r.trial, r.atHost.app, r.other.app = x, hostApp, remoteApp
	x.w.hooks.onSpareApplied.add(func(uint64, catalog.Command) { r.look() })
	for at := healthLastChange + ms; at < healthEnd; at += second { // the world also changes without an entry
		x.w.At(at, "look", -1, r.look)
	}
}

func (r *healthRecord) served(app string) []*catalog.CheckServiceNode {
	return readNow[[]*catalog.CheckServiceNode](r.trial.w.checks.spare.machine,
		&catalog.HealthServiceQuery{Service: app, PassingOnly: true})
}

func (r *healthRecord) look() {
	x, w := r.trial, r.trial.w
	for _, slot := range []*slotRecord{&r.atHost, &r.other} {
		state := slotOut
		for _, i := range r.served(slot.app) {
			state = slotBroken
			if x.agentRuns() && i.Service.Port == x.subject.generation && (i.Service.Address != "" || x.leadsToSubject(i.Node.Address)) {
				state = slotWorking
			}
		}
		slot.enter(w.Now(), state)
	}
	if sound := len(r.served(soundApp)); w.Now() > healthChange && sound < w.Options.Agents-1 {
		w.fail("working is served", "only %d of the %d ordinary hosts are served", sound, w.Options.Agents-1)
	}
	if leader := w.leader(); leader != nil && w.Now() >= healthWatch {
		isSubject := func(m wire.UnconfirmedMember) bool { return m.Node == x.subject.name }
		r.named = r.named || slices.ContainsFunc(leader.node.Unconfirmed().Members, isSubject)
	}
}

func (s *slotRecord) enter(now time.Duration, state slotState) {
	s.spent[s.state] += max(0, now-max(s.since, healthWatch))
	if s.state != slotWorking {
		s.lastOut = now
	}
	s.state, s.since = state, now
}

// String is the cell of the table. "wrong" is an instance that is served although it does not work, and "late" an instance that
// was out after the last change, but not during the watch.
func (s *slotRecord) String() string {
	share := func(state slotState) int64 { return int64(100 * s.spent[state] / (healthEnd - healthWatch)) }
	switch {
	case s.spent[slotBroken] > 0:
		return fmt.Sprint("wrong:", share(slotBroken))
	case s.spent[slotWorking] == 0:
		return "out"
	case s.spent[slotOut] > 0:
		return fmt.Sprint("flaps:", share(slotWorking))
	case s.lastOut > healthLastChange:
		return "late"
	}
	return "in"
}

// String has both instances, and whether the subject was named.
func (r *healthRecord) String() string {
	text := r.atHost.String() + "/" + r.other.String()
	if r.named {
		text += "/named"
	}
	return text
}

// judge ends the trial.
func (r *healthRecord) judge() {
	x, w := r.trial, r.trial.w
	r.look()
	w.stats.Tried = append(w.stats.Tried, fmt.Sprintf("%s in a pool of %d: %v", w.Options.Health, len(w.hosts), r))
	r.judgeSlot(&r.atHost, x.agentRuns() && x.addressWorks())
	r.judgeSlot(&r.other, x.agentRuns())
	switch {
	case x.agentRuns() && x.unreachable() && !r.named:
		w.fail("unreachable is named", "no member can probe %s, but the leader does not name it", x.subject.name)
	case r.named && (!x.agentRuns() || x.callers == "all" && x.addressWorks()):
		w.fail("unreachable is named", "the leader names %s, whose gossip port is not the cause", x.subject.name)
	}
}

func (r *healthRecord) judgeSlot(s *slotRecord, works bool) {
	x, w, costs := r.trial, r.trial.w, r.trial.costs()
	if s.spent[slotBroken] > 0 && !(costs.servesLost && s.app == hostApp) {
		w.fail("served means working", "the instance of %s does not work, but is served for %v", s.app, s.spent[slotBroken])
	}
	back := healthLastChange + costs.returnsIn
	if x.agent == "reinstalled" {
		back = max(back, healthWatch)
	}
	if works && s.lastOut > back && (!costs.flaps || s.spent[slotWorking] < (healthEnd-healthWatch)/4) {
		w.fail("working is served", "the instance of %s works, but is out at %v, and served for only %v of the last two minutes",
			s.app, s.lastOut, s.spent[slotWorking])
	}
}
