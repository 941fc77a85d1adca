// Package salvage makes an archive of what is readable in the data directory of a stopped server, and lists what is
// not. It copies the state's readable records into a temporary store, and applies the log there. So it changes nothing
// in the directory.
package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/agent/node/datadir"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// Report says where an archive comes from, and what it may lack.
type Report struct {
	// State and Log are the folders that were used; empty: none was.
	State, Log string
	// Term and Index are those of the last entry in the archive; 0: they are unknown.
	Term, Index uint64
	// Unreadable are the records that may be missing.
	Unreadable []catalog.Loss
	// Doubtful are those of entries that depend on something unreadable. They may differ from what the cluster had.
	Doubtful []catalog.Loss
	// LostWrites says why the newest writes may be missing; nil: the log was applied to its end.
	LostWrites error
}

// IsWhole tells whether the archive has all that the server had.
func (r *Report) IsWhole() bool { return r.LostWrites == nil && len(r.Unreadable)+len(r.Doubtful) == 0 }

// MayGrantAccess tells whether something may be lost that denies or revokes access.
func (r *Report) MayGrantAccess() bool {
	return r.LostWrites != nil ||
		slices.ContainsFunc(slices.Concat(r.Unreadable, r.Doubtful), func(l catalog.Loss) bool { return l.Guards })
}

// Read salvages a data directory. It keeps temporary files in tempDir, and passes the bytes that it reads to progress.
func Read(dataDir, tempDir string, progress io.Writer) (*archive.Saved, *Report, error) {
	dir, err := datadir.OpenExisting(dataDir)
	if err != nil {
		return nil, nil, err
	}
	defer dir.Close()
	folder := source(dir)
	r := &Report{State: filepath.Join(folder, "state")}
	s, err := copyState(folder, tempDir, progress)
	if all := longestTail(folder, dir.Server(), raft.Position{}); len(all.entries) > 0 && (err != nil || s.isWorseThan(all)) {
		s.close()
		r.State = ""
		s, err = emptyState(tempDir)
	}
	defer s.close()
	if err != nil {
		return nil, nil, fmt.Errorf("no state is readable in %s, and no log begins with the first entry: use another "+
			"server, or a backup: %w", folder, err)
	}
	if r.Unreadable, err = s.losses(); err != nil {
		return nil, nil, err
	}
	r.LostWrites = errors.New("the record of the state's last entry is unreadable, so the log was not applied")
	if at := s.machine.Applied(); s.located {
		// Like a recovery, this includes entries that may not be committed, because they may also have been acknowledged.
		t := longestTail(folder, dir.Server(), raft.Position{Index: at.Index, Term: at.Term})
		r.Log, r.LostWrites, r.Term, r.Index = t.path, t.lost, t.end.Term, t.end.Index
		if r.Doubtful, err = s.apply(t.entries, progress); err != nil {
			return nil, nil, err
		}
	}
	saved, err := archive.Save(context.Background(), offline{s}, wire.Stale, tempDir)
	return saved, r, err
}

// source returns the folder with the server's last state.
func source(dir *datadir.Dir) string {
	if needed := dir.NeededCopy(); needed != "" && hasOvertaken(dir.Server(), needed) {
		return dir.Server() // an earlier release has refilled it, and has left the mark
	}
	if hasTables(dir.Server()) || len(readTail(dir.Server(), raft.Position{}).entries) > 0 {
		return cmp.Or(dir.NeededCopy(), dir.Server())
	}
	return cmp.Or(dir.NewestCopy(), dir.Server()) // earlier releases mark no copy as needed
}

// hasOvertaken tells whether a server's state is newer than the state and the log of a copy.
func hasOvertaken(server, copied string) bool {
	index := appliedIndex(server)
	return index > appliedIndex(copied) && index > readTail(copied, raft.Position{Index: index}).last
}

// offline responds to the requests of archive.Save from a state.
type offline struct{ *state }

func (o offline) Do(_ context.Context, req *wire.Request) *wire.Response {
	if req.Read == nil {
		return &wire.Response{Reply: &wire.Reply{Cluster: o.machine.Applied().Config.Cluster}}
	}
	if q, ok := req.Read.Query.(*catalog.SnapshotQuery); ok {
		q.Keep = false // the state is closed before the archive is written
	}
	task := node.ReadTask{Query: req.Read.Query, Response: &wire.Response{}}
	node.ReadFrom(o.machine, &task)
	return task.Response
}
