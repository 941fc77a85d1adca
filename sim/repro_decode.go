package sim

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/text/typo"
)

// decoder is json.Unmarshal that also refuses unknown and repeated keys, and names each mistake by its path.
type decoder struct {
	root  reflect.Type
	given []string
	errs  []error
}

// decodeStrictly reads valid JSON into the struct that to points at. It returns the paths of the values that are not
// zero, and of the objects around them.
func decodeStrictly(data []byte, to any) (given []string, err error) {
	v := reflect.ValueOf(to).Elem()
	d := decoder{root: v.Type()}
	d.value("", bytes.TrimSpace(data), v)
	return d.given, errors.Join(d.errs[:min(len(d.errs), maxMistakes)]...)
}

const maxMistakes = 20

// keysOf returns the fields of a struct by their keys in JSON. Other types have none.
func keysOf(t reflect.Type) map[string]reflect.StructField {
	keys := map[string]reflect.StructField{}
	if t.Kind() != reflect.Struct || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return keys
	}
	for f := range t.Fields() {
		if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && key != "-" {
			keys[cmp.Or(key, f.Name)] = f
		}
	}
	return keys
}

// pathsOf lists the paths of all keys of a struct, and of the structs in it.
func pathsOf(prefix string, t reflect.Type) (paths []string) {
	keys := keysOf(t)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		paths = append(append(paths, prefix+key), pathsOf(prefix+key+".", keys[key].Type)...)
	}
	return paths
}

func (d *decoder) value(path string, raw json.RawMessage, v reflect.Value) {
	kind, want := v.Kind(), ""
	switch text, isText := v.Addr().Interface().(encoding.TextUnmarshaler); {
	case string(raw) == "null" && (kind == reflect.Slice || kind == reflect.Map):
		v.SetZero()
	case isText && raw[0] != '"':
		want = "a text in quotes"
	case isText:
		if err := json.Unmarshal(raw, text); err != nil {
			d.errs = append(d.errs, fmt.Errorf("%s: %w", path, err))
		}
	case kind == reflect.Struct || kind == reflect.Map:
		want = d.object(path, raw, v)
	case kind == reflect.Slice:
		want = d.list(path, raw, v)
	default:
		want = scalar(raw, v)
	}
	if want != "" {
		d.errs = append(d.errs, fmt.Errorf("%s must be %s, not %.40s", cmp.Or(path, "the file"), want,
			printable(strings.Join(strings.Fields(string(raw)), " "))))
	}
	if !v.IsZero() {
		d.given = append(d.given, path)
	}
}

// object, like list and scalar, returns what it wanted if the value is something else.
func (d *decoder) object(path string, raw json.RawMessage, v reflect.Value) (want string) {
	in := json.NewDecoder(bytes.NewReader(raw))
	if open, _ := in.Token(); open != json.Delim('{') {
		return "an object in braces"
	}
	keys, seen := keysOf(v.Type()), map[string]bool{}
	for in.More() {
		var member json.RawMessage
		token, _ := in.Token() // the syntax is valid
		_ = in.Decode(&member)
		key := strings.ToLower(token.(string))
		at := strings.TrimPrefix(path+"."+printable(key), ".")
		switch field, known := keys[key]; {
		case seen[key]:
			d.errs = append(d.errs, fmt.Errorf("%s is given twice: remove one", at))
		case known:
			d.value(at, member, v.FieldByIndex(field.Index))
		case v.Kind() == reflect.Map:
			element := reflect.New(v.Type().Elem()).Elem()
			if d.value(at, member, element); v.IsNil() {
				v.Set(reflect.MakeMap(v.Type()))
			}
			v.SetMapIndex(reflect.ValueOf(key), element)
		default:
			d.errs = append(d.errs, fmt.Errorf("there is no key %.80q: %s", at, d.suggest(key, keys)))
		}
		seen[key] = true
	}
	return ""
}

// suggest looks for the key with its unit, then for a typo, and then in the other objects.
func (d *decoder) suggest(key string, keys map[string]reflect.StructField) string {
	beside := slices.Sorted(maps.Keys(keys))
	lacksUnit := func(full string) bool { return strings.HasPrefix(full+"_", key+"_") }
	meant := typo.Nearest(key[:min(len(key), 80)], beside)
	if i := slices.IndexFunc(beside, lacksUnit); i >= 0 {
		meant = beside[i]
	}
	paths := pathsOf("", d.root)
	slices.SortStableFunc(paths, func(a, b string) int { return strings.Count(a, ".") - strings.Count(b, ".") })
	for _, path := range paths {
		if meant == "" && lacksUnit(path[strings.LastIndex(path, ".")+1:]) {
			meant = path
		}
	}
	if meant == "" {
		return "choose from " + strings.Join(beside, ", ")
	}
	return fmt.Sprintf("did you mean %q?", meant)
}

func (d *decoder) list(path string, raw json.RawMessage, v reflect.Value) (want string) {
	var elements []json.RawMessage
	if json.Unmarshal(raw, &elements) != nil {
		return "a list in brackets"
	}
	v.Set(reflect.MakeSlice(v.Type(), len(elements), len(elements)))
	for i, element := range elements {
		d.value(fmt.Sprintf("%s[%d]", path, i), element, v.Index(i))
	}
	return ""
}

func scalar(raw json.RawMessage, v reflect.Value) (want string) {
	var text string
	isDuration := v.Type() == reflect.TypeFor[time.Duration]()
	if isDuration && json.Unmarshal(raw, &text) == nil {
		if d, err := time.ParseDuration(text); err == nil {
			raw = strconv.AppendInt(nil, int64(d), 10)
		}
	}
	if f, err := strconv.ParseFloat(string(raw), 64); err == nil && bytes.ContainsAny(raw, ".eE") {
		raw = strconv.AppendFloat(nil, f, 'f', -1, 64) // 2e8 and 3.0 are whole numbers
	}
	switch {
	case string(raw) != "null" && json.Unmarshal(raw, v.Addr().Interface()) == nil:
		return ""
	case isDuration:
		return `a duration such as "200ms", or whole nanoseconds`
	case v.Kind() == reflect.Bool:
		return "true or false"
	case v.Kind() == reflect.String:
		return "a text in quotes"
	default:
		return "a whole number from 0 on"
	}
}
