// Package entrytext reads configuration entries as people write them: in JSON or HCL, with keys such as MeshGateway or
// mesh_gateway, and with values such as "12" where a number belongs.
package entrytext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog/entry"
	"concord/internal/text/decode"
)

// JSON reads an entry in JSON. What follows the first value is ignored, since some clients send a zero byte.
func JSON(text []byte) (entry.Entry, error) {
	if _, err := decode.CheckJSON(text); err != nil {
		return nil, err
	}
	var v any
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&v); err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case nil:
		return nil, errNoKind
	case map[string]any:
		return Values(v)
	default:
		return nil, fmt.Errorf("'' expected a map, got '%s'", reflect.TypeOf(v).Kind())
	}
}

// HCL reads an entry in HCL or JSON.
func HCL(text string) (entry.Entry, error) {
	values, err := Object(text)
	if err != nil {
		return nil, err
	}
	return Values(values)
}

var (
	errNoKind   = errors.New("Payload does not contain a kind/Kind key at the top level")
	errKindType = errors.New("Kind value in payload is not a string")
)

// Values reads an entry from the values of JSON or HCL. It does not check them yet (entry.Finish).
func Values(values map[string]any) (entry.Entry, error) {
	name, found := values["Kind"]
	if !found {
		name, found = values["kind"]
	}
	text, isText := name.(string)
	switch {
	case !found:
		return nil, errNoKind
	case !isText:
		return nil, errKindType
	}
	kind, err := entry.Find(text)
	if err != nil {
		return nil, err
	}
	values = maps.Clone(values)
	delete(values, "CreateIndex") // only the servers set these, so they need not be numbers
	delete(values, "ModifyIndex")
	e := kind.New()
	read, err := decode.Options{Weak: true, AnySpelling: true, Flat: true,
		Hooks: []decode.Hook{unwrap, weigh, toTime, inRange}}.Into(e, values)
	if err != nil {
		return nil, err
	}
	if kind.Nameless && slices.Contains(read.Known, "Name") {
		read.Unknown = append(read.Unknown, "Name")
	}
	e.ID().Kind = kind.Name
	read.Unknown = slices.DeleteFunc(read.Unknown, func(key string) bool { // newer clients send all fields that they know
		v, found := valueAt(values, key)
		return found && (entry.SaysNothing(v) || exportsFromDefault(e, key, v))
	})
	return e, unknown(read.Unknown)
}

// exportsFromDefault tells whether a key names the only namespace, or all, as that of an exported service. Consul's
// community edition takes that, and its guide to peering writes it.
func exportsFromDefault(e entry.Entry, key string, v any) bool {
	_, exports := e.(*entry.ExportedServices)
	_, field, _ := strings.Cut(key, ".")
	return exports && strings.EqualFold(field, "Namespace") && (v == "default" || v == "*")
}

// valueAt finds the value of a key such as Rules[0].Filters.Other.
func valueAt(v any, key string) (value any, found bool) {
	for _, part := range strings.FieldsFunc(key, func(c rune) bool { return strings.ContainsRune(".[]", c) }) {
		found = false
		switch in := v.(type) {
		case map[string]any:
			for name, inner := range in {
				if decode.SameKey(name, part) {
					v, found = inner, true
				}
			}
		case []any:
			if i, err := strconv.Atoi(part); err == nil && i < len(in) {
				v, found = in[i], true
			}
		case []map[string]any: // repeated blocks of HCL
			if i, err := strconv.Atoi(part); err == nil && i < len(in) {
				v, found = in[i], true
			}
		}
		if !found {
			return nil, false
		}
	}
	return v, found
}

// unknown refuses keys that the kind does not have.
func unknown(keys []string) error {
	slices.Sort(keys)
	var f entry.Faults
	for _, k := range keys {
		lower := strings.ToLower(k)
		why := ""
		switch {
		case lower == "kind": // the other spelling of one that was read
			continue
		case strings.HasSuffix(lower, "namespace"):
			why = ", namespaces are a consul enterprise feature"
		case strings.Contains(lower, ".jwt."):
			why = ", api-gateway jwt validation is a consul enterprise feature"
		}
		f.Add(true, "invalid config key %q%s", k, why)
	}
	return f.Err()
}

// unwrap takes an object out of the list that HCL makes of each block.
func unwrap(from, to reflect.Type, v any) (any, error) {
	for to.Kind() == reflect.Pointer {
		to = to.Elem()
	}
	switch to.Kind() {
	case reflect.Interface:
		return plain(v), nil
	case reflect.Struct, reflect.Map:
		if list := reflect.ValueOf(v); from.Kind() == reflect.Slice && list.Len() == 1 {
			return list.Index(0).Interface(), nil
		}
	}
	return v, nil
}

// weigh gives the services of an http-route the usual weight. An explicit 0 means something else.
func weigh(_, to reflect.Type, v any) (any, error) {
	fields, isMap := v.(map[string]any)
	if !isMap || to != reflect.TypeFor[entry.HTTPService]() {
		return v, nil
	}
	name := "Weight"
	for key, value := range fields {
		if decode.SameKey(key, name) {
			if name = key; value != nil {
				return v, nil
			}
		}
	}
	fields = maps.Clone(fields)
	fields[name] = 1
	return fields, nil
}

// plain does the same at any depth, where the entry takes any values.
func plain(v any) any {
	switch v := v.(type) {
	case []map[string]any:
		if len(v) == 1 {
			return plain(v[0])
		}
		list := make([]any, len(v))
		for i := range v {
			list[i] = plain(v[i])
		}
		return list
	case []any:
		for i := range v {
			v[i] = plain(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = plain(v[k])
		}
	}
	return v
}

// toTime reads times, and durations such as "5s".
func toTime(_, to reflect.Type, v any) (any, error) {
	text, isText := v.(string)
	if !isText {
		return v, nil
	}
	switch to {
	case reflect.TypeFor[time.Duration](), reflect.TypeFor[entry.Span]():
		d, err := time.ParseDuration(text)
		return int64(d), err
	case reflect.TypeFor[time.Time]():
		return time.Parse(time.RFC3339, text)
	}
	return v, nil
}

// inRange refuses numbers that a field cannot hold. Without it, they would silently become others.
func inRange(_, to reflect.Type, v any) (any, error) {
	for to.Kind() == reflect.Pointer {
		to = to.Elem()
	}
	var n float64
	switch from := reflect.ValueOf(v); {
	case from.CanInt():
		n = float64(from.Int())
	case from.CanFloat():
		n = from.Float()
	default:
		return v, nil
	}
	fits := true
	switch zero := reflect.Zero(to); {
	case zero.CanInt():
		fits = n >= math.MinInt64 && n < math.MaxInt64 && !zero.OverflowInt(int64(n))
	case zero.CanUint():
		fits = n >= 0 && n < math.MaxUint64 && !zero.OverflowUint(uint64(n))
	case zero.CanFloat():
		fits = !zero.OverflowFloat(n)
	}
	if !fits {
		return nil, fmt.Errorf("the number %v is out of range", v)
	}
	return v, nil
}
