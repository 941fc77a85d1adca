package disks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/raftlog/wal"
)

func TestTheNextMark(t *testing.T) {
	t.Parallel()
	const wall = 1000 * time.Hour
	at := func(index uint64) raft.Position { return raft.Position{Index: index, Term: term} }
	stored := wal.Mark{Committed: at(5), Lost: at(9), Fresh: 1}
	for name, x := range map[string]struct {
		p     Progress
		want  wal.Mark
		probe bool
	}{
		"nothing is known":     {Progress{}, stored, false},
		"the state replays":    {Progress{Applied: at(4)}, stored, false},
		"entries were applied": {Progress{Applied: at(8)}, wal.Mark{Committed: at(8), Lost: at(9), Fresh: 1}, true},
		"the lost end is back": {Progress{Applied: at(9)}, wal.Mark{Committed: at(9), Fresh: 1}, true},
		"a write is under way": {Progress{Applied: at(9), Writing: true}, wal.Mark{Committed: at(9), Fresh: 1}, false},
		"the state is fresh": {Progress{Fresh: now - time.Second, LastContact: now},
			wal.Mark{Committed: at(5), Lost: at(9), Fresh: wall - time.Second}, false},
		"the state is behind": {Progress{Fresh: now - time.Minute, LastContact: now}, wal.Mark{Committed: at(5), Lost: at(9)}, true},
	} {
		m := NewMarker(now, stored)
		x.p.Now, x.p.Wall = now, wall
		require.Equal(t, x.probe, m.Tick(x.p), name)
		require.Equal(t, x.want, m.Next(x.p), name)
	}
}

func TestASlowDiskGetsFewerMarks(t *testing.T) {
	t.Parallel()
	for took, interval := range map[time.Duration]time.Duration{
		time.Millisecond: minMarkInterval, 40 * time.Millisecond: 2 * time.Second, time.Second: maxMarkInterval,
	} {
		m := NewMarker(now, wal.Mark{})
		m.Next(Progress{Now: now, WriteTook: took})
		require.True(t, m.OnWrite(now, true), "a probe always takes a mark")
		require.False(t, m.OnWrite(now+interval-1, false), took)
		require.True(t, m.Tick(Progress{Now: now + interval}), "the last write took no mark")
		require.True(t, m.OnWrite(now+interval, false), took)
	}
}
