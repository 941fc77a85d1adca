package disks

import (
	"maps"
	"slices"
	"time"

	"concord/catalog"
	"concord/raft"
	"concord/raft/progress"
	"concord/replica/logwriter"
)

// Compaction makes the state durable now and then, and drops the part of the log that the state contains.
type Compaction struct {
	// bytes and entries were committed since the last flush began, which was at flushedAt.
	bytes, entries int
	flushedAt      time.Duration
	flushing       bool
	// dropsAll tells that the flush under way leaves no trailing entries, and nextDropsAll that the next one does.
	dropsAll, nextDropsAll bool

	durable    raft.SnapshotMeta  // the state as of the last flush
	awaitsTerm *raft.SnapshotMeta // a compaction that waits for the term of its last entry
	sizes      logSizes
	open       map[raft.ID]openSnapshot
}

// openSnapshot is a snapshot that the state keeps for a follower. It holds deleted data on this disk, until the second
// flush that finds it idle.
type openSnapshot struct {
	readAt time.Duration
	idle   bool
	freed  int64 // by the deletions since it was opened
}

// FlushPolicy says when a flush is due: after Bytes, or after Entries if the last flush began Interval ago.
type FlushPolicy struct {
	Bytes, Entries int
	Interval       time.Duration
}

const (
	// DefaultTrailingLogs is the default of Settings.TrailingLogs.
	DefaultTrailingLogs = 10240
	// trailingBytes is about the most that the trailing entries take, unless an operator has asked for more entries than
	// the default. The default number of the largest values would take 5 GiB.
	trailingBytes = 256 << 20
	// maxTrailing times TrailingLogs is the most that is kept for followers that are catching up.
	maxTrailing = 64
	// entryOverhead is about what an entry takes in the log besides its data.
	entryOverhead = 64
)

// NewCompaction takes the state that the server has found on its disk.
func NewCompaction(durable raft.SnapshotMeta) Compaction {
	return Compaction{durable: durable, open: map[raft.ID]openSnapshot{}}
}

// OnCommitted takes the entries that the state is about to apply.
func (c *Compaction) OnCommitted(entries []raft.Entry) {
	for i := range entries {
		c.bytes += len(entries[i].Data) + entryOverhead
	}
	c.entries += len(entries)
}

// OnInstalled takes a snapshot that has replaced the state.
func (c *Compaction) OnInstalled(durable raft.SnapshotMeta) { c.bytes, c.durable = 0, durable }

// OnChunkRead notes that a follower's snapshot is open, and in use. The first chunk has opened a new snapshot.
func (c *Compaction) OnChunkRead(now time.Duration, follower raft.ID, first bool) {
	o := openSnapshot{readAt: now}
	if !first {
		o.freed = c.open[follower].freed
	}
	c.open[follower] = o
}

// OnFreed takes catalog.Weight.Freed of a command that was applied. The open snapshots keep that much on the disk.
func (c *Compaction) OnFreed(bytes uint64) {
	if bytes >= catalog.ManyFreed {
		bytes = 1 << 40
	}
	for id, o := range c.open {
		o.freed += int64(bytes)
		c.open[id] = o
	}
}

// IsFlushing tells whether a Flush is under way.
func (c *Compaction) IsFlushing() bool { return c.flushing }

// IsDue tells whether the state has had enough changes for a flush. After a flush the log can be compacted, and a
// restart has little to replay.
func (c *Compaction) IsDue(now time.Duration, p FlushPolicy) bool {
	return c.bytes >= p.Bytes || p.Entries > 0 && c.entries >= p.Entries && now-c.flushedAt >= p.Interval
}

// Flush makes the state durable now, unless a flush is under way.
func (c *Compaction) Flush(f *Facts) []Effect {
	if c.flushing {
		return nil
	}
	c.dropsAll, c.nextDropsAll = c.nextDropsAll, false
	c.sizes.total += int64(c.bytes)
	c.flushing, c.bytes, c.entries, c.flushedAt = true, 0, 0, f.Now
	for _, id := range c.unwanted(f) {
		if o := c.open[id]; o.idle {
			delete(c.open, id)
		} else {
			o.idle = true
			c.open[id] = o
		}
	}
	return []Effect{Flush{c.sending(f)}}
}

// DropApplied drops all entries that are applied by now, also those that a follower still needs.
func (c *Compaction) DropApplied(f *Facts) []Effect {
	c.nextDropsAll = true
	return c.Flush(f)
}

// Shrink keeps the log at about an eighth of the reserve while the disk is short of space. It follows each measurement.
func (c *Compaction) Shrink(f *Facts) (effects []Effect) {
	switch {
	case !f.Disk.isShort() || f.Stateless:
		return nil
	case !c.flushing && (c.bytes >= int(f.Disk.Reserve/8) || len(c.unwanted(f)) > 0):
		effects = c.Flush(f)
	case c.awaitsTerm == nil && !f.Writing: // a follower may have caught up, or a flush may wait for the log's space
		effects = c.trim(f, 0)
	}
	return append(effects, c.closeCostly(f)...)
}

// closeCostly closes the snapshots that take the room of writes. Without the log after it, a snapshot would be of no use.
func (c *Compaction) closeCostly(f *Facts) (effects []Effect) {
	for _, follower := range f.Raft.Followers {
		if _, open := c.open[follower.ID]; open && !f.Members.Needs(follower.ID) && c.takesRoom(f, follower) {
			delete(c.open, follower.ID)
			effects = append(effects, Log{Warn, "raft", "beginning a follower's snapshot anew, because writes need the " +
				"space that it holds", []any{"server", NameOf(follower.ID)}}, CloseSnapshot{follower.ID})
		}
	}
	return effects
}

// OnFlushed compacts the log up to the state that is now durable, but keeps some trailing entries.
func (c *Compaction) OnFlushed(f *Facts, durable raft.SnapshotMeta) (effects []Effect) {
	c.flushing, c.durable = false, durable
	c.sizes.flushed(durable.Index, f.Raft.FirstIndex)
	switch {
	case c.dropsAll && durable.Index >= f.Raft.FirstIndex:
		effects = []Effect{Compact{durable}}
	case f.Disk.isShort():
		effects = append(c.trim(f, 0), c.closeCostly(f)...)
	default:
		effects = c.trim(f, c.trailing(f.TrailingLogs))
	}
	if c.nextDropsAll {
		effects = append(effects, c.Flush(f)...)
	}
	return effects
}

// trailing is how many of the durable state's entries the log keeps.
func (c *Compaction) trailing(setting uint64) uint64 {
	if setting > DefaultTrailingLogs {
		return setting
	}
	return min(setting, c.durable.Index-c.sizes.excess)
}

// trim compacts the log up to the durable state, except for the last keep entries and those that followers need.
func (c *Compaction) trim(f *Facts, keep uint64) (effects []Effect) {
	if c.durable.Index < f.Raft.FirstIndex+keep {
		return nil
	}
	limit := c.durable.Index - keep
	index := min(limit, logwriter.Droppable(f.Now, &raft.Status{Followers: c.awaited(f)}))
	if index+maxTrailing*f.TrailingLogs < limit {
		effects = logged(Warn, "raft", "a follower catches up more slowly than the log grows; compacting the log anyway, "+
			"so it will need a snapshot", "behind", limit-index)
		index = limit
	}
	// The configuration before ConfigIndex is not known here, so that compaction is left to the next flush.
	if index < f.Raft.FirstIndex || index < c.durable.ConfigIndex {
		return effects
	}
	meta := raft.SnapshotMeta{Index: index, Config: c.durable.Config, ConfigIndex: c.durable.ConfigIndex}
	if term, cached := f.Terms.Term(index); cached {
		meta.Term = term
		return append(effects, Compact{meta})
	}
	c.awaitsTerm = &meta
	return append(effects, ReadTerm{index})
}

// OnTermRead takes the result of ReadTerm, and completes that compaction.
func (c *Compaction) OnTermRead(entries []raft.Entry, err error) []Effect {
	meta := c.awaitsTerm
	c.awaitsTerm = nil
	if meta == nil || err != nil || len(entries) != 1 || entries[0].Index != meta.Index {
		return nil
	}
	meta.Term = entries[0].Term
	return []Effect{Compact{*meta}}
}

func needsSnapshot(follower raft.FollowerStatus) bool {
	return follower.State == progress.Snapshot || follower.Stateless
}

// sending are the followers that are receiving a snapshot. On a thin link, many flushes may pass between two chunks.
func (c *Compaction) sending(f *Facts) (ids []raft.ID) {
	if !f.Leads {
		return nil
	}
	for _, follower := range c.awaited(f) {
		if needsSnapshot(follower) && f.Now-follower.LastContact <= logwriter.CatchUpContact {
			ids = append(ids, follower.ID)
		}
	}
	return ids
}

// unwanted are the followers whose snapshots are still open, although they have received them or stopped to take them.
func (c *Compaction) unwanted(f *Facts) []raft.ID {
	sending := c.sending(f)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.open)), func(id raft.ID) bool { return slices.Contains(sending, id) })
}

// awaited are the followers for which entries and snapshots are kept. A leader that is short of space gives up
// on a follower that takes nothing, or takes the room of writes, unless the quorum needs that follower.
func (c *Compaction) awaited(f *Facts) []raft.FollowerStatus {
	if !f.Disk.isShort() {
		return f.Raft.Followers
	}
	return slices.DeleteFunc(slices.Clone(f.Raft.Followers), func(follower raft.FollowerStatus) bool {
		return !f.Members.Needs(follower.ID) && (c.takesNothing(f, follower) || c.takesRoom(f, follower))
	})
}

// takesRoom tells whether the log and the deleted data that are kept for a follower have brought the leader down to its
// reserve, or are all that stands in the way of new data. A short disk has an eighth of the reserve for its log anyway.
func (c *Compaction) takesRoom(f *Facts, follower raft.FollowerStatus) bool {
	kept := c.open[follower.ID].freed + c.sizes.after(max(follower.Match, follower.Snapshot, f.Raft.FirstIndex-1))
	return kept > f.Disk.Reserve/8 && (f.Disk.Free < f.Disk.Reserve || 0 < f.Shortfall && f.Shortfall <= kept)
}

// takesNothing tells whether a follower has stopped to take entries or chunks, as one with a full disk does. It may only
// be restarting, or have a thin link. So the leader waits while it has room for new data.
func (c *Compaction) takesNothing(f *Facts, follower raft.FollowerStatus) bool {
	m := f.Members.of(follower.ID)
	var idle time.Duration
	if needsSnapshot(follower) {
		idle = f.Now - c.open[follower.ID].readAt
	} else if m.Owes != 0 && m.Match == follower.Match {
		idle = f.Now - m.Owes
	}
	return m.Wait >= SpaceRetry || idle >= SpaceRetry && (f.Refusing || f.Disk.Room() < 0)
}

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

// after is at least how many bytes the log has between an index and the last flush.
func (l *logSizes) after(index uint64) int64 {
	for _, flush := range l.flushes {
		if flush.index >= index {
			return l.flushes[len(l.flushes)-1].total - flush.total
		}
	}
	return 0
}
