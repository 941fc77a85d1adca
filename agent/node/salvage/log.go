package salvage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"concord/raft"
	"concord/store/files"
	"concord/store/raftlog/wal"
)

// tail is what a log has behind a state.
type tail struct {
	path    string
	entries []raft.Entry
	end     raft.Position // of the state with these entries
	last    uint64        // of the log, also if that does not continue the state
	lost    error         // why further entries may be missing
}

// readTail reads the log of a server's folder.
func readTail(folder string, state raft.Position) tail {
	t := tail{path: filepath.Join(folder, "raft"), end: state}
	found, err := wal.Salvage(files.OS, t.path, state.Index)
	t.last = found.LastIndex
	if n := len(found.Entries); n > 0 && found.Entries[0].Index == state.Index+1 && found.Entries[0].Term >= state.Term {
		t.entries, t.end = found.Entries, raft.Position{Index: found.Entries[n-1].Index, Term: found.Entries[n-1].Term}
	}
	switch corrupt, ok := errors.AsType[*wal.CorruptError](err); {
	case ok: // its advice is for a cluster that has the data
		t.lost = fmt.Errorf("the log in %s is damaged (%s)", t.path, corrupt.Reason)
	case err != nil:
		t.lost = err
	case found.LastIndex != t.end.Index:
		t.lost = fmt.Errorf("the log in %s does not continue the state after entry %d", t.path, t.end.Index)
	case found.LostLastBatch:
		t.lost = fmt.Errorf("the last batch of the log in %s is damaged", t.path)
	}
	return t
}

// longestTail compares the log that was set aside with a state, if any was, and the one that the server has now.
func longestTail(folder, server string, state raft.Position) tail {
	own := readTail(server, state)
	if _, err := os.Stat(filepath.Join(folder, "raft")); folder == server || os.IsNotExist(err) {
		return own
	}
	aside := readTail(folder, state)
	if aside.end.Before(own.end) {
		own.lost = errors.Join(own.lost, aside.lost) // it may not have caught up yet
		return own
	}
	if own.last > aside.end.Index { // the server has gone on since
		aside.lost = errors.Join(aside.lost, own.lost)
	}
	return aside
}
