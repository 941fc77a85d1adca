package local

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"strings"
	"time"

	"concord/catalog"
)

// value reads a value into a variable of its type, or gives it to a function. Null is an empty value, also within lists
// and maps: encoders of several languages write it.
func (d *decoder) value(to any, path string, v any) {
	switch to := to.(type) {
	case *string:
		d.string(to, path, v)
	case *bool:
		d.bool(to, path, v)
	case *int:
		d.int(to, path, v)
	case *time.Duration:
		d.duration(to, path, v)
	case *[]string:
		d.strings(to, path, v)
	case *map[string]string:
		mapOf(d, to, "map[string]string", path, v)
	case *map[string][]string:
		mapOf(d, to, "map[string][]string", path, v)
	case *map[string]any:
		for _, m := range d.objects(path, "map[string]interface {}", v) {
			if *to == nil {
				*to = map[string]any{}
			}
			maps.Copy(*to, unwrapped(m).(map[string]any))
		}
	case *[]map[string]any:
		list(d, to, "[]structs.EnvoyExtension", path, v)
	case *[]catalog.ExposePath:
		list(d, to, "[]structs.ExposePath", path, v)
	case *[]catalog.Upstream:
		list(d, to, "structs.Upstreams", path, v)
	case *catalog.Ports:
		list(d, (*[]catalog.Port)(to), "structs.ServicePorts", path, v)
	case fields:
		for _, m := range d.objects(path, "struct", v) {
			d.object(path, m, to)
		}
	case member:
		to(path, v)
	default: // a struct
		d.value(fields{of: to}, path, v)
	}
}

// wrong tells which type a value must have. In the API that is the type of the field in Consul, whose clients know
// these words. It repeats only numbers of files, because the value may be a secret, and errors reach the log.
func (d *decoder) wrong(path, must, goType string, v any) {
	is, kind := fmt.Sprint(v), "number"
	switch v.(type) {
	case string:
		is, kind = "a string", "string"
	case bool:
		kind = "bool"
	case []any, []string, []map[string]any:
		is, kind = "a list", "array"
	case map[string]any, map[string]string:
		is, kind = "an object", "object"
	}
	if d.inFile {
		d.fail(path, "%s, not %s", must, is)
		return
	}
	field := path[strings.LastIndexByte(path, '.')+1:]
	d.problem("cannot unmarshal %s into Go struct field .Alias.%s of type %s", kind, field, goType)
}

// inner is the path of a value in a map. The API's errors name the map.
func (d *decoder) inner(path, key string) string {
	if d.inFile {
		return join(path, key)
	}
	return path
}

func (d *decoder) string(to *string, path string, v any) {
	s, ok := v.(string)
	if !ok && v != nil {
		d.wrong(path, "must be a string", "string", v)
	}
	*to = s
}

func (d *decoder) bool(to *bool, path string, v any) {
	b, ok := v.(bool)
	if !ok {
		d.wrong(path, "must be true or false", "bool", v)
	}
	*to = b
}

func (d *decoder) int(to *int, path string, v any) {
	n, ok := integer(v)
	if !ok || n > math.MaxInt32 || n < math.MinInt32 {
		d.wrong(path, "must be a whole number", "int", v)
		return
	}
	*to = int(n)
}

// integer returns the number that JSON and HCL parsers give in several types.
func integer(v any) (int64, bool) {
	switch n := v.(type) {
	case int:
		return int64(n), true
	case int64:
		return n, true
	case float64:
		return int64(n), n == math.Trunc(n) && math.Abs(n) < 1<<53
	case json.Number:
		i, err := n.Int64()
		return i, err == nil
	}
	return 0, false
}

// duration takes "10s", or outside of files a number of nanoseconds, as Consul does.
func (d *decoder) duration(to *time.Duration, path string, v any) {
	if n, ok := integer(v); ok && !d.inFile {
		*to = time.Duration(n)
		return
	}
	if f, ok := v.(float64); ok && !d.inFile && math.Abs(f) < math.MaxInt64 {
		*to = time.Duration(f)
		return
	}
	s, ok := v.(string)
	if !ok {
		d.wrong(path, `must be a duration such as "10s"`, "string", v)
		return
	}
	if s == "" {
		return
	}
	parsed, err := time.ParseDuration(s)
	if err != nil {
		if d.inFile {
			err = fmt.Errorf("%s: %w", path, err)
		}
		d.errs = append(d.errs, err)
		return
	}
	*to = parsed
}

func (d *decoder) strings(to *[]string, path string, v any) {
	switch list := v.(type) {
	case nil:
	case []string:
		*to = list
	case []any:
		for _, item := range list {
			var s string
			d.string(&s, path, item)
			*to = append(*to, s)
		}
	default:
		d.wrong(path, "must be a list of strings", "[]string", v)
	}
}

func mapOf[T any](d *decoder, to *map[string]T, goType, path string, v any) {
	all := map[string]T{}
	for _, m := range d.objects(path, goType, v) {
		for _, k := range sortedKeys(m) {
			var one T
			d.value(&one, d.inner(path, k), m[k])
			all[k] = one
		}
	}
	if len(all) > 0 {
		*to = all
	}
}

// objects takes an object or a list of them: an HCL parser gives a list for each block. goType is the type that the
// value has in Consul.
func (d *decoder) objects(path, goType string, v any) []map[string]any {
	switch o := v.(type) {
	case nil:
		return nil
	case map[string]any:
		return []map[string]any{o}
	case map[string]string:
		m := map[string]any{}
		for k, s := range o {
			m[k] = s
		}
		return []map[string]any{m}
	case []map[string]any:
		return o
	case []any:
		var all []map[string]any
		for _, item := range o {
			m, ok := item.(map[string]any)
			if item == nil {
				continue
			} else if !ok {
				d.wrong(path, "must be an object or a list of objects", goType, v)
				return nil
			}
			all = append(all, m)
		}
		return all
	}
	d.wrong(path, "must be an object or a list of objects", goType, v)
	return nil
}

// zero tells whether a value is empty: clients send all keys that they know.
func zero(v any) bool {
	r := reflect.ValueOf(v)
	switch r.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Slice:
		return r.Len() == 0
	case reflect.Map:
		for _, k := range r.MapKeys() {
			if !zero(r.MapIndex(k).Interface()) {
				return false
			}
		}
		return true
	}
	return r.IsZero()
}

// list adds objects to a list. goType is the type that it has in Consul.
func list[T any](d *decoder, to *[]T, goType, path string, v any) {
	for _, m := range d.objects(path, goType, v) {
		var one T
		d.value(&one, path, m)
		*to = append(*to, one)
	}
}

// unwrapped turns blocks of HCL, which are lists of one object, into objects. Repeated ones stay a list.
func unwrapped(v any) any {
	switch v := v.(type) {
	case []map[string]any:
		if len(v) == 1 {
			return unwrapped(v[0])
		}
		out := make([]any, len(v))
		for i, inner := range v {
			out[i] = unwrapped(inner)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, inner := range v {
			out[i] = unwrapped(inner)
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for k, inner := range v {
			out[k] = unwrapped(inner)
		}
		return out
	}
	return v
}
