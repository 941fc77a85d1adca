package disks

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/raft"
	"concord/raft/progress"
	"concord/replica/logwriter"
)

func upTo(index uint64) raft.SnapshotMeta { return raft.SnapshotMeta{Index: index, Term: term} }

func TestWhenAFlushIsDue(t *testing.T) {
	t.Parallel()
	policy := FlushPolicy{Bytes: 100, Entries: 5, Interval: time.Minute}
	for name, x := range map[string]struct {
		c   Compaction
		due bool
	}{
		"too few changes":         {Compaction{bytes: 99, entries: 4}, false},
		"enough bytes":            {Compaction{bytes: 100, flushedAt: now}, true},
		"many entries":            {Compaction{entries: 5, flushedAt: now - time.Minute}, true},
		"many entries, too early": {Compaction{entries: 5, flushedAt: now - time.Minute + 1}, false},
	} {
		require.Equal(t, x.due, x.c.IsDue(now, policy), name)
	}
	require.False(t, (&Compaction{entries: 5}).IsDue(now, FlushPolicy{Bytes: 100}), "entries count only if that is set")
}

func TestOneFlushAtATime(t *testing.T) {
	t.Parallel()
	c, f, policy := NewCompaction(upTo(0)), follower(), FlushPolicy{Bytes: 100, Entries: 1}
	c.OnCommitted([]raft.Entry{{Data: make([]byte, 100)}})
	require.True(t, c.IsDue(now, policy))
	require.Equal(t, []Effect{Flush{}}, c.Flush(f))
	require.False(t, c.IsDue(now, policy))
	require.Empty(t, c.Flush(f), "the first flush has not ended")
	require.Empty(t, c.DropApplied(f))
	require.Equal(t, []Effect{Compact{upTo(890)}, Flush{}}, c.OnFlushed(f, upTo(900)), "that flush began too early")
	require.Equal(t, []Effect{Compact{upTo(1000)}}, c.OnFlushed(f, upTo(1000)))
	require.False(t, c.IsFlushing())
}

// The log is kept up to a bound, and only for followers that answer.
func TestTheLogIsKeptForThoseWhoCatchUp(t *testing.T) {
	t.Parallel()
	at := func(match, snapshot uint64, silent time.Duration) raft.FollowerStatus {
		return raft.FollowerStatus{Match: match, Snapshot: snapshot, LastContact: now - silent}
	}
	for name, x := range map[string]struct {
		followers []raft.FollowerStatus
		want      uint64
		warned    bool
	}{
		"all are close":           {[]raft.FollowerStatus{at(1100, 0, 0), at(1005, 0, 0)}, 1000, false},
		"one is behind":           {[]raft.FollowerStatus{at(1100, 0, 0), at(900, 0, time.Second)}, 900, false},
		"one is sent a snapshot":  {[]raft.FollowerStatus{at(3, 950, 0)}, 950, false},
		"nothing is known of one": {[]raft.FollowerStatus{at(0, 0, 0)}, 1000, false},
		"one is gone":             {[]raft.FollowerStatus{at(900, 0, time.Minute)}, 1000, false},
		"silent just as long":     {[]raft.FollowerStatus{at(900, 0, logwriter.CatchUpContact)}, 900, false},
		"just close enough":       {[]raft.FollowerStatus{at(1000-10*maxTrailing, 0, 0)}, 1000 - 10*maxTrailing, false},
		"one is too slow":         {[]raft.FollowerStatus{at(300, 0, 0)}, 1000, true},
	} {
		c := NewCompaction(upTo(0))
		effects := c.OnFlushed(leader(func(f *Facts) { f.Raft.Followers = x.followers }), upTo(1010))
		require.Equal(t, []Effect{Compact{upTo(x.want)}}, quiet(effects), name)
		require.Equal(t, x.warned, len(effects) > 1, name)
	}
}

func TestWhatAFlushDrops(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		durable raft.SnapshotMeta
		change  func(*Facts)
		want    []Effect
	}{
		"all but the trailing entries": {upTo(500), nil, []Effect{Compact{upTo(490)}}},
		"the log has only those":       {upTo(109), nil, nil},
		"a short disk keeps none":      {upTo(500), func(f *Facts) { f.Disk = withRoom(margin) }, []Effect{Compact{upTo(500)}}},
		"the term is not cached":       {upTo(500), func(f *Facts) { f.Terms = cache(491) }, []Effect{ReadTerm{490}}},
		"the configuration is newer":   {raft.SnapshotMeta{Index: 500, ConfigIndex: 491}, nil, nil},
	} {
		c := NewCompaction(upTo(0))
		require.Equal(t, x.want, c.OnFlushed(follower(x.change), x.durable), name)
	}
}

// The log is cut only after the entry that was asked for.
func TestTheLogIsCutWhereItsTermIsKnown(t *testing.T) {
	t.Parallel()
	entry := []raft.Entry{{Index: 5, Term: term}}
	for name, x := range map[string]struct {
		asked   *raft.SnapshotMeta
		entries []raft.Entry
		err     error
		want    []Effect
	}{
		"the entry came":       {&raft.SnapshotMeta{Index: 5}, entry, nil, []Effect{Compact{upTo(5)}}},
		"nothing was asked":    {nil, entry, nil, nil},
		"the disk failed":      {&raft.SnapshotMeta{Index: 5}, entry, errors.New("broken"), nil},
		"the entry is missing": {&raft.SnapshotMeta{Index: 5}, nil, nil, nil},
		"another entry came":   {&raft.SnapshotMeta{Index: 4}, entry, nil, nil},
	} {
		c := Compaction{awaitsTerm: x.asked}
		require.Equal(t, x.want, c.OnTermRead(x.entries, x.err), name)
		require.Nil(t, c.awaitsTerm, name)
	}
}

func TestWhomAShortLeaderGivesUp(t *testing.T) {
	t.Parallel()
	const short, full, inReserve = margin, -1, -margin - 1
	for name, x := range map[string]struct {
		room       int64
		idle, wait time.Duration
		want       uint64
	}{
		"there is room":                  {2 * margin, time.Minute, time.Minute, 500},
		"short, and the follower idles":  {short, time.Minute, 0, 500},
		"short, and its disk is stuck":   {short, 0, SpaceRetry, 1000},
		"full, and it may restart":       {full, SpaceRetry - 1, 0, 500},
		"full, and it takes nothing":     {full, SpaceRetry, 0, 1000},
		"in the reserve, and it is slow": {inReserve, time.Second, 0, 500},
		"in the reserve, and it idles":   {inReserve, SpaceRetry, 0, 1000},
	} {
		f := leader(func(f *Facts) {
			f.Disk, f.Raft.Followers[0].Match = withRoom(x.room), 500
			f.Members[1].Match, f.Members[1].Owes, f.Members[1].Wait = 500, now-x.idle, x.wait
		})
		c := NewCompaction(upTo(0))
		require.Equal(t, []Effect{Compact{upTo(x.want)}}, c.OnFlushed(f, upTo(1000)), name)
		require.EqualValues(t, "b", f.Raft.Followers[0].ID, "the facts stay as they are")
	}
}

// Follower b takes a snapshot at index 500, and has just read a chunk.
func TestACatchUpNeverTakesTheRoomOfWrites(t *testing.T) {
	t.Parallel()
	const little, much, inReserve = reserve / 8, reserve, -margin - 1
	for name, x := range map[string]struct {
		room, log int64
		freed     uint64
		change    func(*Facts)
		givesUp   bool
	}{
		"new data has room":                    {room: reserve / 4, log: much},
		"its log keeps new data out":           {room: -1, log: much, givesUp: true},
		"its snapshot keeps new data out":      {room: 0, freed: catalog.ManyFreed, givesUp: true},
		"the disks are full without it":        {room: -much, log: much},
		"it has taken the margin":              {room: inReserve, log: little + 1, givesUp: true},
		"another program has taken that":       {room: inReserve, log: little},
		"the quorum needs it":                  {room: inReserve, log: much, change: silentC},
		"the other follower catches up too":    {room: inReserve, log: much, change: func(f *Facts) { f.Members[2].Behind = true }},
		"the quorum needs it, and it is stuck": {room: inReserve, change: func(f *Facts) { silentC(f); f.Members[1].Wait = time.Hour }},
		"it has no vote":                       {room: inReserve, log: much, change: func(f *Facts) { f.Members[1].Voter = false }, givesUp: true},
	} {
		f := leader(func(f *Facts) {
			f.Disk, f.Shortfall = withRoom(x.room), reserve/4-x.room
			f.Raft.Followers[0].State, f.Raft.Followers[0].Snapshot, f.Raft.Followers[0].Match = progress.Snapshot, 500, 3
		}, x.change)
		c := NewCompaction(upTo(1000))
		c.sizes = logSizes{total: much + x.log, flushes: []flushPoint{{400, 0}, {500, much}}}
		c.OnChunkRead(now, "b", true)
		c.OnFreed(x.freed)
		c.OnChunkRead(now, "b", false)
		want := []Effect{Compact{upTo(500)}}
		if x.givesUp {
			want = []Effect{Compact{upTo(1000)}, CloseSnapshot{"b"}}
		}
		require.Equal(t, want, quiet(c.OnFlushed(f, upTo(1000))), name)
	}
}

func TestWhatAMeasurementShrinks(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		bytes  int
		change func(*Facts)
		want   []Effect
	}{
		"few changes":          {reserve/8 - 1, nil, []Effect{Compact{upTo(500)}}},
		"many changes":         {reserve / 8, nil, []Effect{Flush{}}},
		"the log is in use":    {0, func(f *Facts) { f.Writing = true }, nil},
		"the disk has room":    {reserve, func(f *Facts) { f.Disk = withRoom(2 * margin) }, nil},
		"the state is paused":  {reserve, func(f *Facts) { f.Stateless = true }, nil},
		"nothing was measured": {reserve, func(f *Facts) { f.Disk = nil }, nil},
	} {
		c := Compaction{bytes: x.bytes, durable: upTo(500)}
		require.Equal(t, x.want, c.Shrink(follower(func(f *Facts) { f.Disk = withRoom(0) }, x.change)), name)
	}
}

func TestASnapshotStaysOpenUntilTheSecondFlushAfterItsEnd(t *testing.T) {
	t.Parallel()
	c := NewCompaction(upTo(0))
	c.OnChunkRead(now, "b", true)
	sending := leader(func(f *Facts) { f.Raft.Followers[0].State = progress.Snapshot })
	require.Equal(t, []Effect{Flush{[]raft.ID{"b"}}}, c.Flush(sending))
	for range 2 {
		require.Contains(t, c.open, raft.ID("b"))
		c.OnFlushed(leader(), upTo(0))
		require.Equal(t, []Effect{Flush{}}, c.Flush(leader()))
	}
	require.Empty(t, c.open)
}

func TestTrailingEntriesAreBoundedInBytes(t *testing.T) {
	t.Parallel()
	const flushBytes = 64 << 20
	for name, x := range map[string]struct{ setting, size, want uint64 }{
		"small entries":        {DefaultTrailingLogs, 1 << 10, DefaultTrailingLogs},
		"large entries":        {DefaultTrailingLogs, 512 << 10, 512},
		"fewer were asked for": {100, 512 << 10, 100},
		"more were asked for":  {DefaultTrailingLogs + 1, 512 << 10, DefaultTrailingLogs + 1},
	} {
		c, index := NewCompaction(upTo(0)), uint64(0)
		f := follower(func(f *Facts) { f.TrailingLogs, f.Raft.FirstIndex = x.setting, 1 })
		for range 100 {
			c.bytes, index = flushBytes, index+flushBytes/x.size
			c.Flush(f)
			for _, e := range c.OnFlushed(f, upTo(index)) {
				f.Raft.FirstIndex = e.(Compact).Meta.Index + 1
			}
		}
		require.Equal(t, x.want, index+1-f.Raft.FirstIndex, name)
		require.LessOrEqual(t, len(c.sizes.flushes), trailingBytes/flushBytes, name)
	}
}
