package replica

import (
	"errors"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/raft/progress"
	"concord/replica/logwriter"
	"concord/store/raftlog/wal"
)

// transfers are the snapshots that a leader sends and a follower receives.
type transfers struct {
	// The folder of a durable machine has no snapshot, so the leader exports one while followers need it.
	waiting  []raft.ChunkRead
	exported uint64 // the index of that file; 0: there is none

	replacements int // of damaged files, since one was last whole
	attempts     map[raft.ID]attempts
	held         []raft.ChunkRead // wait for the pause between two attempts
	refused      bool             // this server has refused a snapshot, and installed none since

	sweepAt time.Duration    // when to close the files that no follower needs any more
	last    *raft.ChunkWrite // the last chunk from the leader, while it waits for the state machine
	// installing keeps other jobs from the machine. It is not watched for stalls: a large snapshot takes long to sync and
	// to restore, and a leader installs none.
	installing bool
}

func (s *server) hasFileToSend() bool {
	if s.applier.durable == nil {
		return !s.snapshots.damaged
	}
	return s.transfers.exported != 0 && s.transfers.exported+1 >= s.raft.Status().FirstIndex
}

// readChunks empties a list of reads that have waited. Each may have to wait again.
func (s *server) readChunks(list *[]raft.ChunkRead) {
	reads := *list
	*list = nil
	for _, r := range reads {
		s.readChunk(r)
	}
}

func (s *server) readChunk(r raft.ChunkRead) {
	if s.doubtsSnapshot() {
		s.raft.ChunkRead(s.now, r, raft.SnapshotMeta{}, nil, nil, false, errDisputed)
		return
	}
	t, name := &s.transfers, snapshotName
	t.sweepAt = min(t.sweepAt, s.now+s.cfg.Raft.ElectionTimeout)
	if s.applier.durable != nil {
		name = outgoingName
	}
	begins := len(r.Cursor) == 0
	if begins && !s.hasFileToSend() {
		t.waiting = append(t.waiting, r)
		return
	}
	if begins && !s.mayBegin(r) {
		return
	}
	var meta raft.SnapshotMeta
	var data, next []byte
	size := s.cfg.messageBytes()
	s.storeJob(func(store *snapshotStore) (err error) {
		meta, data, next, err = store.readChunk(name, r, size)
		return err
	}, func(err error) {
		switch {
		case errors.Is(err, errUnusable):
			s.replaceSnapshot(r, err)
			return
		case err == nil && begins:
			t.replacements = 0
		case err != nil:
			s.warn("cannot read the snapshot for a follower, and will retry", "follower", s.directory.of(r.For),
				"error", err)
		}
		s.raft.ChunkRead(s.now, r, meta, data, next, next == nil, err)
	})
}

// export writes a snapshot of a durable machine for the followers that wait for one. A file, unlike a stream, lets
// lost chunks be read again, and releases the machine's snapshot at the speed of the disk.
func (s *server) export() {
	s.capture(func(c *contents) {
		s.writeSnapshot(outgoingName, c, func() {
			t := &s.transfers
			t.exported, t.sweepAt = c.Meta.Index, s.now+s.cfg.Raft.ElectionTimeout
			s.readChunks(&t.waiting)
		})
	})
}

// sweep gives back the room of the snapshots that were sent, or whose followers are gone.
func (s *server) sweep() {
	t := &s.transfers
	if s.now < t.sweepAt {
		return
	}
	var receivers []raft.ID
	for _, f := range s.raft.Status().Followers {
		if f.State == progress.Snapshot && s.now-f.LastContact <= logwriter.CatchUpContact {
			receivers = append(receivers, f.ID)
		}
	}
	defer s.retryHeld(receivers)
	unused := len(receivers) == 0 && t.exported != 0
	if t.sweepAt = s.now + s.cfg.Raft.ElectionTimeout; len(receivers) == 0 {
		t.sweepAt, t.exported = protocol.Never, 0
	}
	if len(s.snapshots.jobs) > 0 && len(receivers) > 0 { // a long job must not let these pile up
		return
	}
	s.storeJob(func(store *snapshotStore) error {
		store.closeSending(func(id raft.ID) bool { return !slices.Contains(receivers, id) })
		if unused {
			return store.remove(outgoingName)
		}
		return nil
	}, func(err error) {
		if err != nil {
			s.warn("cannot delete a snapshot that was sent", "error", err)
		}
	})
}

// writeChunk saves a chunk from the leader. The last one waits until the state machine is idle.
func (s *server) writeChunk(w raft.ChunkWrite) {
	if w.Done {
		s.transfers.last = &w
		return
	}
	s.storeJob(func(store *snapshotStore) error { return store.writeChunk(&w) }, func(err error) { s.chunkWritten(w, err) })
}

func (s *server) chunkWritten(w raft.ChunkWrite, err error) {
	switch {
	case errors.Is(err, errCorruptSnapshot):
		s.transfers.refused = true
		s.warn("refused the leader's snapshot, and will get it again", "error", err)
	case err != nil:
		s.stop(err)
		return
	}
	s.raft.ChunkWritten(s.now, w, err)
}

// install completes the leader's snapshot, restores the machine from it, and then empties the log.
func (s *server) install() {
	w, f := *s.transfers.last, s.folder
	s.transfers.last = nil
	var saved snapshot
	var restoring error
	s.transfers.installing, s.begun = true, s.now
	if !s.transfers.refused {
		s.env.Log.Info("replica: installing the leader's snapshot", "server", s.env.Self, "index", w.Meta.Index)
	}
	s.storeJob(func(store *snapshotStore) error {
		err := store.writeChunk(&w)
		if err == nil {
			saved, restoring = f.load()
		}
		return err
	}, func(err error) {
		switch {
		case restoring != nil:
			s.stop(restoring)
		case err != nil:
			s.transfers.installing = false
			s.chunkWritten(w, err)
		default:
			s.writes.Add(s.now, s, wal.Task{Reset: &saved.meta}, func() { s.installed(w, saved) })
		}
	})
}

func (s *server) installed(w raft.ChunkWrite, saved snapshot) {
	seen := s.applied.Clock
	s.transfers.installing, s.transfers.refused = false, false
	s.adopt(saved, saved.meta)
	s.counters.InstalledSnapshots++
	s.env.Log.Info("replica: installed the leader's snapshot", "server", s.env.Self, "commands", s.applied.Commands)
	s.raft.ChunkWritten(s.now, w, nil)
	s.commands.settleAll(&s.applier.ledger, seen)
}
