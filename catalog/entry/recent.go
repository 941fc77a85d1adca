package entry

import (
	"fmt"
	"reflect"
	"slices"
)

// Earlier releases skip the fields of an entry that they do not know. These have the tag recent, with the value "guard"
// if a gateway would let the wrong requests pass without them, or take them in plain text. The tag known then has the
// first version of Consul that heeds the field, if there is one.

// Recent tells whether an entry has fields that earlier releases would drop.
func Recent(e Entry) (found bool) {
	eachSet(reflect.ValueOf(e), func(tag reflect.StructTag) { found = found || tag.Get("recent") != "" })
	return found
}

// guards has the tag known of each field that is set, and that no gateway may do without.
type guards []string

func guardsOf(part any) (all guards) {
	eachSet(reflect.ValueOf(part), func(tag reflect.StructTag) {
		if tag.Get("recent") == "guard" && !slices.Contains(all, tag.Get("known")) {
			all = append(all, tag.Get("known"))
		}
	})
	return all
}

// knownSince is the first version of Consul that heeds all of at least one guard; empty: none does.
func (g guards) knownSince() string {
	if slices.Contains(g, "") {
		return ""
	}
	return slices.MaxFunc(g, CompareVersions)
}

// eachSet visits the tags of all fields that are set.
func eachSet(v reflect.Value, visit func(reflect.StructTag)) {
	switch v.Kind() {
	case reflect.Pointer:
		eachSet(v.Elem(), visit)
	case reflect.Slice:
		for i := range v.Len() {
			eachSet(v.Index(i), visit)
		}
	case reflect.Struct:
		for about, f := range v.Fields() {
			if empty := f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0; about.IsExported() && !empty {
				visit(about.Tag)
				eachSet(f, visit)
			}
		}
	}
}

// CompareVersions compares versions of Consul by their first two numbers. Any other text is the oldest version.
func CompareVersions(a, b string) int {
	numbers := func(version string) []int {
		var major, minor int
		_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor)
		return []int{major, minor}
	}
	return slices.Compare(numbers(a), numbers(b))
}

// ForConsul divides the listeners into those that an agent of Consul with a version may serve, and the others.
func (g *BoundAPIGateway) ForConsul(version string) (served, closed []BoundListener) {
	served = slices.Clone(g.Listeners)
	for _, l := range g.Guarded {
		if l.KnownSince != "" && CompareVersions(version, l.KnownSince) >= 0 {
			served = append(served, l)
		} else {
			closed = append(closed, l)
		}
	}
	return served, closed
}

// WhyClosed says which agent a listener in Guarded needs.
func (l *BoundListener) WhyClosed() string {
	if l.KnownSince == "" {
		return "only Concord's agent heeds its ExtAuthz or ExtProc"
	}
	return "its settings need Consul " + l.KnownSince + " or Concord's agent"
}
