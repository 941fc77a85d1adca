package differential

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
)

// serverFieldsFile has the fields that Consul's agents accept, and its Go client lacks.
const serverFieldsFile = "testdata/server-fields.txt"

// clientTypes are the bodies of Consul's Go client, beside the config entries.
var clientTypes = []any{api.CatalogRegistration{}, api.CatalogDeregistration{}, api.AgentServiceRegistration{},
	api.AgentCheckRegistration{}, api.AgentToken{}, api.AgentAuthorizeParams{}, api.SessionEntry{},
	api.PreparedQueryDefinition{}, api.TxnOp{}, api.CoordinateEntry{}, api.AutopilotConfiguration{},
	api.BootstrapRequest{}, api.ACLToken{}, api.ACLPolicy{}, api.ACLRole{}, api.ACLAuthMethod{}, api.ACLBindingRule{},
	api.ACLLoginParams{}, api.OIDCAuthMethodConfig{}, api.KubernetesAuthMethodConfig{},
	api.AssignServiceManualVIPsRequest{}, api.CAConfig{}, api.ConsulCAProviderConfig{}, api.Intention{},
	api.DiscoveryChainOptions{}, api.PeeringGenerateTokenRequest{}, api.PeeringEstablishRequest{}}

// A schema has the fields of Consul's request types, by the names of both. The type of a field is text, number, bool,
// duration, any, or the name of a type. [] before it makes a list, and {} a map.
type schema map[string]map[string]string

// readSchema reflects on the client's types and on those of some kinds of config entries, and adds the servers' fields.
func readSchema(kinds []string) (schema, error) {
	s := schema{}
	for _, v := range clientTypes {
		s.add(reflect.TypeOf(v))
	}
	for _, kind := range kinds {
		e, err := api.MakeConfigEntry(kind, "")
		if err != nil {
			return nil, err
		}
		s.add(reflect.TypeOf(e))
	}
	text, err := os.ReadFile(serverFieldsFile)
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if s[words[0]] == nil {
			s[words[0]] = map[string]string{}
		}
		for _, word := range words[1:] {
			name, kind, _ := strings.Cut(word, ":")
			s[words[0]][name] = kind
		}
	}
	return s, err
}

// add enters the structs in a Go type, and returns its name in the schema.
func (s schema) add(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Pointer:
		return s.add(t.Elem())
	case t == reflect.TypeFor[time.Duration](), t == reflect.TypeFor[api.ReadableDuration]():
		return "duration"
	case t.Kind() == reflect.String, t == reflect.TypeFor[[]byte](),
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "text"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "bool"
	case reflect.Interface:
		return "any"
	case reflect.Slice:
		return "[]" + s.add(t.Elem())
	case reflect.Map:
		return "{}" + s.add(t.Elem())
	case reflect.Struct:
		if s[t.Name()] == nil {
			s[t.Name()] = map[string]string{}
			for _, f := range reflect.VisibleFields(t) {
				if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && !f.Anonymous && name != "-" {
					s[t.Name()][cmp.Or(name, f.Name)] = s.add(f.Type)
				}
			}
		}
		return t.Name()
	}
	return "number"
}

// A slot is the place of a field in a body. In its path, [] and {} stand for the first element of a list or a map.
type slot struct {
	path []string
	kind string
}

func (s slot) String() string { return strings.Join(s.path, ".") }

// slots lists the fields below a place, at any depth. A type may contain itself once, as a service does its sidecar.
func (s schema) slots(path []string, kind string, outer ...string) (all []slot) {
	if strings.HasPrefix(kind, "[]") || strings.HasPrefix(kind, "{}") {
		return s.slots(append(slices.Clip(path), kind[:2]), kind[2:], outer...)
	}
	if i := slices.Index(outer, kind); i >= 0 && slices.Contains(outer[i+1:], kind) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s[kind])) {
		field := slot{append(slices.Clip(path), name), s[kind][name]}
		all = append(append(all, field), s.slots(field.path, field.kind, append(slices.Clip(outer), kind)...)...)
	}
	return all
}

// anyText is no valid name of a host, so nothing connects to it.
const anyText = "any text"

var tenancy = regexp.MustCompile(`(?i)(namespace|partition|NS)$`)

// values returns what is sent in a field: null, its empty value, arbitrary text, and other values of its type.
func (s slot) values() []any {
	empty, full := examples(s.kind)
	values := []any{nil, empty, anyText}
	if full != nil && full != anyText {
		values = append(values, full)
	}
	if s.kind == "duration" {
		values = append(values, "")
	}
	if s.kind == "text" && tenancy.MatchString(s.String()) {
		values = append(values, "default", "*")
	}
	return values
}

// examples returns the empty value of a type, and another one. A struct has no other, because its fields are slots.
func examples(kind string) (empty, full any) {
	switch kind {
	case "text", "any":
		return "", anyText
	case "number":
		return 0, 1
	case "bool":
		return false, true
	case "duration":
		return 0, "1h"
	}
	if inner, ok := strings.CutPrefix(kind, "[]"); ok {
		if _, full = examples(inner); full != nil {
			full = []any{full}
		}
		return []any{}, full
	}
	if inner, ok := strings.CutPrefix(kind, "{}"); ok {
		if _, full = examples(inner); full != nil {
			full = object{"key": full}
		}
	}
	return object{}, full
}

// below returns what a value has at one step of a path, and the key if the value is an object.
func below(value any, step string) (inner any, key string) {
	if list, _ := value.([]any); len(list) > 0 && step == "[]" {
		return list[0], ""
	}
	record, _ := value.(object)
	if step == "{}" {
		step = append(slices.Sorted(maps.Keys(record)), "key")[0]
	}
	return record[step], step
}

// has says whether a body has a value at a path.
func has(body any, path []string) bool {
	for _, step := range path {
		body, _ = below(body, step)
	}
	return body != nil
}

// with returns a copy of a body that has a value at a path. It adds the objects and lists that lead there.
func with(body any, path []string, value any) any {
	if len(path) == 0 {
		return value
	}
	inner, key := below(body, path[0])
	inner = with(inner, path[1:], value)
	if path[0] == "[]" {
		list, _ := body.([]any)
		return append([]any{inner}, list[min(1, len(list)):]...)
	}
	record, _ := body.(object)
	changed := object{}
	maps.Copy(changed, record)
	changed[key] = inner
	return changed
}

// A probe is a valid body in which one field has been set.
type probe struct {
	name  string // such as Check.Definition.TTL=null
	body  string
	blank bool // whether it only adds null or an empty value to an object that the valid body has
}

// probes returns those of a step. A field is sent with the steps whose bodies have the object that it belongs to. If
// none of the steps of the route and type has, it is sent with all of them.
func (s schema) probes(st step, script []step) (all []probe, err error) {
	var bodies []any
	for _, other := range append([]step{st}, script...) {
		if other.subject() == st.subject() {
			var body any
			if err := json.Unmarshal([]byte(other.body), &body); err != nil {
				return nil, fmt.Errorf("%s: %w", other, err)
			}
			bodies = append(bodies, body)
		}
	}
	var slots []slot
	for _, typed := range st.types {
		var path []string
		if field, kind, nested := strings.Cut(typed, ":"); nested {
			path, typed = []string{field}, kind
		}
		if s[strings.TrimPrefix(typed, "[]")] == nil {
			return nil, fmt.Errorf("%s: add the type %s to clientTypes or to %s", st, typed, serverFieldsFile)
		}
		slots = append(slots, s.slots(path, typed)...)
	}
	for _, field := range slots {
		hasParent := func(body any) bool { return has(body, field.path[:len(field.path)-1]) }
		if !hasParent(bodies[0]) && slices.ContainsFunc(bodies, hasParent) {
			continue
		}
		for i, value := range field.values() {
			all = append(all, probe{field.String() + "=" + encode(value), encode(with(bodies[0], field.path, value)),
				i < 2 && hasParent(bodies[0]) && !has(bodies[0], field.path)})
		}
	}
	return all, nil
}
