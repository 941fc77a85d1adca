package wal

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/files/pebblefs"
)

const commitPath, copyPath = "log/COMMIT", "log/COMMIT.copy"

// zeroLastBatch leaves what looks like a whole log.
func zeroLastBatch(t *testing.T, disk vfs.FS, l *Log) {
	end := l.files.Extent()
	p := fileOf(t, disk, segmentPath(end.Segment))
	clear(p[end.Last:])
	overwrite(t, disk, segmentPath(end.Segment), p)
}

func initialState(t *testing.T, l *Log) raft.InitialState {
	st, err := l.InitialState()
	require.NoError(t, err)
	return st
}

func TestNoDamageToSmallFilesHidesALostEnd(t *testing.T) {
	t.Parallel()
	names, kinds := []string{commitPath, copyPath, "log/ADMISSION", "log/FORMAT"}, append(slices.Sorted(maps.Keys(harms)), "")
	for combination := range len(kinds) * len(kinds) * len(kinds) * len(kinds) {
		disk, done := vfs.NewMem(), map[string]string{}
		l := marked(t, disk)
		end := l.tip.end
		require.NoError(t, l.Write(Task{Mark: markAt(end.Index)}))
		zeroLastBatch(t, disk, l)
		for _, name := range names {
			if done[name] = kinds[combination%len(kinds)]; done[name] != "" {
				harms[done[name]](t, disk, name)
			}
			combination /= len(kinds)
		}
		l, err := Open(pebblefs.Adapt(disk), "log")
		// The other harms spare the first third of the copy, which is a whole record.
		if done[commitPath] != "" && (done[copyPath] == "removed" || done[copyPath] == "emptied") {
			require.ErrorAs(t, err, new(*CorruptError), done)
			continue
		}
		require.NoError(t, err, done)
		st := initialState(t, l)
		require.Equal(t, []raft.Position{end, admitted.Admission}, []raft.Position{st.Lost, st.HardState.Admission}, done)
	}
}

func TestPowerFailureMayTearAllRecordsAndTheBatch(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	old := fileOf(t, disk, copyPath)
	write(t, l, nil, entry(l.State().LastIndex+1, 1, "a"))
	zeroLastBatch(t, disk, l)
	torn := fileOf(t, disk, copyPath)
	for i := 0; i < len(torn); i += 2 {
		torn[i] = old[i]
	}
	overwrite(t, disk, commitPath, torn[:markBytes])
	overwrite(t, disk, copyPath, torn)
	st := initialState(t, reopen(t, disk))
	require.Len(t, st.Entries, int(l.State().LastIndex)-1)
	require.Zero(t, st.Lost)
}

func TestFlippedBitsInAllRecordsAreNoPowerFailure(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	zeroLastBatch(t, disk, marked(t, disk))
	flip(t, disk, commitPath, 20)
	flip(t, disk, copyPath, 20)
	p := fileOf(t, disk, copyPath)
	require.ErrorContains(t, checked(t, disk), "its last batch is lost", "one record is left")
	for at := markBytes; at < len(p); at++ {
		overwrite(t, disk, copyPath, p[:at])
		require.ErrorAs(t, checked(t, disk), new(*CorruptError), "cut at byte %d", at)
		for _, bits := range []byte{1, 2, 4, 8, 16, 32, 64, 128, 0x11, 0xff, p[at], ^p[at]} {
			damaged := slices.Clone(p)
			damaged[at] ^= bits
			overwrite(t, disk, copyPath, damaged)
			require.ErrorAs(t, checked(t, disk), new(*CorruptError), "bits %x of byte %d", bits, at)
		}
	}
}

func TestOnlyALogOfOneServerGivesUpItsEnd(t *testing.T) {
	t.Parallel()
	for _, servers := range [][]raft.Server{nil, config.Servers[:1], config.Servers} {
		disk := vfs.NewMem()
		l := marked(t, disk)
		require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: l.State().LastIndex - 1, Term: 1,
			Config: raft.Configuration{Servers: servers}}))
		require.False(t, GiveUpEnd(pebblefs.Adapt(disk), "log", nil), "the end is known")
		require.NoError(t, disk.Remove(commitPath))
		overwrite(t, disk, copyPath, nil)
		require.False(t, GiveUpEnd(pebblefs.Adapt(disk), "log", func(*Log) error { return ErrDamaged }))
		require.ErrorAs(t, checked(t, disk), new(*CorruptError), "the fence has failed")
		require.Equal(t, len(servers) == 1, GiveUpEnd(pebblefs.Adapt(disk), "log", nil))
		if len(servers) != 1 {
			require.ErrorAs(t, checked(t, disk), new(*CorruptError))
			continue
		}
		st := initialState(t, reopen(t, disk))
		require.Equal(t, all(t, l), st.Entries)
		require.Equal(t, l.State().LastIndex+1, st.Lost.Index)
	}
}

func TestAbandonedFilesDoNotCostTheLog(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{commitPath}, {copyPath}, {commitPath, copyPath}} {
		t.Run(fmt.Sprint(names), func(t *testing.T) {
			mem, disk, crashed := crashing()
			failing := false
			l := marked(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if failing && op.Kind == errorfs.OpFileWriteAt && slices.Contains(names, op.Path) {
					return syscall.EIO
				}
				return nil
			})))
			failing = true
			for _, mark := range []*Mark{nil, markAt(3), nil} {
				require.NoError(t, l.Write(Task{Entries: []raft.Entry{entry(l.State().LastIndex+1, 1, "a")}, Mark: mark}))
			}
			for _, disk := range *crashed {
				require.False(t, reopen(t, disk).LostLastBatch())
			}
			zeroLastBatch(t, mem, l)
			require.Equal(t, len(names) == 1, reopen(t, mem).LostLastBatch())
		})
	}
}

func TestUnreadableRecordsAreNoCorruption(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	marked(t, disk)
	require.ErrorIs(t, checked(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(op.Path, commitPath) {
			return syscall.EIO
		}
		return nil
	}))), syscall.EIO)
}

func TestLogOfConcord5NeedsNoRecord(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	l.marks.copy.close() // It now writes as that release does.
	write(t, l, &admitted)
	require.NoError(t, disk.Remove(commitPath))
	overwrite(t, disk, copyPath, nil)
	require.ErrorAs(t, checked(t, disk), new(*CorruptError), "the copy shows that a later release has had the log")
	require.NoError(t, disk.Remove(copyPath))
	require.Equal(t, l.State(), reopen(t, disk).State())
}

func TestLastBatchAfterACompactionDoesNotCostTheLog(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := marked(t, disk)
	require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: l.State().LastIndex - 1, Term: 1}))
	want := all(t, l)
	zeroLastBatch(t, disk, l)
	require.Equal(t, want, all(t, reopen(t, disk)))
}

// After a rollback, concord.5 drops a damaged batch, and leaves the copy ahead of the log.
func TestStaleCopyDoesNotOverruleCommit(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	zeroLastBatch(t, disk, marked(t, disk))
	stale := fileOf(t, disk, copyPath)
	require.NoError(t, reopen(t, disk).Write(Task{Mark: markAt(3)}))
	overwrite(t, disk, copyPath, stale)
	require.Equal(t, *markAt(3), reopen(t, disk).Mark())
}
