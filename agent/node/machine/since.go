package machine

import "concord/catalog"

// readSince answers with what has changed in a list if that is known, and with the whole list otherwise.
func (m *Machine) readSince(q *catalog.SinceQuery) (catalog.Answer, uint64, error) {
	m.journal.clusterWide.Store(true)
	a, applied, err := m.evaluateChanges(q.Query, q.Held())
	if a.Value != nil || err != nil {
		a.Index, a.Version = max(a.Index, q.Since), catalog.ListVersion{} // the client knows of an earlier change
		return a, applied, err
	}
	if a, applied, err = m.Read(q.Query); err == nil {
		a.Value, a.Copies = &catalog.Changes{Changed: a.Value}, nil
	}
	return a, applied, err
}

// evaluateChanges reads the changes of a list from a snapshot, with the index of their version. The answer has no
// value if the reader needs the whole list.
func (m *Machine) evaluateChanges(q catalog.Query, held catalog.Held) (a catalog.Answer, applied uint64, err error) {
	prefix, ofKeys := catalog.PrefixOf(q)
	if ofKeys && (held.Index != 0 || held.Narrow) { // the first changes of the others can come from the state
		m.journal.follow(prefix)
	}
	if held.Index == 0 {
		return a, 0, nil
	}
	if ofKeys {
		m.turns <- struct{}{} // their values may be as large as a list
		defer func() { <-m.turns }()
	}
	applied, err = m.look(func(view catalog.View, index, floor uint64) error {
		if a, err = catalog.Since(view, q, held, m.journal.upTo(index)); a.Value == nil {
			return err
		}
		if a.Index = max(a.Index, floor); ofKeys {
			m.journal.wasQuiet(prefix, a.Index, index)
		}
		a.Version.Index, err = catalog.VersionIndex(view, q, a.Index)
		return err
	})
	return a, applied, err
}
