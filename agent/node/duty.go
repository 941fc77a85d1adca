package node

import (
	"time"

	"concord/agent/node/duty"
)

// serverDuty is work that a server does by the clock, without a request. Package duty has the work of a leader.
type serverDuty interface {
	// deadline is when tick is due.
	deadline() time.Duration
	// tick does the work that is due, and sets the next deadline.
	tick()
	// lead is called when this server becomes the leader, follow when it stops being the leader.
	lead(leadership)
	follow()
}

// leaderOnly makes a duty of the leader one of the duties of every server.
type leaderOnly struct {
	s *server
	duty.Duty
}

func (d leaderOnly) deadline() time.Duration { return d.Deadline() }
func (d leaderOnly) lead(l leadership)       { d.Lead(l.forDuty()) }
func (d leaderOnly) follow()                 { d.Follow() }

func (d leaderOnly) tick() {
	l, leads := d.s.leadership()
	if !leads {
		d.Follow() // or it would stay due
		return
	}
	d.Tick(l.forDuty())
}

// duties are those of every server. The list has all of them, in the order in which they are called.
type duties struct {
	bootstrap    *bootstrap
	listener     *callListener
	rollCall     *rollCall
	autopilot    *pilot
	replacement  *replacement
	transfer     *transfer
	diskWatch    *diskWatch
	quorum       *quorum
	claims       *serverClaims
	replyWaiters *replyWaiters
	contact      *leaderContact
	silence      *silence
	checkups     *checkups
	levels       *levels
	unconfirmed  *unconfirmedLog
	led          *duty.Set // the leader's duties, except autopilot

	list []serverDuty
}

func newDuties(s *server, disk Disk) duties {
	led := duty.NewSet(s.n.cfg.duties(), newDutyHost(s), disk.Applied.History)
	d := duties{bootstrap: newBootstrap(s, disk), autopilot: newPilot(s), transfer: newTransfer(s),
		diskWatch: newDiskWatch(s), quorum: newQuorum(s), claims: newServerClaims(s), replyWaiters: newReplyWaiters(s),
		contact: newLeaderContact(s), silence: newSilence(s), levels: newLevels(s, &disk.Applied), led: led,
		replacement: newReplacement(s, &disk), checkups: newCheckups(s)}
	d.unconfirmed = &unconfirmedLog{timer: timer{never}, s: s}
	d.listener, d.rollCall = newCallListener(s, !d.bootstrap.done), newRollCall(s)
	only := func(d duty.Duty) serverDuty { return leaderOnly{s, d} }
	d.list = []serverDuty{d.listener, d.bootstrap, d.rollCall,
		only(led.Reconciler), only(d.autopilot), d.transfer, only(led.Coordinates),
		d.diskWatch, d.quorum, only(led.Sessions), only(led.LockDelays), only(led.Keys), only(led.Tokens),
		only(led.InitialACLs), only(led.ACLReplica), only(led.InitialEntries), only(led.EntryReplica), only(led.Gateways),
		d.claims, d.replyWaiters, only(led.TokenCache), only(led.VirtualIPs), d.contact, d.silence, only(led.History),
		d.levels, d.replacement, newAgeWatch(s), d.checkups, d.unconfirmed}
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

// timer is the deadline of a duty.
type timer struct{ at time.Duration }

func (t *timer) deadline() time.Duration { return t.at }

// by brings the deadline forward, if it is later.
func (t *timer) by(at time.Duration) { t.at = min(t.at, at) }

// anyRole is part of a duty that does not depend on which server leads.
type anyRole struct{}

func (anyRole) lead(leadership) {}
func (anyRole) follow()         {}
