package machine

import (
	"time"

	"concord/catalog"
)

// ReadFor answers a query of a client as far as its token allows. The answer and the permissions belong to the same
// state: a client never sees what was written while it was not allowed to.
func (m *Machine) ReadFor(c catalog.Client, now time.Time, q catalog.Query) (catalog.Answer, uint64, error) {
	if view, _ := catalog.PageOf(q); view != "" {
		return m.readList(&c, now, q)
	}
	query := &catalog.RightsQuery{Client: c.ForQuery(q)}
	if catalog.EffortOf(q) == catalog.Heavy { // strangers must not cause one
		rights, applied, err := m.Read(query)
		if err != nil {
			return catalog.Answer{}, applied, err
		}
		if err := catalog.Admit(rights.Value.(*catalog.Rights), now, q); err != nil {
			return catalog.Answer{}, applied, err
		}
	}
	if catalog.IsPersonal(q) {
		m.turns <- struct{}{}
		defer func() { <-m.turns }()
		return m.evaluateFor(query, now, q)
	}
	answer, applied, err := m.Read(q)
	if err != nil {
		return answer, applied, err
	}
	rights, _, err := m.Read(query)
	if err != nil {
		return catalog.Answer{}, applied, err
	}
	if _, page := q.(*catalog.SnapshotQuery); rights.Index > applied && !page {
		return m.evaluateFor(query, now, q) // the rights have changed since the answer was read
	}
	if changes, ok := answer.Value.(*catalog.Changes); ok && changes.Since > 0 && rights.Index > changes.Since {
		return m.evaluateFor(query, now, q) // the client may see more now, or less, of what has not changed
	}
	answer, err = catalog.Redact(rights.Value.(*catalog.Rights), now, q, answer)
	return answer, applied, err
}

// evaluateFor reads the rights and the answer from one snapshot.
func (m *Machine) evaluateFor(rights *catalog.RightsQuery, now time.Time, q catalog.Query) (a catalog.Answer,
	applied uint64, err error) {
	applied, err = m.look(func(view catalog.View, _, floor uint64) error {
		r, err := catalog.Run(view, rights)
		if err != nil {
			return err
		}
		if personal, ok := q.(catalog.Personal); ok {
			q = personal.AsSeenBy(r.Value.(*catalog.Rights))
		}
		if a, err = catalog.Run(view, q); err != nil {
			return err
		}
		a.Index = max(a.Index, floor)
		a, err = catalog.Redact(r.Value.(*catalog.Rights), now, q, a)
		return err
	})
	return a, applied, err
}
