package archive

import (
	"maps"
	"slices"
	"strings"

	"concord/catalog"
)

// Secrets are the kinds of secrets in an archive.
type Secrets map[string]bool

// Note adds what a record has. A record that cannot be read counts as a secret of its kind.
func (s Secrets) Note(r Record) {
	switch r.Type {
	case kindToken, kindOldToken:
		var t catalog.Token
		decode(r.Value, &t)
		s.add(t.AccessorID != catalog.AnonymousID, "ACL tokens")
	case kindAuthority:
		s.add(true, "the private key of the mesh CA")
	case kindCAConfig:
		var c catalog.AuthorityConfig
		decode(r.Value, &c)
		s.add(c.Provider != "consul", "the credentials of the mesh CA's provider")
	case kindAuthMethod:
		s.add(true, "the credentials of auth methods")
	case kindPeering, kindIndex:
		var table index
		decode(r.Value, &table)
		s.add(r.Type == kindPeering || table.Peering != nil, "the secrets of peerings")
	case kindKV:
		s.add(true, "any secrets in the KV store")
	}
}

func (s Secrets) add(has bool, what string) {
	if has {
		s[what] = true
	}
}

// String lists them for people.
func (s Secrets) String() string { return strings.Join(slices.Sorted(maps.Keys(s)), ", ") }
