package rafttest

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"concord/internal/invariant"
	"concord/raft"
)

func (st *state) apply(e *raft.Entry) {
	invariant.Check(e.Index == st.index+1, "rafttest: entry %d applied behind %d", e.Index, st.index)
	h := fnv.New64a()
	for _, v := range [...]uint64{st.hash, e.Term, e.Index, uint64(e.Type)} {
		var b [8]byte
		for i := range b {
			b[i] = byte(v >> (8 * i))
		}
		h.Write(b[:])
	}
	h.Write(e.Data)
	st.index, st.term, st.hash = e.Index, e.Term, h.Sum64()
	if e.Type == raft.EntryConfig {
		st.config, st.configIndex = *e.Config, e.Index
	}
}

// history is what the cluster has applied: [index]; nil: it is unknown.
type history []applied

type applied struct {
	term, hash uint64
	data       string
}

// check is State Machine Safety (figure 3): no two servers apply different entries at
// the same index.
func (h *history) check(id raft.ID, e *raft.Entry, hash uint64) {
	if *h == nil {
		return
	}
	if e.Index == uint64(len(*h)) {
		*h = append(*h, applied{e.Term, hash, string(e.Data)})
		return
	}
	have := (*h)[e.Index]
	invariant.Check(have.term == e.Term && have.hash == hash, "State Machine Safety: %s applied %d of term %d, others one of term %d", id, e.Index, e.Term, have.term)
}

// CheckLogMatching panics if Check finds a violation in the cluster. Despite its name, it checks all of Check's
// properties, not only Log Matching.
func (c *Cluster) CheckLogMatching() { c.check() }

func (c *Cluster) check() {
	var ids []raft.ID
	var views []*View
	for _, s := range c.Servers {
		ids, views = append(ids, s.ID), append(views, s.View())
	}
	if err := Check(ids, views); err != nil {
		invariant.Check(false, "%v", err)
	}
}

// highestCommit is the highest index that any server has taken for committed, also before a crash.
func (c *Cluster) highestCommit() (index uint64) {
	for _, s := range c.Servers {
		if s.Node != nil {
			index = max(index, s.Node.CommitIndex())
		}
		if k := len(s.past.committed); k > 0 {
			index = max(index, s.past.committed[k-1].Index)
		}
	}
	return index
}

// watch checks a Ready for what a server can violate alone, and notes what Check needs to know later.
func (s *Server) watch(rd *raft.Ready) {
	if r := rd.RoleChange; r != nil {
		s.role = *r
		if r.Role == raft.Leader {
			s.past.led = append(s.past.led, r.Term)
		}
	} else if s.role.Role == raft.Leader && len(rd.Entries) > 0 && rd.Entries[0].Index <= s.written {
		invariant.Check(false, "Leader Append-Only: %s overwrites its log from %d", s.ID, rd.Entries[0].Index)
	}
	if w := &rd.Witness; w.ID != "" && !s.past.forgot {
		invariant.Check(false, "No False Alarm: %s has forgotten nothing, but %s shows it %d/%d", s.ID, w.ID, w.Index, w.Term)
	}
	if k := len(rd.Entries); k > 0 {
		s.written = rd.Entries[k-1].Index
	}
	for i := range rd.Committed {
		if e, k := &rd.Committed[i], len(s.past.committed); k == 0 || e.Index > s.past.committed[k-1].Index {
			s.past.committed = append(s.past.committed, Commit{summarize(e), s.role.Term})
		}
	}
	for _, r := range rd.Reads {
		if after := s.after[r.ID]; r.Err == nil && r.Index < after {
			invariant.Check(false, "Fresh Reads: %s reads at %d, but %d was committed before the read began",
				s.ID, r.Index, after)
		}
		delete(s.after, r.ID)
	}
}

// Check returns an error if the servers violate a safety property of figure 3 of the Raft paper, or if a lease would
// allow a stale read. views[i] is the View of the server ids[i]. Each Server checks the remaining properties by itself:
// Leader Append-Only, that the results of ReadIndex are not stale, and that no rollback is noticed without a cause.
func Check(ids []raft.ID, views []*View) error {
	oneClock := !slices.ContainsFunc(views, func(v *View) bool { return v.Ahead })
	for i, a := range views {
		for j, b := range views {
			p := pair{ids[i], ids[j], a, b}
			var err error
			if i < j {
				err = cmp.Or(p.electionSafety(), p.stateMachineSafety(), p.logMatching(a.Log, b.Log), p.logMatching(a.Disk, b.Disk))
			}
			if err = cmp.Or(err, p.leaderCompleteness()); err != nil {
				return err
			}
			if oneClock && a.Lease > 0 && a.Lease < b.LastCommitted() {
				return fmt.Errorf("Fresh Reads: %s has a lease to read at %d, but %s has committed %d",
					ids[i], a.Lease, ids[j], b.LastCommitted())
			}
		}
	}
	return nil
}

// pair is two servers, or one server twice.
type pair struct {
	first, second raft.ID
	a, b          *View
}

// electionSafety: at most one leader is elected in a term.
func (p pair) electionSafety() error {
	for _, term := range p.a.Led {
		if slices.Contains(p.b.Led, term) {
			return fmt.Errorf("Election Safety: %s and %s lead in term %d", p.first, p.second, term)
		}
	}
	return nil
}

// logMatching: two logs that agree on the term at an index agree on everything up to it.
func (p pair) logMatching(a, b Log) error {
	agreed := uint64(0)
	for _, x := range slices.Backward(a) {
		y, both := b.at(x.Index)
		if both && agreed == 0 && x.Term == y.Term {
			agreed = x.Index
		}
		if both && agreed != 0 && x != y {
			return fmt.Errorf("Log Matching: %s and %s have the same term at %d, but different entries at %d",
				p.first, p.second, agreed, x.Index)
		}
	}
	return nil
}

// leaderCompleteness: a leader has all entries that were committed in its term or before, or a snapshot of them.
func (p pair) leaderCompleteness() error {
	if p.a.Role != raft.Leader {
		return nil
	}
	for _, c := range p.b.Committed {
		if e, _ := p.a.Log.at(c.Index); c.In <= p.a.Term && c.Index >= p.a.First && e != c.Entry {
			return fmt.Errorf("Leader Completeness: %s leads term %d without entry %d/%d, which %s has committed",
				p.first, p.a.Term, c.Index, c.Term, p.second)
		}
	}
	return nil
}

// stateMachineSafety: no two servers apply different entries at the same index.
func (p pair) stateMachineSafety() error {
	for a, b := p.a.Committed, p.b.Committed; len(a) > 0 && len(b) > 0; {
		switch x, y := a[0], b[0]; {
		case x.Index > y.Index:
			b = b[1:]
		case x.Index == y.Index && x.Entry != y.Entry:
			return fmt.Errorf("State Machine Safety: %s applies %d/%d, %s applies %d/%d",
				p.first, x.Index, x.Term, p.second, y.Index, y.Term)
		default:
			a = a[1:]
		}
	}
	return nil
}
