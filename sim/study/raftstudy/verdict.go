package raftstudy

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"concord/raft"
	"concord/sim/study"
	"concord/sim/trace"
	"concord/sim/trace/safety"
)

const figure3, staleRead = "figure 3", "stale read"

// verdict checks Raft for figure 3 of its paper, and for stale reads. The log orders the writes, so that needs no search.
type verdict struct {
	figure3   safety.Checker
	keyOf     map[raft.Position]int // of each write
	registers map[int]*register     // by key
	applied   uint64                // by any server
	leases    map[*server]lease     // the last by which each has read
	step      uint64                // of the timeline, at the violation
	evidence  evidence
}

// evidence is what the drawing of a violation must show.
type evidence struct {
	servers  []string
	requests []uint64
}

// knowledge is the index of the newest write that a response has acknowledged or shown, and the request of that response.
type knowledge struct{ index, request uint64 }

func (k *knowledge) learn(index uint64, from *request) {
	if index > k.index {
		*k = knowledge{index, from.id}
	}
}

// register has the indexes of the committed writes of a key.
type register struct {
	writes []uint64
	known  knowledge // all later reads must see it
	stored bool      // a write has given the key a value
}

type lease struct {
	term  uint64
	until time.Duration
}

func (c *cluster) startChecks() {
	c.verdict = verdict{keyOf: map[raft.Position]int{}, registers: map[int]*register{}, leases: map[*server]lease{}}
	if c.result.Checked = figure3; c.checksReads() {
		c.result.Checked += " and stale reads"
	}
}

// qualifyVerdict takes back what a run without a violation had no chance to show.
func (c *cluster) qualifyVerdict() {
	l, ofRaft := c.clients, c.program == nil
	unread := !l.keys.writtenAndRead
	probed := ofRaft && c.Load.ReadMode == byLease && c.has(raft.Leases) // by checkWrite
	switch {
	case c.result.Violation != nil:
	case ofRaft && (unread || !c.checksReads()):
		c.result.Checked = figure3
	case unread && c.Load.Preload && len(l.reads.at) > 0:
		c.result.Checked = "reads of the preloaded value"
	case unread:
		c.result.Checked = ""
		c.result.Warn("Safety was not checked: for a protocol of the lab, both writes and reads must succeed, for the same key.")
	case l.sparedDeposed && !probed:
		c.result.Checked += ", but not at the deposed leader: add route=any-leader"
	}
}

// checksReads tells whether a read can be stale. One that goes through the log cannot, as long as figure 3 holds.
func (s *setup) checksReads() bool {
	return s.Load.Writes > 0 && s.Load.Reads > 0 && s.Load.ReadMode != byLog
}

// violate keeps the first violation. The run goes on, so that an unsafe variant has its figures too.
func (c *cluster) violate(property, detail string, shown evidence) {
	if c.result.Violation == nil {
		c.result.Violation, c.verdict.step = &study.Violation{Property: property, Detail: detail}, c.Timeline.Events()
		c.verdict.evidence = shown
		c.drawing.violation(property + ": " + detail)
	}
}

func (v *verdict) register(key int) *register {
	if v.registers[key] == nil {
		v.registers[key] = &register{}
	}
	return v.registers[key]
}

// checkState sees a server after it has stored and applied a Ready.
func (s *server) checkState(rd *raft.Ready) {
	v := &s.c.verdict
	if s.c.result.Violation != nil || len(rd.Entries)+len(rd.Committed) == 0 && rd.RoleChange == nil {
		return
	}
	state := trace.Status{Role: s.view.Role.String(), Term: s.view.Term, Log: s.runs(), Commit: s.applied.Index}
	if broken := v.figure3.State(safety.Source{Server: s.name}, &state); broken != nil {
		s.c.violate(broken.Property.Name, broken.Detail, evidence{servers: broken.Servers})
	}
	for _, e := range rd.Committed {
		if e.Index <= v.applied {
			continue
		}
		v.applied = e.Index
		if key, writes := v.keyOf[raft.Position{Index: e.Index, Term: e.Term}]; writes {
			v.register(key).writes = append(v.register(key).writes, e.Index)
		}
	}
}

// runs describes the log. It searches for the end of each term, because a log may have millions of entries.
func (s *storage) runs() (runs []trace.Run) {
	for rest := s.log; len(rest) > 0; {
		term, count := rest[0].Term, len(rest)
		if rest[count-1].Term != term {
			count = sort.Search(count, func(i int) bool { return rest[i].Term != term })
		}
		runs, rest = append(runs, trace.Run{Term: term, First: rest[0].Index, Last: rest[count-1].Index}), rest[count:]
	}
	return runs
}

// checkRead sees the response to a read, which the server took from its state at the read's index.
func (s *server) checkRead(r *request) {
	if known := r.mustSee; r.index < known.index && s.c.result.Violation == nil {
		reader := fmt.Sprintf("#%d", r.id)
		if r.id == probe {
			reader = "the checker"
			s.c.drawing.end(r, true)
		}
		s.c.violate(staleRead, fmt.Sprintf("%s reads key %d at index %d for %s, but the response to #%d had shown the write in "+
			"entry %d before the read began.", s.name, r.key, r.index, reader, known.request, known.index),
			evidence{[]string{s.name}, []uint64{known.request, r.id}})
	}
	key := s.c.verdict.register(r.key)
	if seen, _ := slices.BinarySearch(key.writes, r.index+1); seen > 0 && r.id != probe {
		key.known.learn(key.writes[seen-1], r)
	}
}

// probe is the ID of the reads of checkWrite.
const probe = 0

// checkWrite sees an acknowledged write, and at once reads its key at each other leader. So the verdict on a lease
// depends neither on the clients' route nor on their luck. These reads send nothing, and are in no measure.
func (s *server) checkWrite(w *request) {
	c, key := s.c, s.c.verdict.register(w.key)
	key.known.learn(w.index, w)
	for _, other := range c.servers {
		if other != s && !other.down && other.role().leads {
			if index, ok := other.localRead(w.key); ok && index <= other.applied.Index {
				other.checkRead(&request{id: probe, read: true, key: w.key, at: other.host, index: other.applied.Index, mustSee: key.known})
			}
		} else if l := c.verdict.leases[other]; other != s && l.term < w.term && c.Now() < l.until {
			delete(c.verdict.leases, other)
			c.result.Warn("This may be unsafe: a new leader acknowledged a write before the old leader's lease had expired. " +
				"The old one had crashed or stepped down by then. Cut it off with check-quorum=off, so that it still reads.")
		}
	}
}

func (s *server) noteLease() {
	if until, sole, index := s.Lease(s.Now()); index > 0 && !sole {
		s.c.verdict.leases[s] = lease{s.view.Term, until}
	}
}
