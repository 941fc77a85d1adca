package disks

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/raft"
	"concord/raft/quorum"
)

// ErrDropState ends a server whose old state takes the room of the state that it needs. The driver deletes the old
// state, and starts the server again with its log.
var ErrDropState = errors.New("this server needs the leader's state, and its disk has no room for two states")

// shortage is a snapshot that did not fit. See "A snapshot on a full disk" in ../datadir/DESIGN.md.
type shortage struct {
	term   uint64        // of the leader that sent the snapshot
	until  time.Duration // when the next snapshot is tried
	config raft.Configuration
}

// Round is one attempt to find a quorum of whole states among the other voters.
type Round struct {
	term   uint64
	until  time.Duration // of the shortage when the round began
	quorum int
	whole  []raft.ID
}

// SparesDisk tells whether a follower ignores entries, because it has no room for them and the other voters commit without
// it. Half of its reserve stays for the deletion of its state. A stateless follower cannot compact its log, which
// must leave room for the state.
func SparesDisk(f *Facts) bool {
	full := f.RunningOut || f.Disk != nil && f.Stateless && f.LogMemory > wire.Margin(f.Disk.Total)
	return full && !f.Leads && !f.Leader.NeedsThis &&
		f.Members.areQuorum(func(m Member) bool { return !m.Self && m.keepsUp() && !m.Damaged && !m.Exhausted })
}

// isStranded tells whether a follower has ignored entries for so long that it has reclaimed all that it can. The deletions
// that would free more are among these entries, so only a snapshot can help.
func (r *Repair) isStranded(f *Facts) bool {
	if !SparesDisk(f) || !f.Disk.isExhausted() {
		r.sparesSince = 0
		return false
	}
	r.sparesSince = cmp.Or(r.sparesSince, f.Now)
	return f.Now-r.sparesSince >= SpaceRetry
}

// OnNoRoom takes a chunk that the disk has refused.
func (r *Repair) OnNoRoom(f *Facts, w *raft.ChunkWrite) []Effect {
	effects := logged(Error, "server", "the disk has no room for the state that this server needs: see 'The disks are "+
		"full' in the outage guide")
	if w.Own {
		return effects
	}
	r.shortage = shortage{w.Leader, f.Now + RepairRetry, w.Meta.Config}
	if !r.IsNeeded() && f.Applied >= f.Raft.FirstIndex {
		effects = append(effects, DropApplied{})
	}
	return effects
}

// LacksRoom tells whether snapshots are ignored for now, because the leader repeats a refused snapshot at once.
// Meanwhile the server reports its state as damaged, so that no two servers count on each other's.
func (r *Repair) LacksRoom(now time.Duration, term uint64) bool {
	return r.shortage.term == term && now < r.shortage.until
}

// wantsDrop tells whether the old state is in the way of a state that the leader would send.
func (r *Repair) wantsDrop(f *Facts) bool {
	switch {
	case !r.LacksRoom(f.Now, f.Term) && (!r.IsNeeded() || r.IsStateless() || f.Disk.fitsCopy()):
		return false
	case f.Leader.ID == "" || f.Leads:
		return false
	case r.LogDamage != nil && r.LogDamage() != nil: // a restart would cost the log
		return false
	case r.missing || f.Applied == 0:
		return f.SpareState
	}
	return r.IsNeeded() || f.Raft.FirstIndex > 1 // a complete log would build the same state again
}

// dropHelps tells whether the leader's state fits in place of the old state, with room for the entries that follow. If
// only the reserve has been free lately, another program may take what a deletion frees. The old state then goes only
// if it is itself the cause of the shortage: the leader's state is so much smaller that the margin would be free again.
func (r *Repair) dropHelps(f *Facts, leader *wire.Space) bool {
	d := f.Disk
	if d == nil || r.missing || f.Applied == 0 { // at most a state that was set aside is at stake
		return true
	}
	left := d.Free
	if leader != nil && leader.StateBytes > 0 {
		left += d.State - leader.StateBytes
	}
	if f.Now < r.crowdedUntil {
		return left >= d.Reserve+wire.Margin(d.Total)
	}
	return left >= d.Reserve*3/4
}

// makeRoom begins a Round. The checkups do not serve for that, because a checkup may be older than another server's
// wish to drop its own state, and an empty server makes none.
func (r *Repair) makeRoom(f *Facts) (effects []Effect) {
	if d := f.Disk; d != nil && d.Free < d.Reserve+wire.Margin(d.Total)/8 {
		r.crowdedUntil = f.Now + f.CheckupInterval
	}
	if f.Now < r.dropAt || !r.wantsDrop(f) {
		return nil
	}
	r.dropAt = f.Now + f.CheckupInterval
	config := f.Config
	if r.LacksRoom(f.Now, f.Term) { // this server's own configuration may be long out of date
		config = r.shortage.config
	}
	round := &Round{term: f.Term, until: r.shortage.until, quorum: quorum.Size(config.Voters())}
	for _, id := range config.VoterIDs() {
		if id != f.Raft.ID {
			effects = append(effects, AskVoter{id, round})
		}
	}
	return effects
}

// OnVoterResponse takes a response to AskVoter that has come from that voter. The server gives up its old state once
// the leader and enough other voters for a quorum have reported whole states, if the leader's state then fits.
func (r *Repair) OnVoterResponse(f *Facts, asked AskVoter, resp *wire.Response) []Effect {
	round := asked.Round
	if !hasVerifiedState(resp) || f.Term != round.term || r.shortage.until != round.until || !r.wantsDrop(f) {
		return nil
	}
	if asked.ID == f.Leader.ID && !r.dropHelps(f, resp.Reply.Condition.Space) {
		return nil
	}
	round.whole = append(round.whole, asked.ID)
	if len(round.whole) >= round.quorum && slices.Contains(round.whole, f.Leader.ID) {
		return []Effect{Stop{ErrDropState}}
	}
	return nil
}
