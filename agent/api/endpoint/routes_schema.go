package endpoint

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"concord/agent/api/fielddocs"
	"concord/catalog"
	"concord/catalog/entry"
)

// schemas describes Go types as encoding/json writes and reads them, in the words of JSON Schema. Structs with a name
// are described once, by that name.
type schemas struct {
	byName map[string]any
	names  map[reflect.Type]string
}

func newSchemas() *schemas { return &schemas{map[string]any{}, map[reflect.Type]string{}} }

// special are the types with an encoding of their own.
var special = map[reflect.Type]any{
	reflect.TypeFor[time.Time]():        object{"type": "string", "format": "date-time"},
	reflect.TypeFor[time.Duration]():    flexible,
	reflect.TypeFor[lockDelay]():        flexible,
	reflect.TypeFor[jsonDuration]():     duration,
	reflect.TypeFor[catalog.TTL]():      duration,
	reflect.TypeFor[entry.Span]():       duration,
	reflect.TypeFor[catalog.Settings](): object{"type": []string{"object", "null"}},
	reflect.TypeFor[json.RawMessage]():  object{},
	reflect.TypeFor[readOnly]():         object{},
	reflect.TypeFor[onlyDefault]():      object{"type": "string", "enum": []string{"", "default"}},
}

var (
	duration = object{"type": "string", "description": "a duration such as 10s"}
	flexible = object{"type": []string{"integer", "string"}, "description": "a duration such as 10s, or nanoseconds"}
)

// folded are types that are texts in the catalog, and read and written as others.
var folded = map[reflect.Type]reflect.Type{
	reflect.TypeFor[catalog.Proxy](): reflect.TypeFor[catalog.ProxyConfig](),
	reflect.TypeFor[agentProxy]():    reflect.TypeFor[catalog.ProxyConfig](),
}

// of returns the schema of a type.
func (s *schemas) of(t reflect.Type) any {
	if v, ok := special[t]; ok {
		return v
	}
	if other, ok := folded[t]; ok {
		return s.of(other)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Interface:
		return object{}
	case reflect.Array:
		return object{"type": "array", "items": s.of(t.Elem())}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return object{"type": []string{"string", "null"}, "contentEncoding": "base64"}
		}
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		return s.structure(t)
	}
	return object{"type": "integer"}
}

// structure describes a struct, or refers to its description.
func (s *schemas) structure(t reflect.Type) any {
	if t.Name() == "" {
		return s.properties(t)
	}
	name, known := s.names[t]
	if !known {
		name = s.reserve(t)
		if t == reflect.TypeFor[catalog.ConfigEntry]() {
			s.byName[name] = s.entries()
		} else {
			s.byName[name] = s.properties(t)
		}
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// reserve gives a struct a name before it is described, since it may contain itself.
func (s *schemas) reserve(t reflect.Type) string {
	name := exported(t.Name())
	for i := 2; ; i++ {
		if _, taken := s.byName[name]; !taken {
			break
		}
		name = exported(t.Name()) + strconv.Itoa(i)
	}
	s.byName[name], s.names[t] = nil, name
	return name
}

func exported(name string) string {
	first, size := utf8.DecodeRuneInString(name)
	return string(unicode.ToUpper(first)) + name[size:]
}

// properties describes the fields of a struct. Those of embedded structs are its own, unless it has others of the same
// names.
func (s *schemas) properties(t reflect.Type) any {
	all := object{}
	for _, f := range shown(t) {
		_, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		described := s.of(f.Type)
		if f.Type.Kind() == reflect.Pointer && !strings.Contains(options, "omitempty") {
			described = object{"anyOf": []any{described, object{"type": "null"}}}
		}
		all[jsonName(f)] = explained(described, fielddocs.Of(t, f))
	}
	return object{"type": "object", "properties": all}
}

// shown are the fields of a struct that JSON has, and those of the structs that are embedded in it. Of two with one
// name in JSON, the less deep one counts. Go's own rule differs: there an embedded Node hides its own field Node.
func shown(t reflect.Type) []reflect.StructField {
	var all []reflect.StructField
	for i := range t.NumField() {
		f := t.Field(i)
		switch tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case f.Anonymous && tag == "":
			embedded := f.Type
			if embedded.Kind() == reflect.Pointer {
				embedded = embedded.Elem()
			}
			for _, inner := range shown(embedded) {
				inner.Index = slices.Concat(f.Index, inner.Index)
				if own, _ := t.FieldByName(inner.Name); own.Tag.Get("json") != "-" { // so a body hides a field
					all = append(all, inner)
				}
			}
		case f.IsExported() && tag != "-":
			all = append(all, f)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(f reflect.StructField) bool {
		return slices.ContainsFunc(all, func(other reflect.StructField) bool {
			return jsonName(other) == jsonName(f) && len(other.Index) < len(f.Index)
		})
	})
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return cmp.Or(name, f.Name)
}

// explained adds what a field means to the schema of its type.
func explained(schema any, text string) any {
	own := maps.Clone(schema.(object))
	if form, ok := own["description"].(string); ok {
		text += " It is " + form + "."
	}
	own["description"] = text
	return own
}

// entries describes configuration entries, which differ by kind.
func (s *schemas) entries() any {
	var kinds []any
	for _, k := range entry.Kinds {
		t := reflect.TypeOf(k.New()).Elem()
		kinds = append(kinds, s.of(t))
		s.byName[s.names[t]].(object)["properties"].(object)["Kind"] = object{"const": k.Name}
	}
	return object{"anyOf": kinds}
}
