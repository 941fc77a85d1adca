package pebblestore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/store"
)

type withoutLinks struct{ vfs.FS }

func (withoutLinks) Link(string, string) error { return os.ErrPermission }

type withoutFiles struct{ vfs.FS }

func (withoutFiles) Create(string, vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, os.ErrPermission
}

func TestCheckpointHasTheSpansAsTheyWere(t *testing.T) {
	t.Parallel()
	s, err := Open(t.TempDir(), Options{Splits: [][]byte{[]byte("b")}})
	require.NoError(t, err)
	defer s.Close()
	large := bytes.Repeat([]byte("v"), 64<<10) // for a blob file
	set := func(value []byte) {
		b := s.NewBatch()
		require.NoError(t, b.Set([]byte("a"), value))
		require.NoError(t, b.Set([]byte("b"), value))
		require.NoError(t, b.Commit(store.NoSync))
	}
	spans := []Span{{[]byte("a"), []byte("az")}}
	for _, on := range []vfs.FS{vfs.Default, withoutLinks{vfs.Default}} {
		set(large)
		dir := filepath.Join(t.TempDir(), "copy")
		require.Error(t, s.Checkpoint(withoutFiles{on}, dir, spans))
		require.NoError(t, s.Checkpoint(on, dir, spans), "a failure has not ended the store")
		set([]byte("later"))
		require.NoError(t, s.Flush())
		kept, err := OpenReadOnly(dir, Options{})
		require.NoError(t, err)
		got := map[string][]byte{}
		require.NoError(t, kept.Scan(nil, nil, func(k, v []byte) bool { got[string(k)] = bytes.Clone(v); return true }))
		require.Equal(t, map[string][]byte{"a": large}, got)
		require.NoError(t, kept.Close())
	}
}
