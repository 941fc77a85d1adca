package catalog

import (
	"cmp"
	"slices"
	"strings"

	"concord/internal/field"
)

// ListVersion names the content of a list, as one client may see it. A client agent sends the version of its copy with
// a read, and gets the Changes since. Two results of one query are equal if their versions are.
type ListVersion struct {
	// Index is one at which the list had this content; 0: there is no version.
	Index uint64
	Epoch Epoch
	// Rights is equal for the clients that may see the same, and empty for those whose rules could hide nothing.
	Rights string
	// Filtered is that of the Answer.
	Filtered bool
}

func (v *ListVersion) Fields(c *field.Coder) {
	c.Uint64(&v.Index)
	v.Epoch.fields(c)
	c.Rare()
	c.String(&v.Rights)
	c.Bool(&v.Filtered)
}

// Followable tells whether the result of a query is a list that has versions.
func Followable(q Query) bool {
	switch q := q.(type) {
	case *HealthServiceQuery:
		return true
	case *KVListQuery:
		return q.From == "" && !q.Exact
	case *KVKeysQuery:
		return !q.First
	}
	return false
}

// Patch returns the list of a Followable query after some changes, and the elements that those have removed or
// replaced. Others share the earlier list, so it stays as it is. Both are nil if the changes are of another type.
func Patch(q Query, earlier any, changes *Changes) (list, dropped any) {
	switch earlier := earlier.(type) {
	case []*CheckServiceNode:
		if of, ok := q.(*HealthServiceQuery); ok {
			return patch(earlier, changes, of.placeOf)
		}
	case []*DirEntry:
		return patch(earlier, changes, func(e *DirEntry) string { return e.Key })
	case []string:
		return patch(earlier, changes, func(name string) string { return name })
	}
	return nil, nil
}

// places are those at which a list may have the element of this name. The name of an instance does not tell its kind.
func (r *Removed) places() []string {
	if r.Node == "" {
		return []string{cmp.Or(r.Prefix, r.Key)}
	}
	instance := fold(r.Node) + fold(r.ServiceID)
	return []string{noService + instance, fold(r.Service) + instance}
}

// patch takes a list that is sorted by place. It looks only at the elements that a binary search visits.
func patch[T any](earlier []T, changes *Changes, place func(T) string) (_, _ any) {
	changed, ok := changes.Changed.([]T)
	if !ok {
		return nil, nil
	}
	if len(changed) == 0 && len(changes.Removed) == 0 {
		return earlier, changed
	}
	search := func(at string) int {
		i, _ := slices.BinarySearchFunc(earlier, at, func(e T, at string) int { return strings.Compare(place(e), at) })
		return i
	}
	names, gone := slices.Clone(changes.Removed), make([]bool, len(earlier))
	for _, e := range changed {
		names = append(names, nameOf(e))
	}
	for _, name := range names {
		for _, at := range name.places() {
			matches := func(p string) bool { return p == at || name.Prefix != "" && strings.HasPrefix(p, at) }
			for i := search(at); i < len(earlier) && matches(place(earlier[i])); i++ {
				gone[i] = true
			}
		}
	}
	list, dropped, next := make([]T, 0, len(earlier)+len(changed)), []T{}, 0
	copyUpTo := func(end int) {
		for ; next < end; next++ {
			if gone[next] {
				dropped = append(dropped, earlier[next])
			} else {
				list = append(list, earlier[next])
			}
		}
	}
	for _, e := range changed {
		copyUpTo(search(place(e)))
		list = append(list, e)
	}
	copyUpTo(len(earlier))
	return slices.Clip(list), dropped
}
