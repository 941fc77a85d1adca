package wal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/files/pebblefs"
)

func markAt(index uint64) *Mark {
	return &Mark{Committed: raft.Position{Index: index, Term: 1}, Fresh: time.Hour}
}

// marked is a log with a mark at entry 2, and three segments, the last of which has three batches.
func marked(t *testing.T, disk vfs.FS) *Log {
	l := reopen(t, disk)
	require.NoError(t, l.Claim("node"))
	write(t, l, &admitted, entry(1, 1, "a"), entry(2, 1, "b"))
	require.NoError(t, l.Write(Task{Mark: markAt(2)}))
	for n := 2; n < 3 || l.index.items[n-3].segment < 3; n++ {
		write(t, l, nil, entry(uint64(n+1), 1, "data"))
	}
	return l
}

func segmentPath(number uint64) string { return fmt.Sprintf("log/%016d.log", number) }

func overwrite(t *testing.T, disk vfs.FS, name string, p []byte) {
	f, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt(p, 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// harms change a file in its first third.
var harms = map[string]func(*testing.T, vfs.FS, string){
	"flipped": func(t *testing.T, d vfs.FS, name string) { flip(t, d, name, int64(len(fileOf(t, d, name))/3)) },
	"removed": func(t *testing.T, d vfs.FS, name string) { require.NoError(t, d.Remove(name)) },
	"emptied": func(t *testing.T, d vfs.FS, name string) { overwrite(t, d, name, nil) },
	"cut": func(t *testing.T, d vfs.FS, name string) {
		p := fileOf(t, d, name)
		overwrite(t, d, name, p[:len(p)/3])
	},
	"zeroed": func(t *testing.T, d vfs.FS, name string) {
		p := fileOf(t, d, name)
		clear(p[len(p)/3:])
		overwrite(t, d, name, p)
	},
}

func eachHarm(t *testing.T, names []string, test func(t *testing.T, harm func(vfs.FS))) {
	t.Parallel()
	for _, name := range names {
		for kind, harm := range harms {
			t.Run(name+" "+kind, func(t *testing.T) { test(t, func(d vfs.FS) { harm(t, d, name) }) })
		}
	}
}

var (
	segmentFiles = []string{segmentPath(1), segmentPath(2), segmentPath(3)}
	smallFiles   = []string{"log/FORMAT", "log/ADMISSION"}
)

// checked is the result of Check, which must not write.
func checked(t *testing.T, disk vfs.FS) error {
	return Check(t.Context(), pebblefs.Adapt(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		require.True(t, op.Kind.ReadOrWrite() == errorfs.OpIsRead || op.Kind == errorfs.OpFileClose, op)
		return nil
	}))), "log", nil)
}

// crashing is a disk that keeps what a power failure before each write would leave.
func crashing() (mem *vfs.MemFS, disk vfs.FS, crashed *[]vfs.FS) {
	mem, crashed = vfs.NewCrashableMem(), new([]vfs.FS)
	rng := rand.New(rand.NewPCG(1, 2))
	return mem, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		for kept := 0; kept <= 100 && op.Kind.ReadOrWrite() == errorfs.OpIsWrite; kept += 50 {
			*crashed = append(*crashed, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rng}))
		}
		return nil
	})), crashed
}

// A crash on the way leaves a log that is refused, or one that has forgotten nothing.
func TestOpenLogIsRepaired(t *testing.T) {
	eachHarm(t, slices.Concat(segmentFiles, smallFiles), func(t *testing.T, harm func(vfs.FS)) {
		mem, disk, crashed := crashing()
		l := marked(t, disk)
		require.NoError(t, l.Write(Task{Mark: markAt(2)}))
		require.NoError(t, l.Verify(t.Context(), nil))
		unapplied := all(t, l)[2:]
		harm(mem)
		require.ErrorIs(t, l.Verify(t.Context(), nil), ErrDamaged)
		*crashed = nil
		require.NoError(t, l.Write(Task{Repair: &Repair{unapplied}}))
		before := l.files.Extent()
		require.NoError(t, l.Write(Task{Repair: &Repair{unapplied}}))
		require.Equal(t, before, l.files.Extent(), "a second repair writes nothing")
		require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: 2, Term: 1}))
		require.NoError(t, l.Verify(t.Context(), nil))
		end := mem.CrashClone(vfs.CrashCloneCfg{})
		require.NoError(t, checked(t, end))
		for _, disk := range append(*crashed, end) {
			if c, err := read(disk); err != nil {
				require.ErrorAs(t, err, new(*CorruptError))
			} else {
				require.Equal(t, admitted, c.State.HardState)
				require.Equal(t, unapplied, c.Entries[3-c.State.FirstIndex:])
			}
		}
	})
}

func TestRepairWaitsForRoom(t *testing.T) {
	t.Parallel()
	full := false
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full && op.Kind == errorfs.OpFileWriteAt && op.Path != segmentPath(3) {
			return syscall.ENOSPC
		}
		return nil
	}))
	l := marked(t, disk)
	entries := all(t, l)
	harms["flipped"](t, disk, segmentPath(3))
	require.ErrorIs(t, l.Verify(t.Context(), nil), ErrDamaged)
	for _, full = range []bool{true, false} {
		require.NoError(t, l.Write(Task{Repair: &Repair{entries}, Mark: markAt(3), Probe: true}))
		require.Equal(t, full, l.Damage() != nil)
	}
	require.Equal(t, entries, all(t, reopen(t, disk)))
}

func TestFailedReadsAreDamage(t *testing.T) {
	t.Parallel()
	for cause, damage := range map[error]bool{syscall.EIO: true, syscall.ENOMEM: false} {
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && op.Path == segmentPath(3) {
				return cause
			}
			return nil
		}))
		l := marked(t, disk)
		_, err := contentsOf(l)
		require.ErrorIs(t, err, cause)
		require.Equal(t, damage, l.Damage() != nil)
		require.ErrorIs(t, l.Verify(t.Context(), nil), cause)
		require.ErrorIs(t, checked(t, disk), cause)
	}
}

func TestVerifyBesideTheWriter(t *testing.T) {
	t.Parallel()
	l := marked(t, vfs.NewMem())
	step := func(int) error {
		i := l.State().LastIndex + 1
		return l.Write(Task{HardState: &raft.HardState{Term: 3, Admission: raft.Position{Index: i}}, Mark: markAt(i),
			Entries: []raft.Entry{entry(i, 1, strings.Repeat("x", 99))}, Compact: &raft.SnapshotMeta{Index: i - 3, Term: 1}})
	}
	require.NoError(t, l.Verify(t.Context(), step), "segments are dropped before their turn")
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for range 300 {
			if err := step(0); err != nil {
				t.Error(err)
			}
		}
	})
	for range 300 {
		require.NoError(t, l.Verify(t.Context(), nil))
	}
}

func TestShorterLogIsRefused(t *testing.T) {
	eachHarm(t, segmentFiles, func(t *testing.T, harm func(vfs.FS)) {
		disk := vfs.NewMem()
		entries := all(t, marked(t, disk))
		harm(disk)
		_, err := read(disk)
		require.ErrorAs(t, err, new(*CorruptError))
		require.Equal(t, err, checked(t, disk))
		left, same := Salvage(pebblefs.Adapt(disk), "log", 0)
		require.Equal(t, err, same)
		require.Equal(t, entries[:len(left.Entries)], append(entries[:0:0], left.Entries...))
	})
}

func TestSalvageOnBothSidesOfDamage(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	entries, fifth := all(t, l), l.index.items[4]
	flip(t, disk, segmentPath(fifth.segment), int64(fifth.at))
	for after, want := range map[uint64][]raft.Entry{1: entries[1:4], 4: nil, 5: entries[5:]} {
		left, err := Salvage(pebblefs.Adapt(disk), "log", after)
		require.ErrorContains(t, err, "entry 5 is not readable")
		require.Equal(t, Remains{Entries: want, Committed: 2, LastIndex: l.State().LastIndex, Identity: "node"}, left)
	}
}

func TestDamagedLastBatchIsTornButKnown(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	last := l.State().LastIndex
	require.NoError(t, l.Write(Task{Mark: markAt(last)}))
	flip(t, disk, segmentPath(3), l.files.Extent().End-1)
	require.ErrorIs(t, checked(t, disk), ErrDamaged)
	for _, lost := range []bool{true, false} {
		l = reopen(t, disk)
		require.Equal(t, lost, l.LostLastBatch())
		require.Equal(t, last-1, l.State().LastIndex)
		require.Equal(t, Mark{Lost: raft.Position{Index: last, Term: 1}}, l.Mark())
		require.ErrorIs(t, checked(t, disk), ErrDamaged)
	}
}

func TestDamagedLastBatchGivesNoSecondVote(t *testing.T) {
	t.Parallel()
	for _, termBefore := range []uint64{8, 9} {
		_, disk, crashed := crashing()
		l := marked(t, disk)
		write(t, l, &raft.HardState{Term: termBefore})
		require.NoError(t, l.Write(Task{HardState: &raft.HardState{Term: 9, VotedFor: "other"}, Mark: markAt(2)}))
		flip(t, disk, segmentPath(l.files.Extent().Segment), l.files.Extent().End-1)
		early := len(*crashed)
		require.Equal(t, raft.HardState{Term: 9, VotedFor: "node"}, reopen(t, disk).State().HardState)
		require.Greater(t, len(*crashed), early)
		for _, disk := range (*crashed)[early:] {
			hs := reopen(t, disk).State().HardState
			require.True(t, hs.Term == 9 && hs.VotedFor != "", hs)
		}
	}
}

func TestSmallFilesDoNotCostTheLog(t *testing.T) {
	survives := func(t *testing.T, harm func(vfs.FS)) {
		disk := vfs.NewMem()
		want := marked(t, disk).State()
		harm(disk)
		require.ErrorIs(t, checked(t, disk), ErrDamaged)
		l := reopen(t, disk)
		require.Equal(t, want, l.State())
		require.NoError(t, l.Write(Task{Repair: &Repair{}}))
		require.NoError(t, checked(t, disk))
	}
	eachHarm(t, smallFiles, survives)
	for bit := range 16 {
		survives(t, func(disk vfs.FS) {
			p := fileOf(t, disk, "log/FORMAT")
			p[bit/8] ^= 1 << (bit % 8)
			overwrite(t, disk, "log/FORMAT", p)
		})
	}
}

func TestDroppedEntriesDoNotCostTheLog(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	first, old := l.index.items[0], fileOf(t, disk, segmentPath(1))
	require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: 2, Term: 1}))
	want := all(t, l)
	flip(t, disk, segmentPath(1), int64(first.at))
	l = reopen(t, disk)
	require.ErrorIs(t, l.Damage(), ErrDamaged)
	require.Equal(t, admitted, l.State().HardState, "the next head has repeated it")
	require.Equal(t, want, all(t, l))

	require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: l.State().LastIndex - 1, Term: 1}))
	overwrite(t, disk, segmentPath(1), old[:50]) // a crash has brought it back, without its successor
	l = reopen(t, disk)
	require.Equal(t, want[len(want)-1:], all(t, l))
	require.NoError(t, l.Write(Task{Repair: &Repair{}}))
	require.NoError(t, l.Verify(t.Context(), nil))
}

func TestMarkSurvivesCrashesWithoutAlarm(t *testing.T) {
	t.Parallel()
	_, disk, crashed := crashing()
	l := marked(t, disk)
	early := len(*crashed)
	for i := l.State().LastIndex + 1; i < 25; i += 2 {
		write(t, l, nil, entry(i, 1, "a"))
		require.NoError(t, l.Write(Task{Entries: []raft.Entry{entry(i+1, 1, "b")}, Mark: markAt(i),
			Compact: &raft.SnapshotMeta{Index: i - 1, Term: 1}}))
	}
	for i, disk := range *crashed {
		l := reopen(t, disk)
		require.False(t, l.LostLastBatch())
		require.True(t, i < early || l.Mark().Fresh != 0)
	}
}

func TestDamagedMarkIsNone(t *testing.T) {
	eachHarm(t, []string{"log/COMMIT"}, func(t *testing.T, harm func(vfs.FS)) {
		disk := vfs.NewMem()
		l := marked(t, disk)
		harm(disk)
		require.Zero(t, reopen(t, disk).Mark())
		require.NoError(t, l.Write(Task{Mark: markAt(3)}))
		require.Equal(t, *markAt(3), reopen(t, disk).Mark())
	})
}

func TestEarlierReleaseVoidsTheMark(t *testing.T) {
	t.Parallel()
	for _, task := range []Task{{HardState: &admitted}, {Reset: &raft.SnapshotMeta{Index: 99, Term: 3}}} {
		disk := vfs.NewMem()
		l := marked(t, disk)
		l.marks.close() // it now writes as those do
		require.NoError(t, l.Write(task))
		for range 2 {
			require.Zero(t, reopen(t, disk).Mark())
		}
	}
}
