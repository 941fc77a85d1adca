package node

import (
	"concord/agent/node/forward"
	"concord/agent/wire"
)

// This file lists what a server does with a write, from server.serve to the response.
//
// An ordinary PUT of a key waits in only three stages: queued, batched and proposed. Most checks do nothing for it. The
// other stages are for overload, for full disks, and for commands such as a revert or a restore.
//
// Its ACL permission is decided when the entry is applied, on each server, by the tokens and policies at that index
// (catalog.Guarded). So are its conditions, such as cas and a lock's session. A denied write is thus in the log, and
// changes nothing. That holds for every command of a client but a restore. The leader decides before the log:
//
//   - whether an agent may write for a node, by its certificate (notItsOwn);
//   - acl:write for the steps of a restore (mayRestore), whose entries name no client;
//   - the permission for a procedure, such as the removal of a server (procedure.go). What the leader then proposes
//     names no client either.
//
// Otherwise the check permitted is only an early denial, for commands that would be costly in the log, such as those of
// 4 KiB or more. Trial runs can deny early too. Their approval decides nothing.
//
// Before the first check, the forwarder has found the leader, and has made sure that the write is new (write_once.go).
// Then server.serve has called notItsOwn, and has checked that the write belongs in this datacenter, and that its token
// is not an initial management token which the leader has yet to create.
//
// The write then passes the checks of onArrival, takes room in a batch, and passes those of onProposal:
//
//	onArrival --> queued --> (backlogged) --> batched --> onProposal --> proposed --> response
//
// A check returns a decision, and settle carries it out. Only places.move changes the stage of a write. Raft itself
// refuses a batch while too much is uncommitted (raft.ErrTooMuchUncommitted), and its writes get wire.Busy. A change of
// membership passes no stage: it waits in proposals.changes until it is applied.
//
// Node.Drain ends each turn of the event loop. A write is relayed if its client has asked another agent. It is late if
// it has missed the time by which that agent wanted it begun (forward.Forwarder.IsLate).
//
// A write can wait in nine stages. In batched it can wait for three things, and usually waits for none:
//
//	stage              waits for                             for how long
//	querying           its client's permissions; at the end  one read, which a server that is behind relays; up
//	                   of a restore, the start of the ACLs   to three for the ACLs
//	awaitingRehearsal  the reverts and undos before it, and  until each has its outcome; clients take turns, and
//	                   a new leader's earlier entries        beyond MaxRequests waiting ones it gets wire.Busy
//	rehearsing         its trial run, as a revert or undo    one read
//	queued             the next Drain                        one turn of the event loop
//	backlogged         room among the unapplied entries      until its turn in the fair queue, or until it is shed
//	                                                         from a full backlog (Bounds.QueuedBytes)
//	batched            the commit of a busy leader's last    twice the time that the leader's disk took for that batch
//	                   batch (write_pace.go)
//	                   a new leader's earlier entries        until they are applied
//	                   the trial run of the batch            one read; a damaged leader first applies its whole log
//	                   (write_preflight.go)
//	weighing           its trial run, on nearly full disks   one read; it then returns to batched
//	awaitingSpace      the servers to reclaim disk space     disks.SpacePatience (4 s) in all, for each leader; it
//	                                                         returns to queued once it fits
//	proposed           the commit, and the applier           as long as this server leads
//
// So full disks delay a write in weighing, and then in awaitingSpace. If it still does not fit, it is refused with
// wire.ReasonDisksFull. A revert or an undo is refused instead of waiting for space, and so is a write that adds data
// once the leader has declared the disks full. Nor does a write wait that its client may not make, or that finds
// Bounds.QueuedBytes waiting already.
//
// No stage has a timer for the write's own deadline. A write that is past it when its turn comes in awaitingRehearsal or
// backlogged gets wire.Busy. One whose client has left stays in its stage, until beginRehearsal or stillWanted drops it.
//
// When this server loses its leadership:
//
//   - A write that is proposed may still be committed, so its outcome is unknown. If it has an ID, its first agent sends
//     it again.
//   - One that is queued, backlogged, batched or awaitingSpace meets onProposal in the next Drain. There stillNew or
//     Raft returns it to the forwarder, which sends it to the next leader.
//   - One that is querying, weighing, awaitingRehearsal or rehearsing first gets the result of its read. Unless that
//     refuses it, it goes to the next leader too.
//   - A command that the leader itself decided on fails instead of going to the next leader, which may know better.

// stage says where a write is. The stages are in the order in which a write first reaches them.
type stage uint8

const (
	outside  stage = iota // the forwarder has the write, or it has its response
	checking              // a running function has the write, and settles it before it returns
	querying
	awaitingRehearsal
	rehearsing
	queued
	backlogged
	batched
	weighing
	awaitingSpace
	proposed
	stages
)

// check decides whether a write goes on. It may complete the write's command, but it neither responds nor moves the
// write.
type check func(*proposals, *write) decision

// onArrival are the checks before a write takes room.
var onArrival = []check{
	(*proposals).mayRestore,     // a step of a restore needs acl:write
	(*proposals).ownSnapshot,    // no snapshot of another cluster replaces data unasked
	(*proposals).knownFormat,    // this release knows the command
	(*proposals).spareReplicas,  // the deletion of an auth method keeps replicated tokens
	(*proposals).hasHistory,     // the history is on, if the command needs it
	(*proposals).valid,          // the command of another agent keeps the limits of the API
	(*proposals).permitted,      // the client may give the command, if the log's denial is costly
	(*proposals).rehearseRevert, // a revert can be undone, or is forced
	(*proposals).rehearseUndo,   // an undo succeeds, and is no dry run
	(*proposals).prepareACLs,    // the end of a restore gets the command that starts the ACLs
}

// onProposal are the checks just before Raft gets a write. They run again whenever the write returns to a batch.
var onProposal = []check{
	(*proposals).stillWanted,   // its client still waits
	(*proposals).notLate,       // a relayed write has not waited for too long
	(*proposals).stillNew,      // no other leader can have applied it meanwhile
	(*proposals).finalCommand,  // a revert gets a condition if it may have grown since its rehearsal
	(*proposals).formatAllowed, // all servers can apply the command, and it ends no rollback
	(*proposals).fitsDisks,     // the disks of a quorum have room for it
}

// add takes in the call of a command.
func (p *proposals) add(c *call) {
	w := writeOf(c)
	w.nextCheck = 0
	p.resume(w, pass())
}

// resume runs the remaining checks of onArrival, if the last decision lets the write pass.
func (p *proposals) resume(w *write, d decision) {
	p.places.move(w, checking)
	for d.passes() && int(w.nextCheck) < len(onArrival) {
		w.nextCheck++
		d = onArrival[w.nextCheck-1](p, w)
	}
	if d.passes() {
		d = waitIn(queued)
	}
	p.settle(w, d)
}

// lastChecks runs the checks of onProposal, and returns the first decision that is no pass.
func (p *proposals) lastChecks(w *write) decision {
	for _, check := range onProposal {
		if d := check(p, w); !d.passes() {
			return d
		}
	}
	return pass()
}

// decision is what happens to a write next.
type decision struct {
	to stage
	// At most one of the other fields is set.
	response *wire.Response
	handBack func(*forward.Forwarder, *call)
	read     func(then func(decision))
}

func pass() decision            { return decision{to: checking} }
func (d decision) passes() bool { return d.to == checking }

func waitIn(s stage) decision { return decision{to: s} }

// await lets a write wait in a stage for a read, which ends with the next decision.
func await(s stage, read func(then func(decision))) decision { return decision{to: s, read: read} }

func respond(resp *wire.Response) decision { return decision{to: outside, response: resp} }

// retry returns a write to the forwarder, which routes it again after a pause.
func retry() decision { return decision{to: outside, handBack: (*forward.Forwarder).Retry} }

// reroute is retry without the pause.
func reroute() decision { return decision{to: outside, handBack: (*forward.Forwarder).Route} }

// refuseAsLate leaves the response to the forwarder, which may keep the write's command for its next attempt.
func refuseAsLate() decision { return decision{to: outside, handBack: (*forward.Forwarder).RefuseLate} }

// settle carries out a decision that is no pass. It moves the write first, because a response can cause further writes
// at once, and the forwarder may return the same one.
func (p *proposals) settle(w *write, d decision) {
	p.places.move(w, d.to)
	switch {
	case d.response != nil:
		p.s.n.calls.Respond(w.call, d.response)
	case d.handBack != nil:
		d.handBack(p.s.n.calls, w.call)
	case d.read != nil:
		d.read(func(next decision) { p.resume(w, next) })
	}
}
