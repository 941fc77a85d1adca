package replica

import (
	"fmt"
	"slices"
	"time"

	"concord/raft"
	"concord/store/raftlog/wal"
)

// This file decides what happens when a cluster meets the successor that Recover has made of one of its servers.

const (
	// patienceTimeouts is for how many election timeouts a cluster without a leader may only be in an election.
	patienceTimeouts = 25
	// pollTimeouts is for how many a server asks the other members before it stops for a successor.
	pollTimeouts = 10
	// maxRemembered bounds each list of clusters or servers in this file.
	maxRemembered = 8
)

// logEnd is the last entry of a log in a cluster.
type logEnd struct {
	Cluster     string
	Term, Index uint64
}

// covers tells whether a log is at least as up to date as another (section 5.4.1 of the Raft paper).
func (e logEnd) covers(other logEnd) bool {
	return e.Cluster == other.Cluster && (e.Term > other.Term || e.Term == other.Term && e.Index >= other.Index)
}

// succession is what a server knows while it decides whether its cluster was replaced.
type succession struct {
	successors        []string      // that it has met, and that are no neighbours
	firstMet, lastMet time.Duration // any of them
	// Until these times the cluster counts as led: by what this server has seen, and by what other members say.
	ledUntil, vouchedUntil time.Duration
	announceAt             time.Duration // when a leader next tells the members of its neighbours
}

func remember[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list[max(0, len(list)+1-maxRemembered):], item)
}

func (s *server) timeouts(n time.Duration) time.Duration { return n * s.cfg.Raft.ElectionTimeout }

// succeeds tells whether a sender is of a cluster that this server's was recovered from.
func (s *server) succeeds(cluster string, sender raft.ID) bool {
	return s.foreign(cluster) && slices.Contains(s.backlog.removed, sender)
}

// replacement is the message that tells an old server of the recovery. It has the old cluster's ID, or would be dropped.
func (s *server) replacement(cluster string, to raft.ID) control {
	if slices.Contains(s.self.Neighbours, cluster) {
		s.warnOfNeighbour(cluster)
	} else {
		s.warn("a server from before the recovery runs: if it does not stop by itself, stop it, and keep its folder",
			"id", to)
	}
	return control{Type: replacedControl, To: to, Cluster: cluster, Successor: s.cluster(), Kept: s.applied.Kept}
}

// onPredecessor responds to a message of Raft from an old server.
func (s *server) onPredecessor(m *raft.Message, sender addr) {
	if m.Type == raft.MsgAppend || m.Type == raft.MsgSnapshot {
		s.addNeighbours(m.Cluster)
	}
	s.sendControl(sender, s.replacement(m.Cluster, m.From))
}

// onRemoved takes the news of a removal, or of a recovery.
func (s *server) onRemoved(c *control) {
	switch {
	case c.To != s.self.ID:
	case s.cluster() != "" && c.Successor != "":
		s.meetSuccessor(c.Successor, c.Kept, c.sender)
	default:
		s.leave()
	}
}

func (s *server) leave() {
	s.goals.removed(s.self.ID)
	s.stop(ErrRemoved)
}

// meetSuccessor stops this server if its cluster is lost. A server without a leader says hello again and again, which
// repeats the meeting, and polls the other members.
func (s *server) meetSuccessor(cluster string, kept logEnd, at addr) {
	u := &s.succession
	if slices.Contains(s.self.Neighbours, cluster) {
		s.warnOfNeighbour(cluster)
		s.announceNeighbours()
		return
	}
	if !s.mayBeReplaced() {
		u.successors, u.firstMet = nil, s.now
	}
	u.successors, u.lastMet = remember(u.successors, cluster), s.now
	if s.view.Leader != "" {
		return
	}
	s.warn("this server's cluster was recovered elsewhere, so it stops unless it finds a leader", "successor", at)
	switch st := s.raft.Status(); {
	case !s.abstains() || s.now-u.firstMet < s.timeouts(pollTimeouts):
	case kept.covers(logEnd{s.cluster(), st.LastTerm, st.LastIndex}):
		s.leave()
	default: // programs delete their folder after ErrRemoved
		s.stop(fmt.Errorf("met a recovered server at %s: %w", at, ErrReplaced))
	}
}

// mayBeReplaced tells whether a successor runs that this server may have to stop for.
func (s *server) mayBeReplaced() bool {
	return len(s.succession.successors) > 0 && s.now-s.succession.lastMet < s.timeouts(pollTimeouts)
}

// abstains tells whether this server must stay out of elections. Lost servers that return together would otherwise
// elect a leader while they poll each other.
func (s *server) abstains() bool {
	return s.mayBeReplaced() && s.view.Leader == "" && s.now >= max(s.succession.ledUntil, s.succession.vouchedUntil)
}

func isOfElection(m *raft.Message) bool {
	return m.Type == raft.MsgPreVote || m.Type == raft.MsgPreVoteReply || m.Type == raft.MsgVote ||
		m.Type == raft.MsgVoteReply
}

// stayIfLed makes neighbours of the successors, once a quorum has followed a leader after the meeting.
func (s *server) stayIfLed() {
	if s.view.Leader == "" {
		return
	}
	u := &s.succession
	u.ledUntil = s.now + s.timeouts(patienceTimeouts)
	if s.mayBeReplaced() && (s.raft.Fresh() > u.firstMet || s.leads() && s.members().Voters() == 1) {
		s.addNeighbours(slices.Clone(u.successors)...)
		s.announceNeighbours()
	}
}

// onMembersStatus takes over what another member knows of leaders and neighbours.
func (s *server) onMembersStatus(c *control) {
	if c.Server != "" || c.Led {
		s.succession.vouchedUntil = s.now + s.timeouts(pollTimeouts)
	}
	s.addNeighbours(c.Neighbours...)
}

// addNeighbours saves that clusters run beside this one, so that no election or restart ends it later.
func (s *server) addNeighbours(clusters ...string) {
	u := &s.succession
	for _, cluster := range clusters[:min(len(clusters), maxRemembered)] {
		u.successors = slices.DeleteFunc(u.successors, func(other string) bool { return other == cluster })
		if !slices.Contains(s.self.Neighbours, cluster) {
			s.self.Neighbours = remember(s.self.Neighbours, cluster)
			s.writes.Add(s.now, s, wal.Task{Promise: s.self.encode()}, nil)
		}
	}
}

// announceNeighbours tells the followers, which meet a successor themselves only when they have lost their leader.
func (s *server) announceNeighbours() {
	if !s.leads() || s.now < s.succession.announceAt {
		return
	}
	s.succession.announceAt = s.now + s.cfg.Raft.ElectionTimeout
	for _, f := range s.raft.Status().Followers {
		s.sendControl(s.directory.of(f.ID), control{Type: statusControl, To: f.ID, Server: s.self.ID})
	}
}

func (s *server) warnOfNeighbour(cluster string) {
	s.warn("Recover was called although the cluster had a leader, and now two clusters accept writes: "+keepOneCluster,
		"cluster", s.cluster(), "other", cluster)
}
