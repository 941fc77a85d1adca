package sim

import (
	"slices"

	"concord/agent/node"
	"concord/raft"
)

// logTerms is what a log contains: its terms by index.
type logTerms struct {
	first uint64 // index of terms[0]
	terms []uint64
	prev  uint64 // term before first
	// configs are the indexes of the configurations in it, the one at its beginning first.
	configs []uint64
}

func termsOf(found node.Disk) logTerms {
	m := logTerms{first: found.Raft.Applied + 1, prev: found.Raft.AppliedTerm, configs: []uint64{found.Raft.ConfigIndex}}
	m.add(found.Raft.Entries)
	return m
}

func (m *logTerms) clone() logTerms {
	return logTerms{first: m.first, prev: m.prev, terms: slices.Clone(m.terms), configs: slices.Clone(m.configs)}
}

func (m *logTerms) term(index uint64) (uint64, bool) {
	switch {
	case index+1 == m.first:
		return m.prev, true
	case index < m.first || index >= m.first+uint64(len(m.terms)):
		return 0, false
	}
	return m.terms[index-m.first], true
}

// has tells whether the log contains the committed entry at index, with the given term. Entries before its beginning
// are in the state.
func (m *logTerms) has(index, term uint64) bool {
	if index+1 < m.first {
		return true
	}
	t, ok := m.term(index)
	return ok && t == term
}

func (m *logTerms) last() uint64 { return m.first + uint64(len(m.terms)) - 1 }

func (m *logTerms) write(entries []raft.Entry) {
	if from := entries[0].Index; from < m.first {
		m.first, m.terms = from, nil
	} else {
		m.terms = m.terms[:min(from-m.first, uint64(len(m.terms)))]
	}
	m.configs = slices.DeleteFunc(m.configs, func(index uint64) bool { return index >= entries[0].Index })
	m.add(entries)
}

func (m *logTerms) add(entries []raft.Entry) {
	for i := range entries {
		m.terms = append(m.terms, entries[i].Term)
		if entries[i].Type == raft.EntryConfig {
			m.configs = append(m.configs, entries[i].Index)
		}
	}
}

func (m *logTerms) take(t node.PersistTask) {
	if len(t.Entries) > 0 {
		m.write(t.Entries)
	}
	m.trim(t)
}

// trim follows a log that a snapshot replaced.
func (m *logTerms) trim(t node.PersistTask) {
	if t.Reset != nil {
		*m = logTerms{first: t.Reset.Index + 1, prev: t.Reset.Term, configs: []uint64{t.Reset.ConfigIndex}}
	}
}

// onDisk is the last index up to which the node's log is on the disk.
func (d *disk) onDisk() uint64 {
	for index := min(d.issued.last(), d.synced.last()); ; index-- {
		a, known := d.issued.term(index)
		b, also := d.synced.term(index)
		if !known || !also || a == b {
			return index
		}
	}
}

// lastConfig is the index of the newest configuration in the log, 0 if there is none.
func (d *disk) lastConfig() uint64 {
	if n := len(d.issued.configs); n > 0 {
		return d.issued.configs[n-1]
	}
	return 0
}

func (l *logTerms) end() raft.Position {
	term, _ := l.term(l.last())
	return raft.Position{Index: l.last(), Term: term}
}
