package machine

import (
	"bytes"
	"fmt"

	"concord/catalog"
)

// maxSaves bounds the snapshots that are held for saves, restores and the ACL replication of secondary datacenters. A
// finished snapshot makes room first, and else the snapshot whose last read is longest ago.
const maxSaves = 64

// readPage reads a page of a snapshot of the catalog, which stays the same while other pages are read. A read may be
// discarded or its response lost, so no page closes the snapshot.
func (m *Machine) readPage(q *catalog.SnapshotQuery) (catalog.Answer, uint64, error) {
	m.sending.mu.Lock()
	defer m.sending.mu.Unlock()
	to := target{save: q.ID}
	if q.Releases() {
		m.sending.close(to)
		index := m.readers.Load().index(m.Index())
		return catalog.Answer{Value: &catalog.SnapshotPage{Index: index}, Index: index}, index, nil
	}
	if len(q.Cursor) == 0 {
		if err := m.beginSending(to); err != nil {
			return catalog.Answer{}, 0, err
		}
		m.sending.boundSaves(to)
	}
	s := m.sending.use(to)
	if s == nil {
		return catalog.Answer{}, 0, fmt.Errorf("read snapshot %s: %w", q.ID, ErrSnapshotGone)
	}
	lo, hi := q.Range() // the view knows the half
	if bytes.Compare(q.Cursor, lo) > 0 {
		lo = q.Cursor
	}
	chunk, next, err := records(s.line.view(s.snap), lo, hi, m.chunkBytes)
	if err != nil {
		return catalog.Answer{}, 0, fmt.Errorf("read snapshot: %w", err)
	}
	if next == nil && !q.Keep {
		s.idle, s.finished = finishedIdle, true
	}
	index := s.line.index(s.meta.Index)
	page := &catalog.SnapshotPage{Index: index, Term: s.meta.Term, Records: chunk, Next: next, Kept: q.Keep}
	return catalog.Answer{Value: page, Index: index}, index, nil
}

// closeIdleSaves gives the reader of an archive as long as that of a list. Unless all is set, only finished saves age.
func (s *senders) closeIdleSaves(all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for to, o := range s.open {
		if to.save == "" || !all && !o.finished {
			continue
		}
		if o.idle++; o.idle > maxIdle {
			s.close(to)
		}
	}
}

// boundSaves closes a save, if there are too many besides the newest save.
func (s *senders) boundSaves(newest target) {
	var first target
	saves := 0
	for t, o := range s.open {
		if t.save == "" || t == newest {
			continue
		}
		if saves++; first.save == "" || o.yieldsBefore(s.open[first]) {
			first = t
		}
	}
	if saves >= maxSaves {
		s.close(first)
	}
}

func (s *sender) yieldsBefore(other *sender) bool {
	if s.finished != other.finished {
		return s.finished
	}
	return s.order < other.order
}
