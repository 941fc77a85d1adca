package catalog

import (
	"bytes"
	"fmt"
	"strings"
)

// Loss names records that a damaged state may lack. It has no secret.
type Loss struct {
	Kind string
	// Which is a name, a range of names, or empty.
	Which string
	// Guards says that such a record can deny access, so that its loss can grant some.
	Guards bool
}

// lossKind says how to name the rows of a table.
type lossKind struct {
	name string
	// parts is how many escaped parts a key begins with.
	parts int
	// secret is for keys that are as good as a token.
	guards, secret bool
}

// lossKinds has the tables whose rows a restore cannot derive from others.
var lossKinds = map[byte]lossKind{
	tableNodes:         {name: "node", parts: 1},
	tableServices:      {name: "service", parts: 3},
	tableChecks:        {name: "check", parts: 4},
	tableKV:            {name: "key"},
	tableKeyTTLs:       {name: "TTL of key"},
	tableConfig:        {name: "cluster setting"},
	tableCoordinates:   {name: "coordinate", parts: 1},
	tableSessions:      {name: "session"},
	tableQueries:       {name: "prepared query", secret: true},
	tableTokens:        {name: "token accessor", guards: true},
	tablePolicies:      {name: "ACL policy", guards: true},
	tableRoles:         {name: "ACL role", guards: true},
	tableAuthMethods:   {name: "auth method"},
	tableBindingRules:  {name: "binding rule", guards: true},
	tableRoots:         {name: "CA root"},
	tableVirtual:       {name: "virtual address", parts: 1},
	tableConfigEntries: {name: "config entry", parts: 1, guards: true},
	tablePeerings:      {name: "peering"},
	tableGatewayNames:  {name: "name of a former mesh gateway", parts: 1},
	tableManualIPv6:    {name: "virtual address in IPv6", parts: 1},
}

// Losses names the rows from one key to another, with both. It leaves out those that follow from others.
func Losses(first, last []byte) (all []Loss) {
	for table := max(first[0], FirstKey); table <= min(last[0], LastKey); table++ {
		kind, ok := lossKinds[table]
		loss := Loss{Kind: kind.name, Guards: kind.guards}
		switch begins, ends := table == first[0], table == last[0]; {
		case !ok:
			continue
		case kind.secret, !begins && !ends:
			loss.Which = "(any)"
		case bytes.Equal(first, last):
			loss.Which = kind.title(first)
		case begins && ends:
			loss.Which = "from " + kind.title(first) + " to " + kind.title(last)
		case begins:
			loss.Which = "from " + kind.title(first) + " on"
		default:
			loss.Which = "up to " + kind.title(last)
		}
		all = append(all, loss)
	}
	return all
}

func (kind lossKind) title(k []byte) string {
	rest, title := string(k[1:]), ""
	for range kind.parts {
		if part, after, ok := cut(rest); ok {
			title, rest = title+unesc(part)+"/", after
		}
	}
	if rest == "" {
		title = strings.TrimSuffix(title, "/")
	}
	return fmt.Sprintf("%q", title+rest)
}

// Dangling returns the keys of missing rows that an index of their table still has.
func Dangling(view View) (keys [][]byte, err error) {
	r := reader{view: view}
	for _, index := range []byte{tableNodeServices, tableNodeChecks, tableNodeSessions, tableLocks, tableTokenSecrets,
		tablePolicyNames, tableRoleNames} {
		r.scan(key(index), func(_, primary []byte) bool {
			if _, ok := r.get(primary); !ok {
				keys = append(keys, bytes.Clone(primary))
			}
			return true
		})
	}
	return keys, r.err
}

// DecidesCommands tells whether the rows of a key's table can change what a command does to records. Those of topics
// only wake readers.
func DecidesCommands(k []byte) bool {
	return len(k) > 0 && k[0] >= tableHistory && (k[0] < tableIndexes || k[0] > tableGraveStats)
}
