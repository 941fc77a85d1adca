package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"concord/raft"
	"concord/store/raftlog/wal"
)

// This file forms a cluster without a name from the Peers of its first servers. Form needs none of it.

// blank is a peer that has no cluster.
type blank struct {
	id      raft.ID
	claimed bool // a cluster of unknown founders claims the peer's address
	state   *digest
	// restored describes that state as this server's machine writes it; nil: not tried.
	restored *digest
}

// digest describes the state that a first server's machine holds. It ignores the order of the bytes, because equal
// maps are often written in different orders.
type digest struct {
	Bytes int64
	Sum   uint64
}

func (d *digest) Write(p []byte) (int, error) {
	for _, b := range p {
		x := (uint64(b) + 1) * 0x9e3779b97f4a7c15
		d.Sum += (x ^ x>>29) * 0xbf58476d1ce4e5b9
	}
	d.Bytes += int64(len(p))
	return len(p), nil
}

// maxShownBytes is the largest snapshot that first servers show each other. It has to fit into a control.
const maxShownBytes = maxControlBytes / 2

// sampler takes a snapshot's digest, and keeps the bytes of a small one.
type sampler struct {
	digest
	snapshot []byte
}

func (w *sampler) Write(p []byte) (int, error) {
	if w.Bytes+int64(len(p)) <= maxShownBytes {
		w.snapshot = append(w.snapshot, p...)
	} else {
		w.snapshot = nil
	}
	return w.digest.Write(p)
}

// sample describes the machine's state now. It is nil if the snapshot fails.
func (s *server) sample() (state *digest, snapshot []byte) {
	a, w := s.applier, new(sampler)
	if a.durable != nil {
		return &digest{Bytes: int64(s.opened)}, nil
	}
	c := a.capture()
	defer c.release()
	if a.view = nil; c.state == nil {
		return nil, nil
	}
	if _, err := c.state.WriteTo(w); err != nil {
		return nil, nil
	}
	return new(w.digest), w.snapshot
}

// mayTryState tells whether to try a peer's snapshot, as the last resort. Once a cluster was chosen, the machine
// belongs to the job that installs its state.
func (s *server) mayTryState(c *control) bool {
	k := &s.seeker
	return c.State != nil && c.Snapshot != nil && k.snapshot != nil && k.confirmed == 0 &&
		k.resampled && !k.varies && s.statesDiffer()
}

// tryState restores the machine from a peer's snapshot, describes the result, and restores its own state again. What a
// snapshot says about its writer, such as a name, is no part of the state, and so drops out of the comparison.
func (s *server) tryState(c *control) *digest {
	a, k := s.applier, &s.seeker
	var theirs *digest
	_ = a.change(func() error { // a snapshot that this machine refuses is of another state, and stops nothing
		if a.machine.Restore(bytes.NewReader(c.Snapshot)) != nil {
			theirs = c.State
		}
		return nil
	})
	if theirs == nil {
		theirs, _ = s.sample()
	}
	if err := a.restore(a.ledger, bytes.NewReader(k.snapshot)); err != nil {
		s.stop(err)
		return nil
	}
	own, _ := s.sample() // a Restore may change how a state is written, as that of a nil map
	k.state = cmp.Or(own, k.state)
	return theirs
}

// resampleAfter lets the seconds in a snapshot's timestamp change.
const resampleAfter = time.Second

// resample finds out whether the snapshots of one state differ, as they do with a time or a nonce.
func (s *server) resample() {
	if k := &s.seeker; !k.resampled && s.now-k.started > resampleAfter && s.statesDiffer() {
		k.resampled = true
		if again, _ := s.sample(); again != nil {
			k.varies = *again != *k.state
		}
	}
}

// mayForm tells whether this is one of the first servers of a cluster without a name, and has none yet.
func (s *server) mayForm() bool {
	return s.cluster() == "" && s.name() == "" && slices.Contains(s.env.Peers, s.env.Self)
}

func (s *server) onBlank(c *control) {
	switch k := &s.seeker; {
	case c.Joins != "":
		delete(k.blank, c.sender)
	case slices.Equal(c.Peers, s.env.Peers):
		b := blank{id: c.From, claimed: c.Claimed, state: c.State}
		if before := k.blank[c.sender]; before.restored != nil && c.State != nil && *before.state == *c.State {
			b.restored = before.restored
		}
		if k.blank[c.sender] = b; b.restored == nil && s.mayTryState(c) {
			b.restored = s.tryState(c)
			k.blank[c.sender] = b
		}
		s.maybeFound()
	case s.mayForm():
		k.mismatch = fmt.Sprintf("%s has the Peers %v, and this server has %v", c.sender, c.Peers, s.env.Peers)
	}
}

// obstacle says why the first servers must not form a cluster yet; "": they may.
func (s *server) obstacle() string {
	k := &s.seeker
	var silent []addr
	unknown := k.claimant(unknownFounders)
	for _, peer := range s.env.Peers {
		if b, responded := k.blank[peer]; !responded && peer != s.env.Self {
			silent = append(silent, peer)
		} else if responded && !b.claimed { // that cluster does not know all of these Peers, so they did not form it
			unknown = ""
		}
	}
	switch claimant := max(k.claimant(ownCluster), unknown); {
	case claimant != "":
		return fmt.Sprintf("these Peers may have formed the cluster of %s before: to join it, call Add there or make "+
			"that server the only peer; for a new cluster, call Form", claimant)
	case len(silent) > 0 && k.mismatch != "":
		return "the first servers need the same Peers and Cluster, but " + k.mismatch
	case len(silent) > 0:
		return fmt.Sprintf("a new cluster needs all of its Peers, and %v have not responded", silent)
	case s.statesDiffer():
		return "the machines of the first servers hold different states, and all but one would be lost: call Form at " +
			"the server whose state is right"
	}
	return ""
}

// slackBytes is by how much the snapshots of one state may differ in size if they have a time or a nonce.
const slackBytes = 64

// statesDiffer tells whether a new cluster would overwrite a state that was loaded into a machine. It begins with the
// state of the first peer. The others may differ from that only if they agree on a smaller one, such as the empty.
func (s *server) statesDiffer() bool {
	k := &s.seeker
	var states []digest
	for _, peer := range s.env.Peers {
		state := cmp.Or(k.blank[peer].restored, k.blank[peer].state)
		if peer == s.env.Self {
			state = k.state
		}
		if state != nil {
			states = append(states, *state)
		} else if peer == s.env.Self || len(states) == 0 {
			return false
		}
	}
	first := states[0]
	return slices.ContainsFunc(states[1:], func(other digest) bool {
		if k.varies {
			return other.Bytes > first.Bytes+slackBytes
		}
		return other != states[1] || other != first && other.Bytes >= first.Bytes
	})
}

func (s *server) whyNotFormed() string {
	return cmp.Or(s.obstacle(), "the new cluster is being formed")
}

// maybeFound forms a cluster at the first of the peers, if none of them has one. It first listens for a cluster that
// claims its address, because all peers may have lost their disks.
func (s *server) maybeFound() {
	if !s.mayForm() || s.stopped {
		return
	}
	s.resample()
	switch k := &s.seeker; {
	case s.env.Peers[0] != s.env.Self || len(k.contacts) > 0 || k.confirmed != 0 || s.obstacle() != "":
	case s.now-k.started < s.cfg.Raft.ElectionTimeout:
	case len(s.writes.Pending) == 0 && len(s.snapshots.jobs) == 0:
		if err := s.found(); err != nil {
			s.stop(err)
		}
	}
}

// found saves the machine's state as the first one. The other servers get it as a snapshot.
func (s *server) found() error {
	config := raft.Configuration{Cluster: randomName(s.env)}
	s.seeker.blank[s.env.Self] = blank{id: s.self.ID}
	for _, peer := range s.env.Peers {
		var err error
		voter := raft.Server{ID: s.seeker.blank[peer].id, Address: string(peer)}
		if config, err = config.With(raft.Change{Type: raft.AddVoter, Server: voter}); err != nil {
			return err
		}
	}
	if s.log.State().HardState.Term == 0 {
		if err := s.log.Write(wal.Task{HardState: &raft.HardState{Term: 1}}); err != nil {
			return err
		}
	}
	s.applier.summary = summary{Meta: raft.SnapshotMeta{Index: 1, Term: 1, Config: config, ConfigIndex: 1},
		Commands: s.opened, Founders: s.env.Peers}
	if _, err := s.saveState(); err != nil {
		return err
	}
	s.env.Log.Info("replica: formed a new cluster", "server", s.env.Self, "voters", s.env.Peers)
	return s.resume()
}
