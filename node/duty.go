package node

import (
	"time"

	"concord/catalog"
)

// duty is work that a server does by the clock, without a request. To add one, write its type in a file of its own and
// name it in duties.
type duty interface {
	// deadline is when tick is due.
	deadline() time.Duration
	// tick does the work that is due, and sets the next deadline.
	tick()
	// lead is called when this server becomes the leader, follow when it stops being the leader.
	lead(leadership)
	follow()
}

// leaderDuty is a duty that only a leader has.
type leaderDuty interface {
	deadline() time.Duration
	tick(leadership)
	lead(leadership)
	follow()
}

// leaderOnly makes a leaderDuty one of the duties of every server.
type leaderOnly struct {
	s *server
	leaderDuty
}

func (d leaderOnly) tick() {
	l, leads := d.s.leadership()
	if !leads {
		d.follow() // or it would stay due
		return
	}
	d.leaderDuty.tick(l)
}

// duties are those of every server. The list has all of them, in the order in which they are called.
type duties struct {
	bootstrap   *bootstrap
	reconcile   *reconciler
	autopilot   *pilot
	transfer    *transfer
	coordinates *coordinateWriter
	diskWatch   *diskWatch
	quorum      *quorum
	sessions    *expiry
	delays      *expiry // of locks
	keys        *expiry
	tokens      *expiry
	aclStart    *aclStart
	aclCopy     *aclReplica
	claims      *serverClaims

	configStart  *configStart
	configCopy   *configReplica
	gateways     *gateways
	replyWaiters *replyWaiters
	guests       *guests
	ranges       *rangeKeeper
	contact      *leaderContact
	silence      *silence
	history      *historyKeeper

	list []duty
}

func newDuties(s *server, disk Disk) duties {
	d := duties{
		bootstrap:   newBootstrap(s, disk),
		reconcile:   newReconciler(s),
		autopilot:   newPilot(s),
		transfer:    newTransfer(s),
		coordinates: newCoordinateWriter(s),
		diskWatch:   newDiskWatch(s),
		quorum:      newQuorum(s),
		sessions:    newExpiry(s, "sessions", &catalog.SessionsQuery{}, sessionEnds),
		delays:      newExpiry(s, "lock-delays", &catalog.LockDelaysQuery{}, lockDelayEnds),
		keys:        newExpiry(s, "keys", &catalog.KeyTTLsQuery{}, keyEnds),
		tokens:      newExpiry(s, "tokens", &catalog.TokensQuery{Expiring: true}, tokenEnds),
		aclStart:    newACLStart(s),
		aclCopy:     newACLReplica(s),
		claims:      newServerClaims(s),

		configStart:  newConfigStart(s),
		configCopy:   newConfigReplica(s),
		gateways:     newGateways(s),
		replyWaiters: newReplyWaiters(s),
		guests:       newGuests(s),
		ranges:       newRangeKeeper(s),
		contact:      newLeaderContact(s),
		silence:      newSilence(s),
		history:      newHistoryKeeper(s, &disk.Applied),
	}
	only := func(led leaderDuty) duty { return leaderOnly{s, led} }
	d.list = []duty{d.bootstrap, only(d.reconcile), only(d.autopilot), d.transfer, only(d.coordinates), d.diskWatch,
		d.quorum, only(d.sessions), only(d.delays), only(d.keys), only(d.tokens), only(d.aclStart),
		only(d.aclCopy), only(d.configStart), only(d.configCopy), only(d.gateways),
		d.claims, d.replyWaiters, only(d.guests), only(d.ranges), d.contact, d.silence, only(d.history)}
	return d
}

func (d *duties) deadline() time.Duration {
	next := never
	for _, one := range d.list {
		next = min(next, one.deadline())
	}
	return next
}

func (d *duties) tick(now time.Duration) {
	for _, one := range d.list {
		if one.deadline() <= now {
			one.tick()
		}
	}
}

// primaryFound lets this datacenter ask the primary one at once, which has servers again, and not after a pause.
func (d *duties) primaryFound(now time.Duration) {
	for _, t := range []*timer{&d.aclCopy.timer, &d.configCopy.timer, &d.guests.timer} {
		if t.at != never {
			t.by(now)
		}
	}
}

// timer is the deadline of a duty.
type timer struct{ at time.Duration }

func (t *timer) deadline() time.Duration { return t.at }

// by brings the deadline forward, if it is later.
func (t *timer) by(at time.Duration) { t.at = min(t.at, at) }

// anyRole is part of a duty that does not depend on which server leads.
type anyRole struct{}

func (anyRole) lead(leadership) {}
func (anyRole) follow()         {}
