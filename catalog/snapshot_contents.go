package catalog

import (
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// The descriptions of the management tokens that a cluster begins with.
const (
	BootstrapDescription = "Bootstrap Token (Global Management)"
	InitialDescription   = "Initial Management Token"
	OperatorDescription  = "Operator of the cluster"
)

// Contents is what a restore would replace.
type Contents struct {
	// Data names the first kind of data that the state has, such as "keys"; empty: it has none.
	Data string
	// RebuiltFrom has the IDs of the clusters that the state has taken over.
	RebuiltFrom []string
}

// ContentsQuery reads *Contents. Only a leader asks it, of its own state.
//
// Data is what a user has written and only a backup could bring back. It is not what comes back by itself: members, the
// services and checks of agents, sessions, locks, the first ACL setup, and what the leader writes or replicates.
type ContentsQuery struct {
	// Bootstrapped are the entries of config_entries.bootstrap.
	Bootstrapped []ConfigEntry
	// Secondary tells that the config entries and the global ACL records are copies of the primary datacenter's.
	Secondary bool
}

func (*ContentsQuery) Fields(*field.Coder)           {}
func (*ContentsQuery) topics() []Topic               { return nil }
func (*ContentsQuery) effort() Effort                { return Light }
func (*ContentsQuery) redact(s *redactor, v any) any { return s.demand(v, acl.ACL, acl.Write, "") }

func (q *ContentsQuery) run(r *reader) Answer {
	contents := &Contents{Data: q.data(r)}
	for _, from := range r.ledger(0).RebuiltFrom {
		if !from.Undone {
			contents.RebuiltFrom = append(contents.RebuiltFrom, from.Cluster)
		}
	}
	return Answer{Value: contents, Index: 1}
}

func (q *ContentsQuery) data(r *reader) string {
	switch {
	case r.hasKeysBesidesLocks():
		return "keys"
	case !q.Secondary && anyRecord(r, tableConfigEntries, q.isWritten):
		return "config entries"
	case !q.Secondary && anyRecord(r, tablePolicies, r.isCustom):
		return "ACL policies"
	case !q.Secondary && r.exists(key(tableRoles)):
		return "ACL roles"
	case r.exists(key(tableAuthMethods)):
		return "auth methods"
	case anyRecord(r, tableTokens, func(t *Token) bool { return (t.Local || !q.Secondary) && !t.isSetup() }):
		return "ACL tokens"
	case anyRecord(r, tableQueries, func(p *PreparedQuery) bool { return p.Session == "" }):
		return "prepared queries"
	case r.exists(key(tablePeerings)):
		return "peerings"
	case anyRecord(r, tableNodes, r.isExternal):
		return "nodes without an agent"
	}
	return ""
}

func anyRecord[T any, P recordOf[T]](r *reader, table byte, matches func(*T) bool) (found bool) {
	r.scan(key(table), func(_, value []byte) bool {
		v, err := decode[T, P](value)
		r.fail(err)
		found = err == nil && matches(v)
		return !found
	})
	return found
}

// hasKeysBesidesLocks also passes over a lock that was released, because its key stays.
func (r *reader) hasKeysBesidesLocks() (found bool) {
	r.scan(key(tableKV), func(k, value []byte) bool {
		row, err := entryRow(k, value)
		r.fail(err)
		e, _ := row.portable.(*DirEntry)
		found = e != nil && e.Session == "" && e.LockIndex == 0 && e.Flags != semaphoreFlags
		return !found
	})
	return found
}

func (q *ContentsQuery) isWritten(e *ConfigEntry) bool {
	return e.Kind != entry.Bound && !slices.ContainsFunc(q.Bootstrapped, func(b ConfigEntry) bool {
		return b.Kind == e.Kind && strings.EqualFold(b.Name, e.Name) && b.Text == e.Text
	})
}

// isCustom also passes over the policies of the anonymous token, which open DNS.
func (r *reader) isCustom(p *Policy) bool {
	anonymous := r.token(AnonymousID)
	return !slices.ContainsFunc(acl.Builtins, func(b acl.Builtin) bool { return b.ID == p.ID }) &&
		(anonymous == nil || !hasLink(anonymous.Policies, p.ID))
}

// isSetup tells whether a token is one that a new cluster needs before it can restore anything, or is an agent's.
func (t *Token) isSetup() bool {
	ofAgents := len(t.NodeIdentities)+len(t.TemplatedPolicies) > 0 &&
		len(t.Policies)+len(t.Roles)+len(t.ServiceIdentities) == 0 &&
		!slices.ContainsFunc(t.TemplatedPolicies, func(p TemplatedPolicy) bool {
			return p.TemplateName != "builtin/node" && p.TemplateName != "builtin/dns"
		})
	return ofAgents || t.AccessorID == AnonymousID || t.IsGuest() ||
		slices.Contains([]string{BootstrapDescription, InitialDescription, OperatorDescription}, t.Description)
}

// isExternal also looks at the metadata, because an agent may register its node before the leader adds the check.
func (r *reader) isExternal(n *Node) bool {
	_, member := r.get(key(tableNodeChecks, fold(n.Node), fold(SerfCheckID)))
	_, synced := n.Meta["consul-network-segment"]
	return !member && !synced
}
