package replica

import (
	"cmp"
	"fmt"
	"slices"

	"concord/raft"
	"concord/store/raftlog/wal"
)

// This file forms a cluster without a name from the Peers of its first servers. Form needs none of it.

// blank is a peer that has no cluster.
type blank struct {
	id    raft.ID
	doubt bool
	state *digest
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

// digest is nil if the machine's snapshots fail, or differ from each other, as they do with a time or a nonce.
func (s *server) digest() *digest {
	a := s.applier
	if a.durable != nil {
		return &digest{Bytes: int64(s.opened)}
	}
	var samples [2]digest
	for i := range samples {
		c := a.capture()
		failed := c.state == nil
		if !failed {
			_, err := c.state.WriteTo(&samples[i])
			failed = err != nil
		}
		c.release()
		if a.view = nil; failed {
			return nil
		}
	}
	if samples[0] != samples[1] {
		return nil
	}
	return &samples[0]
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
		k.blank[c.sender] = blank{c.From, c.Doubt, c.State}
		s.maybeFound()
	case s.mayForm():
		k.mismatch = fmt.Sprintf("%s has the Peers %v, and this server has %v", c.sender, c.Peers, s.env.Peers)
	}
}

// obstacle says why the first servers must not form a cluster yet; "": they may.
func (s *server) obstacle() string {
	k := &s.seeker
	var silent []addr
	doubter := k.claimant(unknownFounders)
	for _, peer := range s.env.Peers {
		if b, responded := k.blank[peer]; !responded && peer != s.env.Self {
			silent = append(silent, peer)
		} else if responded && !b.doubt { // that cluster does not know all of these Peers, so they did not form it
			doubter = ""
		}
	}
	switch claimant := max(k.claimant(ownCluster), doubter); {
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

// statesDiffer tells whether a new cluster would overwrite a state that was loaded into a machine. It begins with the
// state of the first peer. The others may differ from that only if they agree on a smaller one, such as the empty.
func (s *server) statesDiffer() bool {
	var first, others *digest
	for i, peer := range s.env.Peers {
		state := s.seeker.blank[peer].state
		if peer == s.env.Self {
			state = s.seeker.state
		}
		switch {
		case i == 0 || state == nil:
			first = cmp.Or(first, state)
		case others != nil && *others != *state:
			return true
		default:
			others = state
		}
	}
	return first != nil && others != nil && *first != *others && first.Bytes <= others.Bytes
}

func (s *server) whyNotFormed() string {
	return cmp.Or(s.obstacle(), "the new cluster is being formed")
}

// maybeFound forms a cluster at the first of the peers, if none of them has one. It first listens for a cluster that
// claims its address, because all peers may have lost their disks.
func (s *server) maybeFound() {
	k := &s.seeker
	switch {
	case !s.mayForm() || s.env.Peers[0] != s.env.Self || len(k.contacts) > 0 || k.confirmed != 0 || s.obstacle() != "":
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
