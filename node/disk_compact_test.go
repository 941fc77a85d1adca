package node

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/replica/logwriter"
)

// silentEnv is an Env that does nothing but log.
type silentEnv struct {
	Env
	lines []string
}

func (e *silentEnv) Log(_ Level, _, message string, _ ...any) { e.lines = append(e.lines, message) }

// flusher is an Env that keeps what is to be applied.
type flusher struct {
	Env
	tasks []ApplyTask
}

func (f *flusher) Apply(t ApplyTask) { f.tasks = append(f.tasks, t) }

// The state is made durable after enough changes, one flush after the other.
func TestOneFlushAtATime(t *testing.T) {
	t.Parallel()
	env := &flusher{}
	c := compaction{s: &server{n: &Node{env: env, cfg: Config{FlushBytes: 100}}}, since: 99}
	c.maybeFlush()
	require.Empty(t, env.tasks)
	c.since = 100
	c.maybeFlush()
	require.Equal(t, []ApplyTask{{Flush: true}}, env.tasks)
	c.since = 200
	c.maybeFlush()
	require.Len(t, env.tasks, 1, "the first one has not ended")
	c.flushing = false
	c.maybeFlush()
	require.Len(t, env.tasks, 2)
	require.Zero(t, c.since)
}

// Many small entries count, too, but not all the time.
func TestFlushOfManyEntries(t *testing.T) {
	t.Parallel()
	env := &flusher{}
	n := &Node{env: env, cfg: Config{FlushBytes: 100, FlushEntries: 5, FlushInterval: time.Minute}, now: time.Minute}
	c := compaction{s: &server{n: n}, entries: 4}
	c.maybeFlush()
	require.Empty(t, env.tasks)
	c.entries = 5
	c.maybeFlush()
	require.Len(t, env.tasks, 1)
	c.flushing, c.entries, n.now = false, 5, 2*time.Minute-1
	c.maybeFlush()
	require.Len(t, env.tasks, 1, "it is too early")
	n.now++
	c.maybeFlush()
	require.Len(t, env.tasks, 2)
}

// TestTheLogIsKeptForThoseWhoCatchUp: up to a bound, and only for followers that answer.
func TestTheLogIsKeptForThoseWhoCatchUp(t *testing.T) {
	t.Parallel()
	const now = time.Hour
	follower := func(match, snapshot uint64, silent time.Duration) raft.FollowerStatus {
		return raft.FollowerStatus{Match: match, Snapshot: snapshot, LastContact: now - silent}
	}
	for name, c := range map[string]struct {
		followers []raft.FollowerStatus
		want      uint64
		warned    bool
	}{
		"all are close":           {[]raft.FollowerStatus{follower(1100, 0, 0), follower(1005, 0, 0)}, 1000, false},
		"one is behind":           {[]raft.FollowerStatus{follower(1100, 0, 0), follower(900, 0, time.Second)}, 900, false},
		"one is sent a snapshot":  {[]raft.FollowerStatus{follower(3, 950, 0)}, 950, false},
		"nothing is known of one": {[]raft.FollowerStatus{follower(0, 0, 0)}, 1000, false},
		"one is gone":             {[]raft.FollowerStatus{follower(900, 0, time.Minute)}, 1000, false},
		"silent just as long":     {[]raft.FollowerStatus{follower(900, 0, logwriter.CatchUpContact)}, 900, false},
		"just close enough":       {[]raft.FollowerStatus{follower(1000-10*maxTrailing, 0, 0)}, 1000 - 10*maxTrailing, false},
		"one is too slow":         {[]raft.FollowerStatus{follower(300, 0, 0)}, 1000, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := &silentEnv{}
			log := compaction{s: &server{n: &Node{env: env, now: now, cfg: Config{TrailingLogs: 10}}}}
			require.Equal(t, c.want, log.neededFrom(raft.Status{Followers: c.followers}, 1000))
			require.Equal(t, c.warned, len(env.lines) > 0)
		})
	}
}

// The log is cut only behind the entry that was asked for.
func TestTheLogIsCutWhereItsTermIsKnown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		asked *raft.SnapshotMeta
		done  FetchDone
	}{
		"nothing was asked":    {nil, FetchDone{Entries: []raft.Entry{{Index: 5, Term: 2}}}},
		"the disk failed":      {&raft.SnapshotMeta{Index: 5}, FetchDone{Err: errors.New("broken"), Entries: []raft.Entry{{Index: 5}}}},
		"the entry is missing": {&raft.SnapshotMeta{Index: 5}, FetchDone{}},
		"another entry came":   {&raft.SnapshotMeta{Index: 5}, FetchDone{Entries: []raft.Entry{{Index: 6, Term: 2}}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log := compaction{meta: c.asked} // without a server, so that a cut would panic
			require.NotPanics(t, func() { log.fetched(&c.done) })
			require.Nil(t, log.meta)
		})
	}
}

func TestTrailingEntriesAreBoundedInBytes(t *testing.T) {
	t.Parallel()
	const flushBytes = 64 << 20
	for name, c := range map[string]struct{ setting, size, want uint64 }{
		"small entries":        {defaultTrailingLogs, 1 << 10, defaultTrailingLogs},
		"large entries":        {defaultTrailingLogs, 512 << 10, 512},
		"fewer were asked for": {100, 512 << 10, 100},
		"more were asked for":  {defaultTrailingLogs + 1, 512 << 10, defaultTrailingLogs + 1},
	} {
		n := &Node{env: &flusher{}, cfg: Config{FlushBytes: flushBytes, TrailingLogs: c.setting}}
		log := compaction{s: &server{n: n}}
		index, first := uint64(0), uint64(1)
		for range 100 {
			log.flushing, log.since, index = false, flushBytes, index+flushBytes/c.size
			log.maybeFlush()
			log.sizes.flushed(index, first)
			first = index - min(index, log.trailing(index)) + 1
		}
		require.Equal(t, c.want, index+1-first, name)
		require.LessOrEqual(t, len(log.sizes.flushes), trailingBytes/flushBytes, name)
	}
}
