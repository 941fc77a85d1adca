package runner

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/node/replaced"
	"concord/raft"
	"concord/store"
	"concord/store/raftlog"
)

// DryRun returns what a server would start with, from the log below dir and a state. It changes no file.
func (v Volume) DryRun(dir, nodeID string, state store.Store) (raftlog.State, raft.InitialState, error) {
	log, err := raftlog.Open(unchanging{v.fs()}, filepath.Join(dir, "raft"))
	if err != nil {
		return raftlog.State{}, raft.InitialState{}, err
	}
	d, err := open(&Disk{Log: log, Copies: replaced.InMemory(), stores: memoryStores{borrowed{state}}}, nodeID)
	if err != nil {
		return raftlog.State{}, raft.InitialState{}, err
	}
	return log.State(), d.found.Raft, d.Close()
}

// borrowed is a store that stays as it is when its machine closes.
type borrowed struct{ store.Store }

func (borrowed) Flush() error { return nil }
func (borrowed) Close() error { return nil }

// unchanging drops the writes with which a log tidies up when it is opened. The log reads none of them back.
type unchanging struct{ vfs.FS }

func (unchanging) Remove(string) error                { return nil }
func (unchanging) Rename(_, _ string) error           { return nil }
func (unchanging) MkdirAll(string, fs.FileMode) error { return nil }
func (unchanging) OpenDir(string) (vfs.File, error)   { return scratchFile() }

func (unchanging) Create(string, vfs.DiskWriteCategory) (vfs.File, error) { return scratchFile() }

func (u unchanging) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	f, err := u.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return scratchFile()
	}
	return unchangingFile{f}, err
}

func scratchFile() (vfs.File, error) {
	return vfs.NewMem().Create("scratch", vfs.WriteCategoryUnspecified)
}

// unchangingFile is open only for reading.
type unchangingFile struct{ vfs.File }

func (unchangingFile) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (unchangingFile) Sync() error                            { return nil }
func (unchangingFile) SyncData() error                        { return nil }
