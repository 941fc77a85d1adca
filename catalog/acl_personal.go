package catalog

import "concord/catalog/acl"

// Personal is a query that filters while it scans. So it neither copies nor visits all that its client may not see.
type Personal interface {
	Query
	// AsSeenBy returns the query whose answer only that client may get. Its effort is not Kept, unless it is the same.
	AsSeenBy(*Rights) Query
}

// AsSeenBy returns the query to run for a client. The answer still needs Redact, with the same rights and that query.
func AsSeenBy(rights *Rights, q Query) Query {
	if rights == nil {
		return q
	}
	if rights.Accessor == AnonymousID && rights.readsNothingOf(q) {
		return unread{q}
	}
	if personal, ok := q.(Personal); ok {
		return personal.AsSeenBy(rights)
	}
	return q
}

// viewer is the client of a Personal query. It is in no message.
type viewer struct {
	rights *Rights // nil: it may read everything
}

func (v viewer) reads(kind acl.Resource, name string) bool {
	return v.rights == nil || v.rights.Allows(kind, acl.Read, name)
}

func (v viewer) writes(kind acl.Resource, name string) bool {
	return v.rights == nil || v.rights.Allows(kind, acl.Write, name)
}

// readsAnyKey tells whether a scope can have a key that the client may read.
func (v viewer) readsAnyKey(s KeyScope) bool {
	if !s.Prefix {
		return v.reads(acl.Key, s.Key)
	}
	return v.rights == nil || v.rights.may.ReadsWithin(s.Key)
}

// filtered is the end of redact. It refuses an answer that was not made for a client.
func (v viewer) filtered(s *redactor, value any) any {
	if v.rights == nil && s.denied == nil {
		s.denied = errDenied
	}
	return value
}
