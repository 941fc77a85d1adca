package catalog

import (
	"concord/catalog/acl"
	"concord/internal/field"
)

// LocksQuery lists the keys that sessions lock, or those of one session: []*DirEntry with nothing but key and session.
type LocksQuery struct{ Session string }

func (q *LocksQuery) Fields(c *field.Coder) { c.String(&q.Session) }

func (*LocksQuery) topics() []Topic { return []Topic{{Kind: TopicLocks}} }
func (*LocksQuery) effort() Effort  { return Light }

func (*LocksQuery) redact(s *redactor, value any) any {
	return visible(value.([]*DirEntry), func(e *DirEntry) bool { return s.read(acl.Key, e.Key) })
}

func (q *LocksQuery) run(r *reader) Answer {
	list, begin := []*DirEntry{}, key(tableLocks)
	if q.Session != "" {
		begin = key(tableLocks, esc(q.Session))
	}
	for _, held := range r.values(begin) {
		if e, ok := r.entry(string(held[1:])); ok {
			list = append(list, &DirEntry{Key: e.Key, Session: e.Session})
		}
	}
	return r.answer(q, list)
}
