package wal

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/files"
	"concord/store/files/pebblefs"
)

var admitted = raft.HardState{Term: 3, Admission: raft.Position{Index: 900, Term: 3}}

// The power fails at each operation of the first write in turn.
func TestNoEntryWithoutItsAdmission(t *testing.T) {
	t.Parallel()
	mem := vfs.NewCrashableMem()
	var crashed []vfs.FS
	armed := false
	l := reopen(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(errorfs.Op) error {
		if armed {
			crashed = append(crashed, mem.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	})))
	armed = true
	write(t, l, &admitted, entry(1, 1, "a"))
	begun := 0
	for _, disk := range append(crashed, mem.CrashClone(vfs.CrashCloneCfg{})) {
		if s := reopen(t, disk).State(); s.LastIndex > 0 {
			require.Equal(t, admitted, s.HardState)
			begun++
		}
	}
	require.NotZero(t, begun)
	require.Less(t, begun, len(crashed))
}

func TestAdmissionStaysUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := reopen(t, disk)
	write(t, l, &admitted)
	for i := range uint64(50) {
		write(t, l, nil, entry(i+1, 1, "several segments"))
	}
	require.NoError(t, l.CompactTo(raft.SnapshotMeta{Index: 40, Term: 1, Config: config}))
	l = reopen(t, disk)
	require.Equal(t, admitted, l.State().HardState)
	write(t, l, &raft.HardState{Term: 4})
	require.Equal(t, raft.HardState{Term: 4}, reopen(t, disk).State().HardState)
}

func TestDamagedAdmissionIsNeverMisread(t *testing.T) {
	t.Parallel()
	disk := pebblefs.Adapt(vfs.NewMem())
	l, err := Open(disk, "log")
	require.NoError(t, err)
	write(t, l, &admitted, entry(1, 1, "a"))
	intact, err := files.Read(disk, l.admission.path)
	require.NoError(t, err)
	for bit := range 8 * len(intact) {
		text := bytes.Clone(intact)
		text[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, files.Replace(disk, l.admission.path, bytes.NewReader(text)))
		if p, err := l.admission.read(); err == nil {
			require.Equal(t, admitted.Admission, p)
		} else {
			require.ErrorAs(t, err, new(*CorruptError))
		}
	}
	require.NoError(t, files.Replace(disk, l.admission.path, bytes.NewReader(nil)))
	_, err = Open(disk, "log")
	require.ErrorAs(t, err, new(*CorruptError))
}
