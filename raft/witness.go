package raft

import (
	"cmp"
	"slices"
)

// A disk that was rolled back looks like that of a server which has merely lagged. Only the other servers can tell the
// difference, so they are witnesses of each other's disks. A committed entry never leaves an honest log, and so is proof.
// See "A disk that went back" in DESIGN.md.

// Testimony is what a server knows of how far the members' disks have come.
type Testimony struct {
	// Cluster is the name of the cluster that the testimony is about. A recovery renames the cluster, and so voids it.
	Cluster string
	// Disks are ordered by ID, and must not be changed. A position is zero if nothing is known of that member.
	Disks []Reach
}

// Reach says that a server has had a committed entry on its disk.
type Reach struct {
	ID ID
	Position
}

// RolledBack is the HardState.Admission of a server that was shown an entry which its disk has had, and now lacks. No log
// reaches this position.
var RolledBack = Position{Index: maxNumber, Term: maxNumber}

// testimoniesPerTimeout is how often a leader, or a server without one, testifies within the shortest election timeout.
const testimoniesPerTimeout = 3

// Testimony returns what the driver should store every few seconds, for InitialState.Testimony. It needs no sync: an
// older testimony only detects less.
func (n *Node) Testimony() Testimony {
	return Testimony{Cluster: n.config().Cluster, Disks: n.witnessed}
}

// reachOf is the last committed entry that a server is known to have had; zero: none.
func (n *Node) reachOf(id ID) Position {
	for i := range n.witnessed {
		if n.witnessed[i].ID == id {
			return n.witnessed[i].Position
		}
	}
	return Position{}
}

// witnessMembers notes how far the acknowledgements have come. An entry counts only if the follower knew it to be
// committed. Otherwise the follower might have lost it with its disk, and been admitted again before the commit.
func (n *Node) witnessMembers() {
	var room [16]Reach
	disks := room[:0]
	for _, s := range n.config().Servers {
		index := n.log.stable
		if f := n.follower(s.ID); f != nil {
			index = min(f.Match, f.committed)
		}
		index = min(index, n.log.committed)
		reach := Reach{ID: s.ID}
		if term, known := n.log.term(index); known {
			reach.Position = Position{Index: index, Term: term}
		}
		disks = append(disks, reach)
	}
	n.witness(disks)
}

// dueTestimony is what the leader's regular heartbeats pass on. Most have nothing, because the bytes grow with the
// square of the members.
func (n *Node) dueTestimony() []Reach {
	if n.now < n.lead.testifyAt {
		return nil
	}
	n.lead.testifyAt = n.now + n.cfg.ElectionTimeout/testimoniesPerTimeout
	return n.witnessed
}

// witness takes a list of all members. A new leader may know less about some than this server, or nothing.
func (n *Node) witness(disks []Reach) {
	var room [16]Reach
	merged := room[:0]
	for _, reach := range disks {
		if known := n.reachOf(reach.ID); reach.Before(known) {
			reach.Position = known
		}
		merged = append(merged, reach)
	}
	if !slices.Equal(merged, n.witnessed) {
		n.witnessed = slices.Clone(merged)
	}
}

func validDisks(disks []Reach) bool {
	return slices.IsSortedFunc(disks, func(a, b Reach) int { return cmp.Compare(a.ID, b.ID) }) &&
		!slices.ContainsFunc(disks, func(r Reach) bool { return r.Index >= maxNumber || r.Term >= maxNumber })
}

// awaitLeader times the next testimony. Without a leader, servers that went back together would hear from no witness
// before they elect one of their own.
func (n *Node) awaitLeader() {
	switch {
	case n.leader != "" || len(n.witnessed) == 0:
		n.timers.Clear(timerWitness)
	case n.timers.At(timerWitness) == Never:
		n.timers.Set(timerWitness, n.now+n.cfg.ElectionTimeout/testimoniesPerTimeout)
	}
}

func (n *Node) testify() {
	for _, reach := range n.witnessed {
		if reach.ID != n.cfg.ID && reach.Index > 0 {
			n.send(Message{Type: MsgWitness, To: reach.ID, Term: n.hs.Term})
		}
	}
	n.awaitLeader()
}

// hearWitness comes before all else that a message causes, whatever its type and term. It returns the entry that the
// message shows; zero: none, or one of another cluster.
func (n *Node) hearWitness(m *Message) Position {
	if m.Reached.Index == 0 || m.Cluster != "" && m.Cluster != n.config().Cluster {
		return Position{}
	}
	if n.hasForgotten(m.Reached) {
		n.beginRollback(Reach{ID: m.From, Position: m.Reached})
	}
	return m.Reached
}

func (n *Node) beginRollback(witness Reach) {
	n.hs.Admission, n.admission = RolledBack, admission{}
	n.out.witness = witness
	if n.role != Follower {
		n.becomeFollower(n.hs.Term, "")
	}
}

// hasForgotten tells whether this server lacks a committed entry that it has had, without knowing that.
func (n *Node) hasForgotten(had Position) bool {
	switch {
	case n.log.last() == 0 && !n.forming, !n.hs.Admission.Before(had):
		return false
	case n.role == Leader && had.Term == n.hs.Term:
		return had.Index > n.log.committed // with its memory rolled back too, it appends other entries at the same places
	default:
		return had.Index >= n.log.base && !n.has(had.Index, had.Term)
	}
}

func (n *Node) rolledBack() bool { return n.hs.Admission == RolledBack }

// logRests tells whether no write or installation is under way. Until then a server that went back drops no entries,
// because a response that waits for the disk may acknowledge them.
func (n *Node) logRests() bool {
	return n.log.stable == n.log.last() && len(n.out.writes) == 0 && !n.installPending()
}

// dropUnsureEntries follows the admission of a server that went back. If it has led since, an uncommitted entry may
// differ from the leader's entry with the same index and term. The first entry is the same in the whole cluster,
// and stays so that the driver never takes the server for a new one.
func (n *Node) dropUnsureEntries() {
	if kept := max(n.log.committed, 1); kept < n.log.last() {
		n.admission.dropped = kept + 1
		n.truncate(n.admission.dropped)
	}
	n.endRollback()
}

// endRollback stores the admission once the leader's entries have replaced the dropped ones on the disk too. An empty
// log would void the admission.
func (n *Node) endRollback() {
	if a := &n.admission; n.rolledBack() && a.leader != "" && n.log.stable >= max(a.dropped, 1) {
		n.hs.Admission = a.position
	}
}
