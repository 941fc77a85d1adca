package local

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

const (
	// serverUpStagger and serverUpPerNode bound how long a full sync waits after a server came up. So the agents of a
	// large cluster do not all sync at once. Beyond scaleThreshold, the time grows as the interval of full syncs does.
	serverUpStagger = 3 * time.Second
	serverUpPerNode = 20 * time.Millisecond
	// scaleThreshold is the largest cluster in which full syncs have their shortest interval.
	scaleThreshold = 128
	// watchWait is how long a watch waits for a change before it begins again. watchSpacing is the least time between two
	// full syncs that changes cause.
	watchWait    = 5 * time.Minute
	watchSpacing = 5 * time.Second
	// refusalSpacing is the time between two log lines about the catalog's refusal of this node.
	refusalSpacing = time.Minute
)

// syncer is the traffic with the servers. Groups that may be out of sync wait in a queue. At most one request for each
// is in flight, so that writes cannot overtake each other. During a full sync there are no other requests, because it
// must not compare with a state that is about to change.
type syncer struct {
	queue    []group
	queued   map[group]bool
	ahead    map[key]struct{} // checks of the node that may have to go before the queue
	busy     map[group]bool
	flights  map[uint64]*flight
	polls    map[uint64]poll
	refusals map[group]int
	await    await
	comeback comeback
	lastID   uint64

	watch      uint64 // the Op that watches this node's services in the catalog, or 0
	watchAfter uint64
	comparedAt time.Duration
	resumed    bool // the first full sync is over
	seesAll    bool // ACLs have hidden no record from the last full sync

	deniedReads int           // full syncs in a row that could not read the catalog with the agent's token
	resendAt    time.Duration // from when such a full sync writes everything again
	agentDenial string        // why the agent's token was denied; empty: it works
	unseen      []key         // checks of the node that failed when no token was left to write them

	// serverChecks are the catalog's checks of a server's consul service, which the agent leaves alone.
	serverChecks []key

	nodeInSync  bool
	nodeRefused bool          // since the last full sync
	nodeDenied  bool          // the same, because of permissions
	refusalTold time.Duration // when the log last said so
	foreign     bool          // the catalog has a node of this name with another ID
	wantFull    bool          // as soon as nothing is in flight
	reading     bool          // a full sync's queries are in flight
	failures    int           // in a row
	pauses      int
	clusterSize int
}

// flight is a request under way, with its contents.
type flight struct {
	read    bool
	group   group
	service *catalog.NodeService
	checks  []catalog.HealthCheck
	removed key // the check it removes
	token   string
	meta    map[string]string // of the node, which every registration writes

	definitions  string // as in Op
	unattributed bool   // as in Op
	withdraws    bool   // it removes a service that the agent keeps
	evicts       bool   // it removes the former owner's record of a check that the agent keeps
}

// removes tells whether a write is a deregistration.
func (f *flight) removes() bool {
	return f.group.kind != groupNode && f.service == nil && len(f.checks) == 0
}

func newSyncer() syncer {
	return syncer{
		queued: map[group]bool{}, busy: map[group]bool{}, ahead: map[key]struct{}{}, flights: map[uint64]*flight{},
		polls: map[uint64]poll{}, refusals: map[group]int{}, wantFull: true, clusterSize: 1,
		refusalTold: -refusalSpacing, await: await{told: map[group][]func(){}, causes: map[group]string{}},
	}
}

func (s *syncer) nextID() uint64 {
	s.lastID++
	return s.lastID
}

// pending tells whether a request that brings the group in sync is queued or under way.
func (s *syncer) pending(g group, flight uint64, timers *schedule) bool {
	full := timerKey{kind: timerFullSync}
	return s.queued[g] || s.busy[g] || flight != 0 || s.wantFull || s.reading || timers.at(full) != tick.Never
}

// Pause holds back all requests for changes until as many Resumes follow. So several registrations become visible
// together. Requests already under way go on.
func (l *State) Pause() { l.sync.pauses++ }

// Resume ends a Pause.
func (l *State) Resume(now time.Duration) {
	l.now = now
	l.sync.pauses = max(0, l.sync.pauses-1)
	l.settle()
}

// SetClusterSize tells the number of nodes: full syncs are rarer in a large cluster.
func (l *State) SetClusterSize(n int) { l.sync.clusterSize = max(1, n) }

// ServerUp tells that a server or a leader became available. A full sync follows soon.
func (l *State) ServerUp(now time.Duration) {
	l.now = now
	at := l.soon(l.sync.scale())
	if l.hurries() || l.sync.comeback.refuted && l.hasUrgentChanges() { // gossip may show a server long after a refutation
		at = now
	}
	l.sync.failures, l.sync.resendAt = 0, 0
	l.syncBy(at)
	l.settle()
}

// syncBy brings the next full sync forward, also if it waits after a failure.
func (l *State) syncBy(at time.Duration) {
	l.fullSyncAt(at)
	retry := timerKey{kind: timerRetry}
	if due := l.timers.at(retry); due != tick.Never && at < due {
		l.timers.set(retry, at)
	}
}

// soon is a random time for an action that all agents take after one event.
func (l *State) soon(scale time.Duration) time.Duration {
	return l.now + l.rng.Duration(0, scale*min(serverUpStagger, time.Duration(l.sync.clusterSize)*serverUpPerNode))
}

// fullSyncAt brings the next full sync forward.
func (l *State) fullSyncAt(at time.Duration) {
	full := timerKey{kind: timerFullSync}
	if !l.sync.wantFull && !l.sync.reading && at < l.timers.at(full) {
		l.timers.set(full, at)
	}
}

// scale is 1 for up to 128 nodes and one more for each doubling after that.
func (s *syncer) scale() time.Duration {
	if s.clusterSize <= scaleThreshold {
		return 1
	}
	return time.Duration(1 + bits.Len(uint(s.clusterSize-1)/scaleThreshold))
}

// enqueue notes that a group has changed.
func (l *State) enqueue(g group) {
	l.sync.await.note(g)
	l.requeue(g)
}

// requeue looks at a group again, which has no new change.
func (l *State) requeue(g group) {
	if g.kind == groupCheck {
		l.sync.ahead[g.id] = struct{}{}
	}
	if !l.sync.queued[g] {
		l.sync.queued[g] = true
		l.sync.queue = append(l.sync.queue, g)
	}
}

// dispatch sends the requests that may leave now.
func (l *State) dispatch() {
	s := &l.sync
	if s.pauses > 0 || s.reading || l.timers.at(timerKey{kind: timerRetry}) != tick.Never {
		return
	}
	if s.wantFull {
		if len(s.flights) == 0 {
			s.wantFull, s.reading = false, true
			l.timers.clear(timerKey{kind: timerFullSync})
			l.send(&flight{read: true, token: l.tokens.Agent}, nil,
				&catalog.NodeServicesQuery{Node: l.cfg.Node}, &catalog.NodeChecksQuery{Node: l.cfg.Node})
		}
		return
	}
	if !s.nodeInSync && !s.nodeDenied {
		if l.claim(); s.foreign {
			l.reportSynced()
		}
		return
	}
	if l.reportNodeHealth() {
		return
	}
	for len(s.queue) > 0 && len(s.flights) < l.cfg.MaxInFlight {
		g := s.queue[0]
		s.queue = s.queue[1:]
		if l.syncGroup(g); s.wantFull {
			l.dispatch()
			return
		}
	}
	l.reportSynced()
}

// syncGroup sends the next request of a group that was taken from the queue.
func (l *State) syncGroup(g group) {
	s := &l.sync
	delete(s.queued, g)
	if s.busy[g] {
		return // comes back when its request ends
	}
	l.timers.clear(timerKey{timerGroup, g})
	if cmd, f := l.change(g); cmd != nil {
		s.busy[g] = true
		l.send(f, cmd)
	} else {
		s.await.over(g)
	}
}

// claim registers the node. Until the catalog accepts that, this agent must change nothing under its name, which may be
// that of another node.
func (l *State) claim() {
	s, f := &l.sync, &flight{group: group{kind: groupNode}, token: l.tokens.Agent}
	if !s.nodeRefused && !s.busy[f.group] && len(s.flights) < l.cfg.MaxInFlight {
		s.busy[f.group] = true
		l.send(f, l.registration(f))
	}
}

func (l *State) send(f *flight, cmd catalog.Command, queries ...catalog.Query) {
	id := l.sync.nextID()
	l.sync.flights[id] = f
	for i := range f.checks {
		l.checks[keyOf(f.checks[i].CheckID)].flight = id
	}
	if f.removed != "" {
		l.checks[f.removed].flight = id
	}
	l.out.Requests = append(l.out.Requests, Op{ID: id, Token: f.token, Command: cmd, Queries: queries,
		For: l.sync.await.causes[f.group], Unattributed: f.unattributed, Definitions: f.definitions})
}

// Replied ends the Op with this ID.
func (l *State) Replied(now time.Duration, id uint64, reply Reply) {
	l.now = now
	if p, ok := l.sync.polls[id]; ok {
		delete(l.sync.polls, id)
		l.polled(p, reply)
		l.settle()
		return
	}
	if id == l.sync.comeback.report {
		l.reported(reply)
		l.settle()
		return
	}
	if id == l.sync.watch {
		l.watched(reply)
		l.settle()
		return
	}
	f, ok := l.sync.flights[id]
	if !ok {
		return
	}
	delete(l.sync.flights, id)
	l.landed(f.removed, id)
	for i := range f.checks {
		l.landed(keyOf(f.checks[i].CheckID), id)
	}
	if f.read {
		l.sync.reading = false
		l.compared(reply)
	} else {
		delete(l.sync.busy, f.group)
		l.requeue(f.group)
		l.changed(f, reply)
	}
	l.settle()
}

// landed notes that a request of a check has ended.
func (l *State) landed(check key, id uint64) {
	if c := l.checks[check]; c != nil && c.flight == id {
		c.flight = 0
		l.requeue(c.group()) // which may not be the one that it was sent for
	}
}

// changed takes the result of a change.
func (l *State) changed(f *flight, reply Reply) {
	switch {
	case reply.Err != nil:
		l.failed(reply.Err)
		return
	case reply.Result.Denied && l.abandonsClaim(f):
		l.log(LevelWarn, "Forgetting a registration that the servers have never confirmed, because its token may not "+
			"deregister it: the catalog keeps any record with this ID", "id", cmp.Or(f.removed, f.group.id))
	case reply.Result.Denied:
		l.denied(f, reply.Result.Err)
		return
	case isMissing(reply.Result.Err) && !f.removes():
		l.serviceMissing(f, reply.Result.Err)
		return
	case reply.Result.Err != "" && !isMissing(reply.Result.Err):
		l.refused(f, reply.Result.Err)
		return
	}
	l.sync.failures = 0
	delete(l.sync.refusals, f.group)
	switch {
	case f.removed != "":
		l.log(LevelInfo, "Deregistered check", "check", f.removed)
		if c := l.checks[f.removed]; c != nil && c.deleted && c.group() == f.group {
			l.purgeCheck(c)
		} else if c != nil {
			l.endMove(c)
			c.evicted = f.evicts
		}
	case !f.removes():
		l.registered(f)
	case f.withdraws:
		l.log(LevelWarn, "Withdrew a failing service from the catalog, because no token may mark it critical",
			"service", f.group.id)
		l.serviceRemoved(f.group.id)
	default:
		l.log(LevelInfo, "Deregistered service", "service", f.group.id)
		l.serviceRemoved(f.group.id)
	}
}

// isMissing tells whether the catalog has refused a command because it lacks the service or check. A result has only
// the text, which is Consul's.
func isMissing(refusal string) bool {
	return strings.HasPrefix(refusal, "Unknown service ID") || strings.HasPrefix(refusal, "Unknown check ID")
}

func (l *State) registered(f *flight) {
	if f.group.kind == groupNode {
		l.sync.nodeInSync, l.sync.agentDenial = true, ""
		l.sync.wantFull = l.sync.wantFull || l.sync.foreign // remove the other node's records
		l.log(LevelInfo, "Synced node info")
	}
	if !maps.Equal(f.meta, l.cfg.Meta) { // a reload has changed it meanwhile
		l.sync.nodeInSync = false
	}
	if f.service != nil {
		s := l.services[f.group.id]
		s.inSync, s.absent = !s.deleted && sameService(s.public(), f.service), false
		if s.inSync {
			s.published, s.caller = true, ""
			l.endRetagging(s)
		}
		own, _ := l.serviceToken(s)
		s.accepted(f.token, own)
		l.endClaim(groupService, f.group.id)
		l.log(LevelInfo, "Synced service", "service", f.group.id)
	}
	for i := range f.checks {
		sent := &f.checks[i]
		l.endClaim(groupCheck, keyOf(sent.CheckID))
		if c := l.check(keyOf(sent.CheckID)); c != nil {
			own, _ := l.checkToken(c)
			c.accepted(f.token, own)
			l.checkIsAt(c, sent)
			l.log(LevelDebug, "Synced check", "check", sent.CheckID)
		}
	}
}

// serviceMissing takes the refusal of checks whose service the catalog lacks. That is expected if the service could not
// be registered.
func (l *State) serviceMissing(f *flight, why string) {
	expected := !l.services[f.group.id].inSync
	if l.serviceRemoved(f.group.id); !expected {
		l.refused(f, why)
	}
}

// serviceRemoved notes that the catalog has neither the service nor any of its checks. A check that moved to this
// service may still be there under another one, and has to be removed by itself.
func (l *State) serviceRemoved(id key) {
	s := l.services[id]
	l.strand(s, false)
	for _, checkID := range slices.Clone(l.members[id]) {
		switch c := l.checks[checkID]; {
		case !c.deleted:
			c.stored = ""
			l.touch(c)
		case c.flight == 0 && !c.moved:
			l.purgeCheck(c)
		}
	}
	if s.deleted {
		delete(l.services, id)
		l.endClaim(groupService, id)
		return
	}
	s.inSync, s.absent, s.removal = false, true, attempts{}
}

// refused tries again later with the whole group. Most refusals come because the catalog lost something that the record
// needs.
func (l *State) refused(f *flight, why string) {
	l.sync.nodeInSync = false
	l.sync.refusals[f.group]++
	again := l.now + l.backoff(l.sync.refusals[f.group])
	if f.group.kind == groupNode {
		l.nodeRefused(why, again)
		return
	}
	l.log(LevelWarn, "Sync was refused", fmt.Sprint(f.group.kind), f.group.id, "error", why)
	if s := l.service(f.group.id); s != nil && f.group.kind == groupService {
		s.inSync = false
		l.doubtNodeHealth()
	}
	if f.group.kind == groupCheck {
		l.reviewNodeCheck(f.group)
	}
	l.unqueue(f.group)
	l.timers.set(timerKey{timerGroup, f.group}, again)
}

// nodeRefused leaves the catalog alone until the next full sync. Most often another agent has the name.
func (l *State) nodeRefused(why string, again time.Duration) {
	l.sync.nodeRefused = true
	l.fullSyncAt(again)
	if l.now-l.sync.refusalTold >= refusalSpacing {
		l.sync.refusalTold = l.now
		l.log(LevelError, "failed to sync remote state, so no service or check of this agent is in the catalog",
			"node", l.cfg.Node, "id", l.cfg.NodeID, "address", l.cfg.Address, "error", why)
	}
}

func (l *State) unqueue(g group) {
	l.sync.await.over(g)
	delete(l.sync.queued, g)
	l.sync.queue = slices.DeleteFunc(l.sync.queue, func(other group) bool { return other == g })
}

// failed waits and then begins with a full sync, because the effect of the request is not known.
func (l *State) failed(err error) {
	l.sync.await.giveUp()
	l.sync.failures++
	l.sync.wantFull, l.sync.resendAt = true, 0
	wait := l.backoff(l.sync.failures)
	if l.hurries() {
		// These attempts do not count, or the first wait after the hurry would be the longest.
		l.sync.failures, wait = 0, min(wait, l.cfg.RetryInterval)
	}
	level := LevelError
	if strings.Contains(err.Error(), wire.StillLoading) {
		level = LevelInfo
	}
	l.log(level, "failed to sync remote state, will retry", "error", err, "wait", wait.Round(time.Millisecond))
	l.timers.set(timerKey{kind: timerRetry}, l.now+wait)
}

// backoff doubles with each failure in a row. It has a jitter of a half, and more in a large cluster, whose agents all
// fail at the same time.
func (l *State) backoff(failures int) time.Duration {
	wait := l.cfg.RetryIntervalMax
	if shift := failures - 1; shift < 16 {
		wait = min(wait, l.cfg.RetryInterval<<shift)
	}
	return wait/2 + l.rng.Duration(0, wait/2*l.sync.scale()+1)
}

// String returns the word that logs have for the kind.
func (k groupKind) String() string { return [...]string{"", "node", "service", "check"}[k] }
