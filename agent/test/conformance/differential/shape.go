package differential

import (
	"encoding/json"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"concord/agent/test/conformance/normal"
)

// A masked value differs between two runs of one program. Only its shape is compared.
type masked struct {
	placeholder string
	value       any
}

func (m masked) MarshalJSON() ([]byte, error) { return json.Marshal(m.placeholder) }

// A shape has the classes of the values at each place. All elements of a list have the place 0.
type shape map[string][]string

// numbers are the classes of numbers, the narrowest first. A client that can read one class can read those before it.
var numbers = []string{"int32", "int53", "int64", "uint64", "fraction"}

func classOf(value any) string {
	switch v := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case []any:
		return "[]"
	case object:
		return "{}"
	case float64:
		if v != math.Trunc(v) {
			return "fraction"
		}
		for i, bits := range []int{31, 53, 63} {
			if math.Abs(v) < math.Ldexp(1, bits) {
				return numbers[i]
			}
		}
		return "uint64"
	}
	return "text"
}

func (s shape) add(place string, value any) shape {
	if class := classOf(value); !slices.Contains(s[place], class) {
		s[place] = append(s[place], class)
	}
	switch v := value.(type) {
	case float64:
		if path.Base(place) == "Hash" { // that of a config entry has 64 random bits in both programs
			s[place] = []string{"uint64"}
		}
	case []any:
		for _, e := range v {
			s.add(place+"/0", e)
		}
	case object:
		for key, e := range v {
			s.add(place+"/"+strings.ReplaceAll(normal.UUID.ReplaceAllString(key, "$$uuid"), "/", "%2F"), e)
		}
	}
	return s
}

// admits says whether a client that reads the values at a place can read one of a class too.
func (s shape) admits(place, class string) bool {
	rank := slices.Index(numbers, class)
	return slices.ContainsFunc(s[place], func(c string) bool {
		return c == class || rank >= 0 && slices.Index(numbers, c) > rank
	})
}

func (s shape) describe(place string) string {
	if s[place] == nil {
		return string(missing)
	}
	return strings.Join(slices.Sorted(slices.Values(s[place])), "|")
}

// diffShapes lists the keys that only one value has, and the places where Concord's has another type or a wider number.
func diffShapes(place string, concord, consul any) (found []difference) {
	a, b := shape{}.add(place, concord), shape{}.add(place, consul)
	all := maps.Clone(a)
	maps.Copy(all, b)
	for _, at := range slices.Sorted(maps.Keys(all)) {
		differs := slices.ContainsFunc(a[at], func(class string) bool { return !b.admits(at, class) })
		if a[at] == nil || b[at] == nil { // an empty list says nothing about elements, nor null about keys
			differs = a.admits(path.Dir(at), "{}") && b.admits(path.Dir(at), "{}")
		}
		if differs {
			found = append(found, difference{at, a.describe(at), b.describe(at)})
		}
	}
	return found
}
