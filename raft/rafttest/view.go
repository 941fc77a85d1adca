package rafttest

import (
	"slices"

	"concord/raft"
)

// View is what Check needs to know of a server. It has no IDs, so servers that did the same have equal views.
type View struct {
	Role raft.Role // 0 while the server is down
	// Term is the current term, and DiskTerm is the term that would survive a crash.
	Term, DiskTerm uint64
	// Log has the entries from the index First on, and Disk has the entries that would survive a crash.
	First     uint64
	Log, Disk Log
	// Led has the terms in which the server has ever led, and Committed has the entries that it has ever considered
	// committed.
	Led       []uint64
	Committed []Commit
	// Lease is the index that raft.Node.LeaseRead would return now, or 0 if the server has no lease.
	Lease uint64
	// Ahead tells that the server's clock is ahead of the cluster's clock. Check then does not check leases.
	Ahead bool
}

// Entry is a raft.Entry that can be compared.
type Entry struct {
	Index, Term uint64
	Type        raft.EntryType
	Data        string
}

func summarize(e *raft.Entry) Entry { return Entry{e.Index, e.Term, e.Type, string(e.Data)} }

// Commit is an entry that a server has considered committed. In is the server's term at that moment.
type Commit struct {
	Entry
	In uint64
}

// Log has entries without gaps.
type Log []Entry

func (l Log) at(index uint64) (Entry, bool) {
	if len(l) == 0 || index < l[0].Index || index > l[len(l)-1].Index {
		return Entry{}, false
	}
	return l[index-l[0].Index], true
}

// past is what a server did. Neither a crash nor a lost disk undoes it.
type past struct {
	led       []uint64
	committed []Commit
	forgot    bool // it has lost its disk, or has run from an image
}

// View returns the server as its Readys have shown it.
func (s *Server) View() *View {
	v := &View{
		Role: s.role.Role, Term: s.role.Term, DiskTerm: s.disk.hs.Term, First: s.disk.first, Disk: s.disk.log(),
		Led: slices.Clip(s.past.led), Committed: slices.Clip(s.past.committed), Ahead: s.ahead > 0,
	}
	v.Log = v.Disk
	if len(s.writes) > 0 {
		later := s.disk
		for i := range s.writes {
			later.write(&s.writes[i])
		}
		v.Log = later.log()
	}
	if s.Node != nil {
		v.Lease, _ = s.Node.LeaseRead(s.Now())
	}
	return v
}

func (d *disk) log() Log {
	log := make(Log, len(d.entries))
	for i := range d.entries {
		log[i] = summarize(&d.entries[i])
	}
	return log
}

// LastCommitted is the highest index that the server has ever considered committed.
func (v *View) LastCommitted() uint64 {
	if len(v.Committed) == 0 {
		return 0
	}
	return v.Committed[len(v.Committed)-1].Index
}
