package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"concord/raft"
)

// errUnusable says that the file for a follower is damaged, missing or unreadable.
var errUnusable = errors.New("cannot verify the file")

// promptAttempts is how many transfers to a follower begin without a pause.
const promptAttempts = 3

// attempts are the transfers that have begun since a follower needs a snapshot.
type attempts struct {
	count  int
	nextAt time.Duration
}

// replaceSnapshot has the machine's state written again, and lets the follower wait for that. A disk that damages each
// new file gets the pauses of failed snapshots.
func (s *server) replaceSnapshot(r raft.ChunkRead, cause error) {
	sn, t := &s.snapshots, &s.transfers
	s.warn("this server's snapshot is damaged, and is replaced from the state machine: check the disk", "error", cause)
	if s.hasFileToSend() { // otherwise another follower's transfer has found the same damage
		if t.replacements > 0 {
			s.pauseSnapshots(t.replacements)
		}
		t.replacements++
		s.counters.FailedSnapshots++
	}
	if sn.damaged, t.exported = s.applier.durable == nil, 0; s.leads() {
		t.waiting = append(t.waiting, r)
	}
}

// mayBegin counts a transfer, or holds it back. Raft begins again at once after a refusal, however often that comes.
func (s *server) mayBegin(r raft.ChunkRead) bool {
	t := &s.transfers
	a := t.attempts[r.For]
	if a.count >= promptAttempts && s.now < a.nextAt {
		if a.count == maxRetryShift {
			s.warn("transfers of the snapshot keep failing, and are retried slowly: see the follower's log",
				"follower", s.directory.of(r.For))
		}
		t.held = append(t.held, r)
		return false
	}
	if t.attempts == nil {
		t.attempts = map[raft.ID]attempts{}
	}
	t.attempts[r.For] = attempts{a.count + 1, s.now + s.cfg.Raft.HeartbeatInterval<<min(a.count, maxRetryShift)}
	return true
}

// retryHeld forgets the attempts of all but the present receivers, and begins the transfers whose pause is over.
func (s *server) retryHeld(receivers []raft.ID) {
	t := &s.transfers
	maps.DeleteFunc(t.attempts, func(id raft.ID, _ attempts) bool { return !slices.Contains(receivers, id) })
	s.readChunks(&t.held)
}
