package machine

import (
	"iter"

	"concord/catalog"
)

// readSince answers with what has changed in a list, if the journal goes back far enough, and with the whole list
// otherwise.
func (m *Machine) readSince(q *catalog.SinceQuery) (catalog.Answer, uint64, error) {
	m.journal.asked.Store(true)
	if q.Class() == catalog.OfKeys && q.Since > 0 {
		a, applied, ok, err := m.keysSince(q)
		if ok || err != nil {
			return a, applied, err
		}
	}
	whole, applied, err := m.Read(q.Query)
	if err != nil {
		return whole, applied, err
	}
	if q.Class() == catalog.OfNodes && q.Since > 0 && q.Since <= applied {
		a, ok, err := m.recordsSince(q, whole)
		if ok || err != nil {
			return a, applied, err
		}
	}
	whole.Value, whole.Copies = &catalog.Changes{Changed: whole.Value}, nil
	return whole, applied, nil
}

// keysSince reads only the keys that were touched. There may be many, so it takes its turn with those who read lists.
func (m *Machine) keysSince(q *catalog.SinceQuery) (a catalog.Answer, applied uint64, ok bool, err error) {
	m.turns <- struct{}{}
	defer func() { <-m.turns }()
	applied, err = m.look(func(view catalog.View, _, floor uint64) error {
		past, known := m.journal.since(q.Class(), q.Since)
		if !known {
			return nil
		}
		a, ok, err = catalog.Since(view, q, catalog.Answer{}, past)
		a.Index = max(a.Index, floor)
		return err
	})
	return a, applied, ok && applied >= q.Since, err // a client that knows more has seen another history, or a faster server
}

// recordsSince finds the changes in a list. The snapshot is not older than the list, and the journal not older than the
// snapshot.
func (m *Machine) recordsSince(q *catalog.SinceQuery, whole catalog.Answer) (a catalog.Answer, ok bool, err error) {
	_, err = m.look(func(view catalog.View, _, _ uint64) error {
		var past iter.Seq[catalog.Touch]
		if past, ok = m.journal.since(q.Class(), q.Since); !ok {
			return nil
		}
		a, ok, err = catalog.Since(view, q, whole, past)
		return err
	})
	return a, ok, err
}
