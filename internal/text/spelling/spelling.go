// Package spelling has the canonical forms of names that can be written in several ways. A permission check and the
// code that acts on the name must use the same form: otherwise a rare spelling passes the check and still takes effect.
package spelling

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Key is the canonical form of a setting's key: MeshGateway and mesh_gateway both become meshgateway. It folds case as
// strings.EqualFold does, because encoding/json and the decoders of Consul's programs match keys in that way.
func Key(key string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' {
			return -1
		}
		if r >= utf8.RuneSelf {
			r = leastCase(r)
		}
		if r < utf8.RuneSelf {
			return unicode.ToLower(r)
		}
		return r
	}, key)
}

// Fold is the same for two names exactly if strings.EqualFold takes them for equal.
func Fold(name string) string { return strings.Map(leastCase, name) }

// leastCase is the lowest code point among the cases of a letter. For the long s, U+017F, that is S.
func leastCase(r rune) rune {
	least := r
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		least = min(least, other)
	}
	return least
}

// Service is the canonical form of a service's name, as the catalog stores it and as ACL rules protect it.
func Service(name string) string { return strings.ToLower(name) }

// SameService tells whether an identity is that of a service. strings.EqualFold alone is not enough: it takes the long
// s for an s, while ACL rules see another service, whose certificate a weaker token may get.
func SameService(a, b string) bool { return strings.EqualFold(a, b) && Service(a) == Service(b) }
