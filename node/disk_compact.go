package node

import (
	"maps"
	"slices"
	"time"

	"concord/node/machine"
	"concord/raft"
	"concord/raft/progress"
	"concord/replica/logwriter"
)

// compaction makes the state durable now and then, and drops the part of the log that the state contains.
type compaction struct {
	s        *server
	since    int // bytes applied since the last flush began
	entries  int // the same in entries
	last     time.Duration
	flushing bool
	meta     *raft.SnapshotMeta // of a compaction that waits for the term of its last entry
	sizes    logSizes
	durable  machine.Applied // as of the last flush
	open     map[raft.ID]openSnapshot
	// The next flush, and the one under way, leave no trailing entries.
	nextDropsAll, dropsAll bool
}

// openSnapshot is one that the state keeps for a follower. It holds deleted data on this disk, until the second flush
// that finds it idle.
type openSnapshot struct {
	readAt time.Duration
	idle   bool
}

const (
	defaultTrailingLogs = 10240
	// trailingBytes is about the most that the trailing entries take, unless an operator has asked for more of them. So
	// many of the largest values would take 5 GiB.
	trailingBytes = 256 << 20
)

// logSizes knows how many bytes the log has between recent flushes. Entries from before the start count as empty.
type logSizes struct {
	total   int64 // of the entries before the last flush that began
	flushes []flushPoint
	excess  uint64 // at least trailingBytes follow this index
}

type flushPoint struct {
	index uint64
	total int64
}

// flushed notes a flush up to an index, in a log that begins with first.
func (l *logSizes) flushed(index, first uint64) {
	l.flushes = append(l.flushes, flushPoint{index, l.total})
	for len(l.flushes) > 0 && (l.flushes[0].index < first || l.total-l.flushes[0].total >= trailingBytes) {
		if oldest := l.flushes[0].index; oldest >= first {
			l.excess = oldest
		}
		l.flushes = l.flushes[1:]
	}
}

// trailing is how many entries to keep of those up to an index.
func (c *compaction) trailing(index uint64) uint64 {
	keep := c.s.n.cfg.TrailingLogs
	if keep > defaultTrailingLogs {
		return keep
	}
	return min(keep, index-c.sizes.excess)
}

// maybeFlush makes the state durable after enough changes. Then the log can be compacted, and a restart has little to
// replay.
func (c *compaction) maybeFlush() {
	n := c.s.n
	many := n.cfg.FlushEntries > 0 && c.entries >= n.cfg.FlushEntries && n.now-c.last >= n.cfg.FlushInterval
	if c.flushing || !many && c.since < n.cfg.FlushBytes && !n.cfg.FaultPoints.Fire("node/early-flush") {
		return
	}
	c.flush()
}

// flush makes the state durable now, unless that is under way.
func (c *compaction) flush() {
	n := c.s.n
	if c.flushing {
		return
	}
	c.dropsAll, c.nextDropsAll = c.nextDropsAll, false
	c.sizes.total += int64(c.since)
	c.flushing, c.since, c.entries, c.last = true, 0, 0, n.now
	for _, id := range c.unwanted() {
		if o := c.open[id]; o.idle {
			delete(c.open, id)
		} else {
			c.open[id] = openSnapshot{o.readAt, true}
		}
	}
	n.env.Apply(ApplyTask{Flush: true, Sending: c.sending()})
}

// dropAll drops all entries that are applied by now, also those that a follower still needs.
func (c *compaction) dropAll() {
	c.nextDropsAll = true
	c.flush()
}

// shrink keeps the log of a server that is short of space at about so many bytes.
func (c *compaction) shrink(bytes int) {
	if c.s.repair.isStateless() {
		return
	}
	if !c.flushing && (c.since >= bytes || len(c.unwanted()) > 0) {
		c.flush()
	} else if c.meta == nil && len(c.s.log.Pending) == 0 { // a follower may have caught up, or a flush wait for this space
		c.trim(&c.durable, c.s.raft.Status(), 0)
	}
}

// unwanted are the servers that have their open snapshots by now, or have stopped to take them.
func (c *compaction) unwanted() []raft.ID {
	sending := c.sending()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.open)), func(id raft.ID) bool { return slices.Contains(sending, id) })
}

func needsSnapshot(f raft.FollowerStatus) bool { return f.State == progress.Snapshot || f.Stateless }

// awaited are the followers for which entries and snapshots are kept. One with a full disk responds but takes nothing,
// and must not fill this disk too.
func (c *compaction) awaited(followers []raft.FollowerStatus) []raft.FollowerStatus {
	if !c.s.space.isShort() {
		return followers
	}
	return slices.DeleteFunc(followers, c.takesNothing)
}

// takesNothing has less patience the fuller this disk is, because a follower may only be restarting, or have a thin link.
func (c *compaction) takesNothing(f raft.FollowerStatus) bool {
	s, p, disk := c.s, c.s.checkups.of(f.ID), c.s.space.own
	var idle time.Duration
	if needsSnapshot(f) {
		idle = s.n.now - c.open[f.ID].readAt
	} else if p.owes != 0 && p.match == f.Match {
		idle = s.n.now - p.owes
	}
	switch {
	case max(p.condition.DiskWait, p.condition.ApplyWait) >= spaceRetry:
		return true
	case disk.Free < disk.Reserve:
		return idle > s.maxSilence() || !s.answers(f)
	}
	return idle >= spaceRetry && (s.space.refusing || disk.Room() < 0)
}

// sending are the followers that are receiving a snapshot. On a thin link, many flushes may pass between two chunks.
func (c *compaction) sending() (ids []raft.ID) {
	if !c.s.leads() {
		return nil
	}
	for _, f := range c.awaited(c.s.raft.Status().Followers) {
		if needsSnapshot(f) && c.s.n.now-f.LastContact <= logwriter.CatchUpContact {
			ids = append(ids, f.ID)
		}
	}
	return ids
}

// flushed compacts the log up to the durable state, but keeps some trailing entries.
func (c *compaction) flushed(a machine.Applied) {
	s := c.s
	c.flushing, c.durable = false, a
	st := s.raft.Status()
	c.sizes.flushed(a.Index, st.FirstIndex)
	switch {
	case c.dropsAll && a.Index >= st.FirstIndex:
		c.drop(a.Meta())
	case s.space.isShort():
		c.trim(&a, st, 0)
	default:
		c.trim(&a, st, c.trailing(a.Index))
	}
	if c.nextDropsAll {
		c.flush()
	}
}

// trim compacts the log up to a durable state, but keeps so many of its entries, and those that followers need.
func (c *compaction) trim(a *machine.Applied, st raft.Status, keep uint64) {
	s := c.s
	if a.Index < st.FirstIndex+keep {
		return
	}
	st.Followers = c.awaited(st.Followers)
	index := c.neededFrom(st, a.Index-keep)
	if index < st.FirstIndex {
		return
	}
	if a.ConfigIndex > index {
		return // the configuration at that index is not known; the next flush will do it
	}
	meta := raft.SnapshotMeta{Index: index, Config: a.Config, ConfigIndex: a.ConfigIndex}
	if term, ok := s.raft.Term(index); ok {
		meta.Term = term
		c.drop(meta)
		return
	}
	// The cache no longer has the entry: read its term from the disk.
	c.meta = &meta
	s.n.env.Fetch(FetchTask{Log: &raft.LogRead{For: s.n.cfg.Raft.ID, Lo: index, Hi: index, MaxBytes: 1}})
}

// maxTrailing times TrailingLogs is the most that is kept for followers that are catching up.
const maxTrailing = 64

// neededFrom returns up to where the log may be dropped, at most limit.
func (c *compaction) neededFrom(st raft.Status, limit uint64) uint64 {
	s := c.s
	index := min(limit, logwriter.Droppable(s.n.now, &st))
	if kept := maxTrailing * s.n.cfg.TrailingLogs; index+kept < limit {
		s.n.log(Warn, "raft", "a follower catches up more slowly than the log grows; compacting the log anyway, "+
			"so it will need a snapshot", "behind", limit-index)
		return limit
	}
	return index
}

// fetched goes on once the term of the last entry was read.
func (c *compaction) fetched(d *FetchDone) {
	meta := c.meta
	c.meta = nil
	if meta != nil && d.Err == nil && len(d.Entries) == 1 && d.Entries[0].Index == meta.Index {
		meta.Term = d.Entries[0].Term
		c.drop(*meta)
	}
}

func (c *compaction) drop(meta raft.SnapshotMeta) {
	s := c.s
	s.persist(PersistTask{Compact: &meta}, func() { s.raft.Compacted(s.n.now, meta.Index+1) })
}
