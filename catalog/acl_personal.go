package catalog

import "concord/acl"

// Personal is a query that cannot be redacted afterwards, because what it reads depends on what its client may see.
type Personal interface {
	Query
	// AsSeenBy returns the query whose answer only that client may get.
	AsSeenBy(*Rights) Query
}

// IsPersonal tells whether a client's query must be run as seen by it.
func IsPersonal(q Query) bool {
	if keys, ok := q.(*KVKeysQuery); ok {
		return keys.Separator != ""
	}
	_, ok := q.(Personal)
	return ok
}

// viewer is the client of a Personal query. It is in no message.
type viewer struct {
	rights *Rights // nil: it may read everything
}

func (v viewer) reads(kind acl.Resource, name string) bool {
	return v.rights == nil || v.rights.Allows(kind, acl.Read, name)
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
