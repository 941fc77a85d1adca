package catalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// This model says which permission a changed row needs. It reads only the rows before and after a command, and uses
// neither the permit functions nor package acl's decisions.

// grant is what a token may write of one kind: nothing, one name, all names but one, or all names.
type grant struct {
	all  bool
	name string // the exception to all; empty: there is none
}

// grants are the permissions of a token, which may read everything that it may not write.
type grants map[acl.Resource]grant

// caselessKinds are found in any case of letters, so a name that is closed in small letters is closed in each spelling.
var caselessKinds = []acl.Resource{acl.Node, acl.Service, acl.Intentions, acl.Session, acl.Query}

func (g grants) writes(kind acl.Resource, name string) bool {
	switch k := g[kind]; {
	case kind == acl.Mesh || kind == acl.Peering:
		return k.all || g[acl.Operator].all
	case k.name == "":
		return k.all
	case k.all && slices.Contains(caselessKinds, kind):
		return name != k.name && lower(name) != k.name
	default:
		return k.all != (name == k.name)
	}
}

// rights are the same permissions for the product.
func (g grants) rights() *Rights {
	level := func(writes bool) acl.Level {
		return map[bool]acl.Level{true: acl.MayWrite, false: acl.MayRead}[writes]
	}
	rules := acl.NewRules()
	for _, kind := range []acl.Resource{acl.Operator, acl.ACL, acl.Mesh, acl.Peering} {
		if g[kind].all {
			rules.AddScalar(kind, acl.MayWrite)
		}
	}
	for _, kind := range []acl.Resource{acl.Node, acl.Service, acl.Session, acl.Query, acl.Key} {
		if len(g) == 0 {
			break // this token may not even read
		}
		others, names := acl.Rule{Policy: level(g[kind].all)}, []string{g[kind].name}
		if kind == acl.Service { // one rule has both levels
			others.Intentions, names = level(g[acl.Intentions].all), append(names, g[acl.Intentions].name)
		}
		rules.AddPrefix(kind, "", others)
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "" }) {
			rule := acl.Rule{Policy: level(g.writes(kind, name))}
			if kind == acl.Service {
				rule.Intentions = level(g.writes(acl.Intentions, name))
			}
			rules.Add(kind, name, rule)
		}
	}
	return NewRights("a client", false, rules)
}

// derivedTables have no owner: their rows follow from those of other tables.
var derivedTables = []byte{tableHistoryHead, tableHistory, tableNodeIDs, tableNodeServices, tableNodeChecks,
	tableStateChecks, tableTags, tableIndexes, tableGraves, tableGraveStats, tableNodeSessions, tableLocks,
	tableQueryNames, tableTokenSecrets, tablePolicyNames, tableRoleNames, tableMesh, tableVirtual, tableVirtualNumbers,
	tableManualIPv6, tableManualOwners, tableEntryUsers, tableSessionChecks}

// rowVersion is a changed row, as it was before a command or as it is after the command.
type rowVersion struct {
	key    string
	record any  // nil: the model does not look into it
	stored bool // it is the row before the command
	gone   bool // the command has deleted the row
}

func (v rowVersion) String() string {
	return fmt.Sprintf("%q (stored: %v) %+v", v.key, v.stored, v.record)
}

// changedRows returns both versions of each row that differs.
func changedRows(t require.TestingT, before, after map[string]string) (changed []rowVersion) {
	for stored, rows := range map[bool]map[string]string{true: before, false: after} {
		for k, value := range rows {
			now, stays := after[k]
			if was, existed := before[k]; existed && stays && was == now || slices.Contains(derivedTables, k[0]) {
				continue
			}
			changed = append(changed, rowVersion{k, decodeRecord(t, k, []byte(value)), stored, !stays})
		}
	}
	slices.SortFunc(changed, func(a, b rowVersion) int { return strings.Compare(a.String(), b.String()) })
	return changed
}

func decodeRecord(t require.TestingT, k string, value []byte) (record any) {
	r := &reader{view: emptyState{}}
	switch k[0] {
	case tableNodes:
		record = read[Node](r, value)
	case tableServices:
		record = read[NodeService](r, value)
	case tableChecks:
		record = read[HealthCheck](r, value)
	case tableCoordinates:
		record = read[Coordinate](r, value)
	case tableSessions:
		record = read[Session](r, value)
	case tableQueries:
		record = read[PreparedQuery](r, value)
	case tableConfigEntries:
		record = read[ConfigEntry](r, value)
	case tableKV:
		e, err := decodeEntry(k[1:], value)
		record, r.err = &e, err
	}
	require.NoError(t, r.err)
	return record
}

// judgement decides about the rows that one command has changed.
type judgement struct {
	by              grants
	cmd             Command
	nodes           map[string]string // the names of the nodes before the command, by their small letters
	changed, passed []rowVersion
}

// owns tells whether the token may write the owner of a row. A table that is not listed has no writer.
func (j *judgement) owns(v rowVersion) bool {
	switch r := v.record.(type) {
	case *Node:
		return j.by.writes(acl.Node, r.Node)
	case *NodeService:
		return j.by.writes(acl.Service, r.Service) &&
			(v.stored || r.Kind != KindProxy || j.by.writes(acl.Service, r.Proxy.Config().DestinationServiceName))
	case *HealthCheck:
		if r.ServiceID != "" {
			return j.by.writes(acl.Service, r.ServiceName)
		}
		return j.writesNode(r.Node)
	case *Coordinate:
		return j.writesNode(r.Node)
	case *Session:
		return j.by.writes(acl.Session, r.Node) && (v.stored || j.by.writes(acl.Session, j.nodes[lower(r.Node)]))
	case *PreparedQuery: // whoever knows the ID of a query without a name owns it
		return r.Name == "" && r.Template.Type == "" || j.by.writes(acl.Query, r.Name)
	case *ConfigEntry:
		return j.by.writes(ownerOfEntry(r.Kind), r.Name)
	}
	switch v.key[0] {
	case tableKV, tableKeyTTLs:
		return j.by.writes(acl.Key, v.key[1:])
	case tableTokens, tableTokenUses, tablePolicies, tableRoles, tableAuthMethods, tableBindingRules, tableLasting:
		return j.by.writes(acl.ACL, "")
	case tableConfig, tableRoots, tableLockDelays:
		return j.by.writes(acl.Operator, "")
	case tableGatewayNames: // it belongs to the instance that leaves, whose row is judged
		return !v.stored && slices.ContainsFunc(j.changed, func(w rowVersion) bool {
			s, ok := w.record.(*NodeService)
			return ok && w.stored && s.Kind == KindMeshGateway && fold(s.Service) == v.key[1:]
		})
	case tablePeerings, tableImported:
		return j.by.writes(acl.Peering, "")
	}
	return false
}

// writesNode asks for the name that the node had before the command, if it existed.
func (j *judgement) writesNode(name string) bool {
	if stored, ok := j.nodes[lower(name)]; ok {
		name = stored
	}
	return j.by.writes(acl.Node, name)
}

func ownerOfEntry(kind string) acl.Resource {
	switch kind {
	case "service-defaults", "service-router", "service-splitter", "service-resolver":
		return acl.Service
	case "service-intentions":
		return acl.Intentions
	case "rate-limit", "control-plane-request-limit", "history":
		return acl.Operator
	}
	return acl.Mesh
}

// cascades are the intended changes of a row that the token does not own.
var cascades = map[string]func(j *judgement, v rowVersion) bool{
	"a node's writer removes its instances and checks": func(j *judgement, v rowVersion) bool {
		switch r := v.record.(type) {
		case *NodeService:
			_, rest, _ := cut(v.key[1:])
			node, _, _ := cut(rest)
			return v.gone && j.writesNode(unesc(node))
		case *HealthCheck:
			return v.gone && j.writesNode(r.Node)
		}
		return false
	},
	"a session ends with its node": func(j *judgement, v rowVersion) bool {
		s, ok := v.record.(*Session)
		return ok && v.gone && passed(j, func(n *Node, w rowVersion) bool { return w.stored && lower(n.Node) == lower(s.Node) })
	},
	"a session ends with its check": func(j *judgement, v rowVersion) bool {
		s, ok := v.record.(*Session)
		return ok && v.gone && passed(j, func(c *HealthCheck, w rowVersion) bool {
			return w.stored && lower(c.Node) == lower(s.Node) &&
				slices.ContainsFunc(s.checks(), func(id string) bool { return lower(id) == lower(c.CheckID) })
		})
	},
	"a session frees its keys, and starts their lock delays": func(j *judgement, v rowVersion) bool {
		if e, ok := v.record.(*DirEntry); ok && v.stored {
			return passed(j, func(s *Session, w rowVersion) bool { return w.gone && s.ID == e.Session })
		}
		return slices.Contains([]byte{tableKV, tableKeyTTLs, tableLockDelays}, v.key[0]) &&
			passed(j, func(e *DirEntry, w rowVersion) bool { return w.stored && e.Session != "" && e.Key == v.key[1:] })
	},
	"a session takes its prepared queries": func(j *judgement, v rowVersion) bool {
		q, ok := v.record.(*PreparedQuery)
		return ok && v.gone && passed(j, func(s *Session, w rowVersion) bool { return w.gone && s.ID == q.Session })
	},
	"a check of the type session follows the sessions of its name": func(j *judgement, v rowVersion) bool {
		c, ok := v.record.(*HealthCheck)
		return ok && !v.gone && c.Type == "session" && passed(j, func(s *Session, _ rowVersion) bool {
			return s.Name == c.Definition.SessionName && lower(s.Node) == lower(c.Node)
		})
	},
	"an instance shows the virtual addresses that the ranges and gateways give it": func(j *judgement, v rowVersion) bool {
		s, ok := v.record.(*NodeService)
		return ok && slices.ContainsFunc(j.passed, func(w rowVersion) bool {
			return w.key == string(virtualRangesKey) || w.key[0] == tableConfigEntries
		}) && slices.ContainsFunc(j.changed, func(w rowVersion) bool {
			return w.key == v.key && w.stored != v.stored && reflect.DeepEqual(withoutVirtual(*s), withoutVirtual(*w.record.(*NodeService)))
		})
	},
	"the first token needs no token": func(j *judgement, v rowVersion) bool {
		_, bootstrap := j.cmd.(*BootstrapACL)
		return bootstrap && (v.key == string(aclStartKey) || v.key[0] == tableTokens && !v.stored)
	},
}

func withoutVirtual(s NodeService) NodeService {
	own := map[string]ServiceAddress{}
	maps.Copy(own, s.TaggedAddresses)
	maps.DeleteFunc(own, func(tag string, _ ServiceAddress) bool { return strings.HasPrefix(tag, "consul-virtual") })
	s.TaggedAddresses, s.ModifyIndex = own, 0
	return s
}

// passed tells whether a row of a type that has passed is as described.
func passed[T any](j *judgement, is func(*T, rowVersion) bool) bool {
	return slices.ContainsFunc(j.passed, func(v rowVersion) bool {
		record, ok := v.record.(*T)
		return ok && is(record, v)
	})
}

// unexplained returns the rows that the token does not own, and that follow from no row that has passed. It counts the
// cascades.
func (j *judgement) unexplained(rows []rowVersion, excused map[string]int) []rowVersion {
	j.changed = slices.Clone(rows)
	for left := -1; left != len(rows); {
		left = len(rows)
		rows = slices.DeleteFunc(rows, func(v rowVersion) bool {
			ok := j.owns(v)
			for _, name := range slices.Sorted(maps.Keys(cascades)) {
				if !ok && cascades[name](j, v) {
					ok = true
					excused[name]++
				}
			}
			if ok {
				j.passed = append(j.passed, v)
			}
			return ok
		})
	}
	return rows
}
