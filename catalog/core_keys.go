package catalog

import (
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The first byte of each key names its table. Keys with a first byte below 0x10 belong to the package that keeps the
// applied index and the like beside the catalog, except for those of the history (history.go).
//
// If something follows a part of a key, the part is escaped and terminated (esc). So names may hold any byte and still
// sort as themselves. As in Consul, node names, service names and the IDs of services and checks are found whatever
// their case. Keys have them in lower case.
const (
	tableNodes        byte = 0x10 // node -> Node
	tableNodeIDs      byte = 0x11 // node ID -> node, as a part
	tableServices     byte = 0x12 // service, node, service ID -> NodeService
	tableNodeServices byte = 0x13 // node, service ID -> key in tableServices
	tableChecks       byte = 0x14 // service, node, service ID, check ID -> HealthCheck; node checks: no service
	tableNodeChecks   byte = 0x15 // node, check ID -> key in tableChecks
	tableStateChecks  byte = 0x16 // state, node, check ID -> key in tableChecks
	tableTags         byte = 0x17 // service, tag -> how many instances have it
	tableKV           byte = 0x18 // key, unescaped -> DirEntry
	tableIndexes      byte = 0x19 // topic -> the index it last changed at
	tableGraves       byte = 0x1a // index, topic: the dead among tableIndexes, oldest first
	tableGraveStats   byte = 0x1b // class of topics -> how many graves, and the floor
	tableConfig       byte = 0x1c // name -> configuration
	tableCoordinates  byte = 0x1d // node, segment, unescaped -> Coordinate
	tableSessions     byte = 0x1e // session ID -> Session
	tableNodeSessions byte = 0x1f // node, session ID -> key in tableSessions
	tableLocks        byte = 0x20 // session ID, key, unescaped -> key in tableKV
	tableLockDelays   byte = 0x21 // key, unescaped -> LockDelay
	tableQueries      byte = 0x22 // query ID -> PreparedQuery
	tableQueryNames   byte = 0x23 // name, prefix or session of a query -> key in tableQueries
	tableKeyTTLs      byte = 0x27 // key, unescaped -> KeyTTL

	tableTokens       byte = 0x28 // accessor -> Token
	tableTokenSecrets byte = 0x29 // Fingerprint of a secret -> key in tableTokens
	tablePolicies     byte = 0x2a // policy ID -> Policy
	tablePolicyNames  byte = 0x2b // name -> key in tablePolicies
	tableRoles        byte = 0x2c // role ID -> Role
	tableRoleNames    byte = 0x2d // name -> key in tableRoles
	tableAuthMethods  byte = 0x2e // name -> AuthMethod
	tableBindingRules byte = 0x2f // rule ID -> BindingRule

	tableRoots byte = 0x38 // ID -> Root

	tableMesh           byte = 0x24 // service in the mesh, node, service ID of the instance -> key in tableServices
	tableVirtual        byte = 0x25 // service in the mesh -> its virtual address, in 4 bytes
	tableVirtualNumbers byte = 0x26 // virtual address, in 4 bytes -> service

	tableConfigEntries byte = 0x30 // kind, name in lower case -> ConfigEntry
	tableEntryUsers    byte = 0x31 // service, kind, name of an entry that sends connections to it -> key in tableConfigEntries

	tablePeerings byte = 0x32 // name -> Peering
	tableImported byte = 0x33 // peer, service -> Imported

	tableSessionChecks byte = 0x34 // node, name of a session, check ID -> key in tableChecks

	tableTokenUses byte = 0x35 // accessor -> tokenUse

	tableGatewayNames byte = 0x39 // service -> MeshGatewayName

	tableLasting byte = 0x3a // "b" -> Backups; "l" -> Ledger; "t", Fingerprint of a secret -> tokenMark

	tableManualIPv6   byte = 0x3b // service in the mesh -> the virtual addresses in IPv6 that an operator chose
	tableManualOwners byte = 0x3c // such an address, in 16 bytes -> service
)

const (
	// In an escaped part, a zero byte becomes escape, escapedZero. The part ends with escape, terminator. The terminator
	// sorts below everything that can follow an escape or a name.
	escape      = 0x00
	escapedZero = 0xff
	terminator  = 0x01
)

// key returns the key of table made of parts, in that order.
func key(table byte, parts ...string) []byte {
	n := 1
	for _, p := range parts {
		n += len(p)
	}
	k := append(make([]byte, 0, n), table)
	for _, p := range parts {
		k = append(k, p...)
	}
	return k
}

// esc returns name as a part of a key: escaped and terminated.
func esc(name string) string {
	if strings.IndexByte(name, escape) >= 0 {
		name = strings.ReplaceAll(name, "\x00", "\x00\xff")
	}
	return name + "\x00\x01"
}

// fold returns name as a part of a key that ignores case.
func fold(name string) string { return esc(strings.ToLower(name)) }

// sameName tells whether two names have the same key. strings.EqualFold differs from that: it takes "ſ" for "s".
// It stops at the first difference, because a client chooses the lengths.
func sameName(a, b string) bool {
	for a != "" && b != "" {
		x, n := utf8.DecodeRuneInString(a)
		y, m := utf8.DecodeRuneInString(b)
		if x != y && unicode.ToLower(x) != unicode.ToLower(y) {
			return false
		}
		a, b = a[n:], b[m:]
	}
	return a == b
}

// noService is the part that stands for the service of checks that have none.
var noService = esc("")

// cut splits the first part off a key whose table was removed.
func cut(k string) (part, rest string, ok bool) {
	for i := 0; i+1 < len(k); i++ {
		if k[i] != escape {
			continue
		}
		i++
		if k[i] == terminator {
			return k[:i+1], k[i+1:], true
		}
	}
	return "", "", false
}

// unesc returns the name in a part.
func unesc(part string) string {
	return strings.ReplaceAll(strings.TrimSuffix(part, "\x00\x01"), "\x00\xff", "\x00")
}

// prefixEnd returns the smallest key greater than all keys with the prefix p. There is one, because of the tables'
// bytes.
func prefixEnd(p []byte) []byte {
	end := append([]byte(nil), p...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i] < 0xff {
			end[i]++
			return end[:i+1]
		}
	}
	return nil
}

// indexKey is the key of a topic's index.
func indexKey(t Topic) []byte { return key(tableIndexes, string(rune(t.Kind)), t.Name) }

// graveKey is the key of a dead topic in the queue of its class.
func graveKey(t Topic, at uint64) []byte {
	k := graveIndexKey(graveClass(t.Kind), at)
	k = append(k, byte(t.Kind))
	return append(k, t.Name...)
}

// graveIndexKey is the least key of the graves of a class from index at on.
func graveIndexKey(class TopicKind, at uint64) []byte {
	k := append(make([]byte, 0, 32), tableGraves, byte(class))
	return binary.BigEndian.AppendUint64(k, at)
}

// graveClass is the class of topics that share a floor. Queries look for deleted keys and deleted trees together, so
// those share one.
func graveClass(k TopicKind) TopicKind {
	if k == TopicKVTree {
		return TopicKV
	}
	return k
}
