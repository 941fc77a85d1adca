package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"concord/internal/checksum"
	"concord/node"
	"concord/node/runner"
	"concord/raft"
)

// A log whose end is unknown may lack the entries that added other servers. So a cluster's only server needs a proof
// outside its log. That is an empty list of other servers with its checksum, which no damage makes of a longer list.

func (d *Dir) otherServersFile() string { return filepath.Join(d.path, "serf", node.SavedServers) }

func (d *Dir) provesOnlyServer() bool {
	list, _ := os.ReadFile(d.otherServersFile()) // An unreadable file is no proof.
	return bytes.Equal(list, checksum.Append(nil))
}

// noteOnlyServer stores that proof, or removes it. Only a node that bootstraps overwrites it when it meets another server.
func (d *Dir) noteOnlyServer(s Start, found raft.InitialState) error {
	only := s.Bootstraps && s.isSoleMember(found)
	if !only && d.provesOnlyServer() {
		return remove(d.otherServersFile())
	}
	if _, err := os.Stat(d.otherServersFile()); only && errors.Is(err, fs.ErrNotExist) {
		_ = runner.WriteFile(d.otherServersFile(), nil) // A full disk must not prevent the start, and the next one tries again.
	}
	return nil
}

// giveUpUnknownEnd lets a cluster's only server start with a log that has lost all records of its end.
func (d *Dir) giveUpUnknownEnd(s Start) {
	if s.Bootstraps && d.provesOnlyServer() && s.Volume.GiveUpLogEnd(d.Server()) {
		s.Log.Error("agent: the Raft log has lost COMMIT and its copy, so it may lack its last writes. The cluster has no " +
			"other server, so this one goes on. Test the disk")
	}
}
