package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/entry/entrytext"
	"concord/internal/text/usertext"
)

// source is one file, or the flags.
type source struct {
	name   string
	isFile bool
	text   string
	doubt  error // about its encoding
	values map[string]any
	// singles tells how many definitions at the beginning of a list were written alone, as service or check.
	singles map[string]int
	// uninterpreted are the values as they were written, before they got the shapes of their keys.
	uninterpreted map[string]any
	// empty are the keys with an empty string that stands for no value, and deprecated those that have a successor.
	empty, deprecated []string
	warnings          []string
}

// flagSource is a source of values that no text has spelled.
func flagSource(values map[string]any) source {
	s := source{name: "flags"}
	s.setValues(values, values)
	return s
}

func (s source) isHCLFlag() bool { return !s.isFile && strings.HasSuffix(s.name, ".hcl") }

// at tells where a key is in the source, as "file:line".
func (s source) at(path string) string {
	start, end := 0, 0
	for key := range strings.SplitSeq(path, ".") {
		if lists[key] {
			key = strings.TrimSuffix(key, "s") // which may have the singular or the plural
		}
		found := regexp.MustCompile(`\b` + regexp.QuoteMeta(key) + `s?"?\s*[:={]`).FindStringIndex(s.text[end:])
		if found == nil {
			return s.name
		}
		start, end = end+found[0], end+found[1]
	}
	return fmt.Sprintf("%s:%d", s.name, 1+strings.Count(s.text[:start], "\n"))
}

// find returns the value under a path; nil: there is none.
func find(values map[string]any, path string) any {
	name, rest, nested := strings.Cut(path, ".")
	v := values[name]
	if inner, _ := v.(map[string]any); nested {
		return find(inner, rest)
	}
	return v
}

// decodeFile returns the text of a configuration file. Another encoding is only worth a warning, because the agent of a
// host must start again. That includes UTF-16 without a mark, and stray bytes behind the text.
func decodeFile(file []byte) (_ string, doubt error) {
	text, doubt := usertext.Decode(file)
	if doubt != nil && len(file) > 1 && file[0] != 0 && file[1] == 0 {
		text, _ = usertext.Decode(append([]byte("\xff\xfe"), file...))
	}
	return strings.TrimRight(string(text), "\x00\ufffd"), doubt
}

// parse reads a file's text. format is "json" or "hcl"; if it is empty, the file's name decides.
func parse(name string, text []byte, format string) (source, error) {
	if format == "" {
		switch strings.ToLower(filepath.Ext(name)) {
		case ".json":
			format = "json"
		case ".hcl":
			format = "hcl"
		default:
			return source{}, fmt.Errorf("file %s has unknown extension; "+
				"must be .hcl or .json, or config format must be set", name)
		}
	}
	s := source{name: name}
	s.text, s.doubt = decodeFile(text)
	values := map[string]any{}
	var err error
	if format == "json" && strings.TrimSpace(s.text) != "" {
		err = entrytext.Unmarshal(s.text, &values)
	} else {
		values, err = entrytext.Object(s.text)
	}
	var spelled map[string]any
	if err == nil {
		spelled, err = parseSpelled(s.text)
	}
	if err != nil {
		return source{}, fmt.Errorf("failed to parse %s: %w", name, errors.Join(s.doubt, err))
	}
	s.setValues(values, spelled)
	return s, nil
}

// fold writes the names of keys in lower case, since Consul takes any. Names within values stay as they are.
func fold(section string, values map[string]any) map[string]any {
	out := map[string]any{}
	spellings := map[string]int{}
	for name := range values {
		spellings[strings.ToLower(name)]++
	}
	for name, v := range values { // a name that stays as it is, is refused later
		lower := strings.ToLower(name)
		k, known := keys[section+lower]
		if !known && !(section == "" && plurals[lower] != "") || spellings[lower] > 1 && name != lower {
			out[name] = v
			continue
		}
		if known && k.to != nil {
			v = k.unlisted(v)
		} else if known {
			switch inner := sectionList(v).(type) {
			case map[string]any:
				v = fold(section+lower+".", inner)
			case []map[string]any:
				folded := make([]map[string]any, len(inner))
				for i, m := range inner {
					folded[i] = fold(section+lower+".", m)
				}
				v = folded
			}
		}
		out[lower] = v
	}
	return out
}

// sectionList takes a list of objects, acl = [{ .. }], for what HCL makes of blocks. Programs write such lists.
func sectionList(v any) any {
	list, isList := v.([]any)
	out := make([]map[string]any, len(list))
	for i := range list {
		isObject := false
		if out[i], isObject = list[i].(map[string]any); !isObject {
			return v
		}
	}
	if isList {
		return out
	}
	return v
}

// read checks the names and types of all values. It returns those of the known keys.
func (s source) read() (written map[string]any, problems Problems) {
	written = map[string]any{}
	var wrong []string
	for _, name := range names {
		v, k := find(s.values, name), keys[name]
		if v == nil || k.unset(v) {
			continue
		}
		var texts []string
		if k.to != nil {
			if v, texts = k.decode(v); texts == nil {
				written[name] = v
			}
		} else if _, ok := v.(map[string]any); !ok {
			texts = []string{fmt.Sprintf("'%s' expected a map, got '%s'", name, reflect.TypeOf(v).Kind())}
		}
		wrong = append(wrong, texts...)
	}
	if len(wrong) > 0 {
		problems.add(fmt.Sprintf("failed to parse %s: %d error(s) decoding:\n\n* %s", s.name, len(wrong),
			strings.Join(wrong, "\n* ")))
	}
	if unknown := unknown("", s.values); len(unknown) > 0 {
		problems.add(fmt.Sprintf("failed to parse %s: %s", s.name, several(unknown)))
	}
	return written, problems
}

// unknown names the keys below a section that Consul does not have.
func unknown(section string, values map[string]any) (texts []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		k, known := keys[section+name]
		if !known || strings.Contains(name, ".") {
			texts = append(texts, "invalid config key "+section+name)
		} else if inner, ok := values[name].(map[string]any); ok && k.to == nil {
			texts = append(texts, unknown(section+name+".", inner)...)
		}
	}
	return texts
}

// rename gives the values of deprecated keys to their successors.
func (s source) rename() (warnings []string) {
	for _, name := range names {
		k := keys[name]
		v := find(s.values, name)
		if k.successor == "" || v == nil {
			continue
		}
		if text, _ := v.(string); k.renamed[text] != "" {
			warnings = append(warnings, fmt.Sprintf("'%s' value '%s' is deprecated, please specify '%s' instead", name, text,
				k.renamed[text]))
			v = k.renamed[text]
		}
		if s.text == "" && k.flag != "" {
			warnings = append(warnings, fmt.Sprintf("The flag '-%s' is deprecated. Use the '-%s' flag instead.", k.flag,
				keys[k.successor].flag))
		} else {
			warnings = append(warnings, fmt.Sprintf("The '%s' field is deprecated. Use the '%s' field instead.", name,
				k.successor))
		}
		have := find(s.values, k.successor)
		list, isList := have.([]any)
		more, _ := v.([]any)
		switch {
		case isList:
			put(s.values, k.successor, append(slices.Clone(list), more...))
		case have == nil:
			put(s.values, k.successor, v)
		}
		if name == "acl_datacenter" && find(s.values, "acl.enabled") == nil { // as it was when Consul 1.4 had this key
			put(s.values, "acl.enabled", true)
		}
		remove(s.values, name)
	}
	return warnings
}

// lists are the keys whose value is a list of objects, even if HCL has only one.
var lists = map[string]bool{"services": true, "checks": true, "service": true, "check": true, "watches": true,
	"bootstrap": true}

// raw are the lists whose readers know what HCL makes of blocks, and which of these may be repeated.
var raw = map[string]bool{"services": true, "checks": true, "service": true, "check": true, "bootstrap": true}

// plurals are the lists that single definitions go to.
var plurals = map[string]string{"service": "services", "check": "checks"}

// normal undoes HCL's form of objects, lists of one, and puts service and check into the lists.
func normal(values map[string]any) (out map[string]any, singles map[string]int) {
	out, singles = map[string]any{}, map[string]int{}
	for k, v := range values {
		out[k] = flatten(k, v)
	}
	for one, many := range plurals {
		v, ok := out[one]
		if !ok {
			continue
		}
		delete(out, one)
		list, isList := v.([]any)
		if !isList && v != nil {
			list = []any{v}
		}
		have, _ := out[many].([]any)
		out[many], singles[many] = append(list, have...), len(list)
	}
	return out, singles
}

func flatten(key string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, inner := range v {
			out[k] = flatten(k, inner)
		}
		return out
	case []map[string]any:
		if !lists[key] && len(v) > 0 {
			merged := map[string]any{}
			for _, m := range v {
				merged = merge(merged, flatten(key, m).(map[string]any))
			}
			return merged
		}
		out := make([]any, len(v))
		for i, m := range v {
			if out[i] = m; !raw[key] {
				out[i] = flatten("", m)
			}
		}
		return out
	case []any:
		if lists[key] {
			v = slices.DeleteFunc(slices.Clone(v), func(inner any) bool { return inner == nil })
		}
		if raw[key] {
			return v
		}
		out := make([]any, len(v))
		for i, inner := range v {
			out[i] = flatten("", inner)
		}
		return out
	}
	return v
}

// openError returns the error that opening the file would have given, as Consul does.
func openError(err error) error {
	if p := new(fs.PathError); errors.As(err, &p) {
		return &fs.PathError{Op: "open", Path: p.Path, Err: p.Err}
	}
	return err
}

// read reads files, and every .json and .hcl file of folders in order of their names.
func (o *options) open(path string) (out []source, warnings []string, problems Problems) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, Problems{fmt.Sprintf("config: Open failed on %s. %v", path, openError(err))}
	}
	paths := []string{path}
	if info.IsDir() {
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, nil, Problems{fmt.Sprintf("config: %v", err)}
		}
		paths = nil
		for _, e := range entries {
			name := filepath.Join(path, e.Name())
			switch ext := filepath.Ext(name); {
			case e.IsDir(), strings.HasPrefix(e.Name(), ".."): // Kubernetes keeps the files of a volume behind "..data"
			case ext == ".json" || ext == ".hcl" || o.format != "":
				paths = append(paths, name)
			default:
				warnings = append(warnings, fmt.Sprintf("skipping file %s, "+
					"extension must be .hcl or .json, or config format must be set", name))
			}
		}
	}
	for _, name := range paths {
		text, err := os.ReadFile(name)
		if err != nil {
			problems.add(fmt.Sprintf("config: %v", err))
			continue
		}
		s, err := parse(name, text, o.format)
		if err != nil {
			problems.add(err.Error())
		}
		s.isFile = true
		out = append(out, s)
	}
	return out, warnings, problems
}

// asks tells whether a value asks for something. Empty values, false, -1 and an open policy do not.
func asks(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		for _, inner := range v {
			if asks(inner) {
				return true
			}
		}
		return false
	case []any:
		return len(v) > 0
	}
	switch fmt.Sprint(v) {
	case "", "false", "-1", "<nil>", "allow", "[]", "map[]":
		return false
	}
	return true
}

// idleNulls warns of each null in a section that stands for what earlier sources have set.
func (s source) idleNulls(section string, earlier, own map[string]any) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		before, _ := earlier[name].(map[string]any)
		if inner, ok := own[name].(map[string]any); ok {
			warnings = append(warnings, s.idleNulls(section+name+".", before, inner)...)
		} else if own[name] == nil && earlier[name] != nil {
			warnings = append(warnings, fmt.Sprintf("%s%s is null in %s, so %s", section, name, s.name, valueStays))
		}
	}
	return warnings
}

// merge adds b to a: later values win, lists grow, objects are merged. As in Consul, a null changes nothing. Templates
// write it for what they do not set, and it would otherwise turn ACLs or encryption off.
func merge(a, b map[string]any) map[string]any {
	out := maps.Clone(a)
	for k, v := range b {
		if v == nil && out[k] != nil {
			continue
		}
		switch old := out[k].(type) {
		case map[string]any:
			if m, ok := v.(map[string]any); ok {
				out[k] = merge(old, m)
				continue
			}
		case []any:
			if l, ok := v.([]any); ok {
				out[k] = append(slices.Clone(old), l...)
				continue
			}
		}
		out[k] = v
	}
	return out
}
