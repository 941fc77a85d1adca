package machine

import (
	"time"

	"concord/catalog"
)

// ReadFor answers a query of a client as far as its token allows. The answer and the permissions belong to the same
// state: a client never sees what was written while it was not allowed to.
func (m *Machine) ReadFor(c catalog.Client, now time.Time, q catalog.Query) (catalog.Answer, uint64, error) {
	if view, _ := catalog.PageOf(q); view != "" {
		return unversioned(m.readList(&c, now, q))
	}
	query := &catalog.RightsQuery{Client: c.ForQuery(q)}
	before, known, err := m.Read(query)
	if err != nil {
		return catalog.Answer{}, known, err
	}
	rights := before.Value.(*catalog.Rights)
	if err := catalog.Admit(rights, now, q); err != nil {
		return catalog.Answer{}, known, err
	}
	own := catalog.AsSeenBy(rights, q)
	answer, applied, err := m.Read(own)
	if err != nil {
		return answer, applied, err
	}
	after, _, err := m.Read(query)
	if err != nil {
		return catalog.Answer{}, applied, err
	}
	if _, page := q.(*catalog.SnapshotQuery); page { // all pages are of one state, which may be older than the rights
		rights = after.Value.(*catalog.Rights)
	} else if after.Index > min(known, applied) {
		return m.evaluateFor(query, now, q) // the rights have changed meanwhile
	}
	if changes, ok := answer.Value.(*catalog.Changes); ok && changes.Since > 0 && after.Index > changes.Since {
		return m.evaluateFor(query, now, q) // the client may see more now, or less, of what has not changed
	}
	answer, err = catalog.Redact(rights, now, own, answer)
	return answer, applied, err
}

// evaluateFor reads the rights and the answer from one snapshot.
func (m *Machine) evaluateFor(rights *catalog.RightsQuery, now time.Time, q catalog.Query) (a catalog.Answer,
	applied uint64, err error) {
	m.turns <- struct{}{} // nobody shares this evaluation
	defer func() { <-m.turns }()
	applied, err = m.look(func(view catalog.View, index, floor uint64) error {
		r, err := catalog.Run(view, rights)
		if err != nil {
			return err
		}
		if err := catalog.Admit(r.Value.(*catalog.Rights), now, q); err != nil {
			return err
		}
		q = catalog.AsSeenBy(r.Value.(*catalog.Rights), q)
		if a, err = catalog.Run(view, q); err != nil {
			return err
		}
		if err := m.raiseIndex(&a, q, view, index, floor); err != nil {
			return err
		}
		a, err = catalog.Redact(r.Value.(*catalog.Rights), now, q, a)
		return err
	})
	return a, applied, err
}
