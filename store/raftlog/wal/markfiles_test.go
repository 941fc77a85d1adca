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
		if done[commitPath] != "" && done[copyPath] != "" && done[copyPath] != "flipped" {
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
	flip(t, disk, segmentPath(3), l.files.Extent().End-1)
	flip(t, disk, commitPath, markBytes-1)
	flip(t, disk, copyPath, markBytes-1)
	flip(t, disk, copyPath, int64(copyBytes-1))
	st := initialState(t, reopen(t, disk))
	require.Len(t, st.Entries, int(l.State().LastIndex)-1)
	require.Zero(t, st.Lost)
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
