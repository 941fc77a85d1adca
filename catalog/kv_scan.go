package catalog

import (
	"bytes"
	"sort"

	"concord/catalog/acl"
)

// viewerOfTree is the viewer of the keys with a prefix. It has no rights to look at if the client may read them all.
func viewerOfTree(rights *Rights, prefix string) viewer {
	if rights == nil || rights.may.ReadsTree(prefix) {
		return viewer{}
	}
	return viewer{rights}
}

// keyScanner visits the keys that a client may read. It seeks past trees in which the client may read nothing, so its
// time does not depend on their size.
type keyScanner struct {
	viewer
	hidden bool // it has skipped a key
}

// scan calls fn for the keys with a prefix, from one of them on, until fn returns false. The arguments of fn are only
// valid during the call.
func (s *keyScanner) scan(r *reader, prefix, from string, fn func(name, record []byte) bool) {
	next := key(tableKV, max(from, prefix))
	for end := prefixEnd(key(tableKV, prefix)); next != nil && bytes.Compare(next, end) < 0; {
		lo, skipped := next, 0
		next = nil
		r.scanRange(lo, end, func(k, record []byte) bool {
			if s.rights == nil || s.reads(acl.Key, string(k[1:])) {
				skipped = 0
				return fn(k[1:], record)
			}
			s.hidden = true
			// To find the tree looks at every rule, so that must not take longer than the steps before it.
			if skipped++; skipped%(stepsPerSeek+s.rights.may.KeyRules()) == 0 {
				if n := s.rights.closedPrefix(string(k[1:]), len(prefix)); n < len(k) {
					next = prefixEnd(k[:1+n])
				}
			}
			return next == nil
		})
	}
}

// closedPrefix returns the length of a key's shortest prefix, of at least so many bytes, under which the client may
// read nothing. It is more than the key's length if there is none.
func (r *Rights) closedPrefix(name string, least int) int {
	return least + sort.Search(len(name)+1-least, func(n int) bool { return !r.may.ReadsWithin(name[:least+n]) })
}
