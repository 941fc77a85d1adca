package catalog

import (
	"time"

	"concord/catalog/acl"
	"concord/catalog/entry"
)

// Admit returns the Denied that Redact would return for any answer to a query, so that the query need not run.
func Admit(rights *Rights, now time.Time, q Query) error {
	if isPublic(q) {
		return nil
	}
	if err := rights.Valid(now); err != nil {
		return err
	}
	switch q := q.(type) {
	case *HistoryQuery, *PastQuery:
		_, err := Redact(rights, now, q.(Personal).AsSeenBy(rights), Answer{})
		return err
	case *RevertQuery:
		return q.Revert.permit(nil, rights)
	}
	if !rights.readsNothingOf(q) {
		return nil
	}
	_, err := Redact(rights, now, q, q.run(&reader{view: emptyState{}}))
	return err
}

// isPublic tells whether a query is answered with whatever token.
func isPublic(q Query) bool {
	switch q := q.(type) {
	case *FindQuery:
		return !q.Explain && q.Below == "" // the client's token need not count for what follows
	case *RootsQuery:
		return true
	}
	return false
}

// readsNothingOf tells whether the answer to a query that scans is the same for a client as if the state were empty.
// Only its index may differ, and whether something was filtered.
func (r *Rights) readsNothingOf(q Query) bool {
	lacks := func(kind acl.Resource, access acl.Access) bool {
		return !r.may.AllowsAny(acl.Need{Resource: kind, Access: access})
	}
	none := func(kind acl.Resource) bool { return lacks(kind, acl.Read) }
	switch q := Inner(q).(type) {
	case *NodeServicesQuery:
		return q.Instance == "" && none(acl.Node)
	case *NodesQuery, *AddressQuery, *NodeChecksQuery, *StateChecksQuery, *CoordinatesQuery:
		return none(acl.Node)
	case *ServiceNodesQuery, *ServiceChecksQuery, *HealthServiceQuery, *InstancesQuery:
		return none(acl.Node) || none(acl.Service)
	case *ServicesQuery, *GatewayServicesQuery:
		return none(acl.Service)
	case *OverviewQuery:
		return q.Bare && none(acl.Operator) || !q.Bare && none(acl.Node)
	case *MeshGatewaysQuery:
		if q.Registers != "" {
			return !r.Allows(acl.Service, acl.Write, q.Registers)
		}
		return q.Whole && none(acl.Operator) || !q.Whole && none(acl.Node)
	case *UsageQuery:
		return none(acl.Operator)
	case *ExportedQuery:
		return q.Peer == "" && none(acl.Mesh) || q.Peer != "" && none(acl.Service)
	case *ImportedQuery:
		return none(acl.Peering)
	case *PeerQuery:
		return lacks(acl.Service, acl.Write) && r.readsNothingOf(q.Query)
	case *IntentionsQuery:
		return q.ID == "" && !q.Exact && none(acl.Intentions) && none(acl.Service)
	case *ConfigEntriesQuery:
		k, err := entry.Find(q.Kind)
		return err == nil && k.Read != "" && none(k.Read) && lacks(acl.Service, acl.Write)
	case *SessionsQuery:
		return none(acl.Session)
	case *LocksQuery:
		return none(acl.Key)
	case *PreparedQueries:
		return q.ID == "" && none(acl.Query) && lacks(acl.ACL, acl.Write)
	case *TokensQuery:
		return q.Secret == "" && none(acl.ACL)
	case *PoliciesQuery, *RolesQuery, *AuthMethodsQuery, *BindingRulesQuery, *ACLChangesQuery:
		return none(acl.ACL)
	case *SnapshotQuery, *KeyTTLsQuery:
		return lacks(acl.ACL, acl.Write)
	}
	return false
}

// unread is a query of a client without a token that may see nothing of the answer. Such a client is not told whether
// something was filtered, so only the index is read.
type unread struct{ Query }

func (unread) effort() Effort { return Light }

func (q unread) run(r *reader) Answer {
	return r.answer(q, q.Query.run(&reader{view: emptyState{}}).Value)
}
