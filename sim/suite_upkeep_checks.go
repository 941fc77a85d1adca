package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/catalog"
	"concord/raft"
	"concord/swim"
)

const (
	// retryTime covers the pause before a retry, that between two scans of a table, and the work itself.
	retryTime = 4 * second
	// repairTime is for work of several steps, each of which waits for a timer.
	repairTime = 12 * second
)

// upkeepChecker lists again and again what a datacenter has yet to do by itself, and holds each task to a deadline.
// It finds the tasks in the committed state, and never asks those who have to do them.
type upkeepChecker struct {
	idle
	taskList
	w      *World
	events uint64        // the sum of elections, starts and restores at the last look
	synced map[*Host]int // how many restores there had been when the catalog last had all records of an agent

	onlyExpiry bool
	wasHealthy map[string]bool // by the registration of a check
	// startedACLs and wroteInitialEntry are the last reigns whose leaders have done so.
	startedACLs, wroteInitialEntry reign
}

// reign is a term of one cluster. A rebuilt cluster counts its terms anew.
type reign struct {
	rebuilds int
	term     uint64
}

func (w *World) reign(term uint64) reign { return reign{len(w.past.clusters), term} }

func upkeepCheckers(w *World) []actor {
	x := &upkeepChecker{w: w, synced: map[*Host]int{}, wasHealthy: map[string]bool{}}
	w.hooks.onSpareApplied.add(x.noteInitialWrite)
	return []actor{x}
}

// expiryCheckers are for a suite whose clients do not work in rounds.
func expiryCheckers(w *World) []actor { return []actor{&upkeepChecker{w: w, onlyExpiry: true}} }

func (x *upkeepChecker) start() {
	x.w.After(second, "upkeep", -1, x.start)
	if x.tasks = nil; !x.disturbed() {
		if x.expiries(); !x.onlyExpiry {
			x.repairs(x.w.leader())
		}
	}
	x.checkDeadlines(x.w)
}

// repairs lists the tasks whose deadlines need clients that work in rounds.
func (x *upkeepChecker) repairs(leader *Host) {
	x.duties(leader)
	x.members(leader)
	x.servers(leader)
	for _, h := range x.w.hosts {
		if h.state == hostUp {
			x.antiEntropy(h)
			x.agentExpiries(h)
		}
	}
}

// disturbed reports whether all deadlines start again.
func (x *upkeepChecker) disturbed() bool {
	events := x.w.stats.Elections
	for _, w := range x.w.worlds {
		if !w.hasQuorum() {
			return true
		}
		events += uint64(w.serverStarts() + len(w.past.epochs))
	}
	x.events, events = events, x.events
	return x.w.lasting > 0 || x.events != events
}

func (w *World) hasQuorum() bool {
	leader := w.leader()
	if leader == nil {
		return false
	}
	st, _ := leader.node.RaftStatus()
	return w.Options.canLead(st.Config, slices.DeleteFunc(st.Config.VoterIDs(), func(id raft.ID) bool {
		return w.server(id) == nil || w.server(id).state != hostUp
	}))
}

// expiries relies on workloads that count their renewals.
func (x *upkeepChecker) expiries() {
	m, wall := x.w.checks.spare.machine, time.Unix(0, int64(x.w.Now()))
	lasts := func(ttl time.Duration, what string, created uint64) {
		x.pending("expiry", ttl+retryTime, "%s still has the %s from index %d", x.w.Datacenter, what, created)
	}
	for _, s := range readNow[[]*catalog.Session](m, &catalog.SessionsQuery{}) {
		lasts(2*s.Lifetime(), fmt.Sprintf("session %s (renewal %d)", s.ID, x.w.checks.renewals[s.ID]), s.CreateIndex)
	}
	for _, d := range readNow[[]*catalog.LockDelay](m, &catalog.LockDelaysQuery{}) {
		lasts(d.Delay, "lock-delay of "+d.Key, d.CreateIndex)
	}
	for _, k := range readNow[[]*catalog.KeyTTL](m, &catalog.KeyTTLsQuery{}) {
		lasts(k.TTL, "TTL of "+k.Key, k.CreateIndex)
	}
	for _, t := range readNow[[]*catalog.Token](m, &catalog.TokensQuery{}) {
		if !t.ExpirationTime.IsZero() && t.ExpirationTime.Before(wall) {
			lasts(0, "expired token "+t.AccessorID, t.CreateIndex)
		}
	}
	if h := readNow[*catalog.HistoryStatus](m, &catalog.HistoryStatusQuery{}); h.Overdue(wall) {
		pause := time.Duration(h.MaxAge) / 16
		if len(x.w.past.epochs) > 0 { // the leader may have planned its next look by the settings before a restore
			pause = time.Minute
		}
		lasts(pause+busyTime, "old history", h.Horizon.Index)
	}
}

func (x *upkeepChecker) noteInitialWrite(term uint64, cmd catalog.Command) {
	switch cmd := cmd.(type) {
	case *catalog.StartACL:
		x.startedACLs = x.w.reign(term)
	case *catalog.WriteConfigEntry:
		if cmd.Entry.Name == initialEntry.Name {
			x.wroteInitialEntry = x.w.reign(term)
		}
	}
}

func (x *upkeepChecker) duties(leader *Host) {
	w, s, primary := x.w, x.w.checks.spare, x.w.worlds[0]
	must := func(what string, done bool) {
		if !done { // while clients write, a duty may have new work at each look
			x.pending("duties", busyTime+retryTime, "the leader %s has yet to %s", leader.name, what)
		}
	}
	must("start the ACLs", !w.Options.ACLs || x.startedACLs == w.reign(leader.role.term))
	must("write its initial config entry", w != primary || x.wroteInitialEntry == w.reign(leader.role.term))
	must("bind the API gateways", len(readNow[[]*catalog.ConfigEntry](s.machine, &catalog.BindingsQuery{})) == 0)
	if want := leader.started.VirtualRanges.IPv4; want != "" {
		must("set the virtual IP range", slices.Contains(readNow[[]string](s.machine, &catalog.VirtualRangesQuery{}), want))
	}
	must("store autopilot's settings", readNow[*catalog.AutopilotConfig](s.machine, &catalog.AutopilotQuery{}) != nil)
	if w != primary && w.wanStuck() == "" {
		theirs, own := primary.replicated(), w.replicated()
		for _, record := range slices.Concat(without(theirs, own), without(own, theirs)) {
			x.pending("replicas", repairTime, "only one datacenter has %s", record)
		}
	}
}

// members compares the catalog with the leader's gossip, once that is right about a member.
func (x *upkeepChecker) members(leader *Host) {
	servers := readNow[[]*catalog.ServiceNode](x.w.checks.spare.machine,
		&catalog.ServiceNodesQuery{Service: catalog.ConsulServiceName})
	for _, h := range x.w.hosts {
		m, known := leader.node.Member(h.name)
		health := x.w.health(h)
		listed := slices.ContainsFunc(servers, func(s *catalog.ServiceNode) bool { return s.Node == h.name })
		alive, gone := m.State == swim.StateAlive && h.state == hostUp, !m.State.IsLive() && h.state == hostDown
		if passes := health == catalog.HealthPassing; known && (alive && (!passes || listed != h.server) || gone && passes) {
			x.pending("duties", repairTime, "%s is %v, but its serfHealth is %q, and it has the service consul: %v", h.name,
				m.State, health, listed)
		}
	}
}

func (x *upkeepChecker) servers(leader *Host) {
	st, _ := leader.node.RaftStatus()
	dead := leader.deadServers(&st)
	for _, id := range dead {
		if _, in := st.Config.Server(id); in && forbidsRemoval(leader.autopilotSettings(), st.Config, id, dead) == "" {
			x.pending("duties", repairTime, "autopilot has not removed the dead server %s", id)
		}
	}
	for _, h := range x.w.hosts[:x.w.Options.Servers] {
		if m, known := leader.node.Member(h.name); h.state != hostUp || !known || m.State != swim.StateAlive {
			continue
		}
		if applied := h.disk.machine.Index(); applied < st.CommitIndex {
			x.pending("catch-up", repairTime, "%s is behind, and stays at index %d", h.name, applied)
		} else if !st.Config.HasVoter(h.raftID()) {
			x.pending("catch-up", repairTime, "%s has caught up, and is no voter", h.name)
		}
	}
}
