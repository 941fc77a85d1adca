package datadir

import (
	"bytes"
	"os"
	"path/filepath"

	"concord/agent/node/runner"
	"concord/internal/text/checksum"
)

// A log whose end is unknown may lack the entries that added other servers. So a cluster's only server needs a proof
// outside its log: a file with its ID, which is removed before the log names another server.

func (d *Dir) onlyServerFile() string { return filepath.Join(d.path, "serf", "only-server") }

func (d *Dir) provesOnlyServer(s Start) bool {
	proof, _ := os.ReadFile(d.onlyServerFile()) // An unreadable file is no proof.
	return bytes.Equal(proof, checksum.Append([]byte(s.NodeID+"\n")))
}

// noteOnlyServer stores that proof, or removes it.
func (d *Dir) noteOnlyServer(s Start, disk *runner.Disk) error {
	removeProof := func() error { return remove(d.onlyServerFile()) }
	if !s.Bootstraps || !s.isSoleMember(disk.Initial().Raft) {
		return removeProof()
	}
	disk.BeforeOthers = removeProof
	if !d.provesOnlyServer(s) {
		// A full disk must not prevent the start, and the next one tries again.
		_ = runner.WriteFile(d.onlyServerFile(), []byte(s.NodeID+"\n"))
	}
	return nil
}

// giveUpUnknownEnd lets a cluster's only server start with a log that has lost all records of its end. An earlier release
// leaves the proof in place when others join, so the server must not have met any either.
func (d *Dir) giveUpUnknownEnd(s Start) {
	if s.Bootstraps && s.Alone && d.provesOnlyServer(s) && s.Volume.GiveUpLogEnd(d.Server()) {
		s.Log.Error("agent: the Raft log has lost COMMIT and its copy, so it may lack its last writes. The cluster has no " +
			"other server, so this one goes on. Test the disk")
	}
}
