package validation

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// A setting is one key with its value, in one file.
type setting struct {
	key   string // a path, such as ports.http
	value string // in JSON
	file  string // one of places
}

// An input is what one run of validate gets besides baseFile.
type input []setting

// baseFile comes first, and has what every agent needs. It makes the verdict independent of the host's addresses.
const baseFile, baseText = "base.json", `{"data_dir": "data", "bind_addr": "127.0.0.1", "node_name": "n1"}`

// places are the files of settings, in the order in which they are read. plainFile is the simplest.
var places = []string{"a.d/blocks.hcl", "a.d/more.json", "b.d/objects.hcl", plainFile}

const plainFile = "last.json"

// String has the form that the rules match.
func (in input) String() string {
	var parts []string
	for _, s := range in {
		text := s.key + " = " + s.value
		if s.file != plainFile {
			text += " in " + s.file
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// in moves a setting to a file, unless that is in HCL, which has no null.
func (s setting) in(file string) setting {
	if s.file = file; path.Ext(file) == ".hcl" && strings.Contains(s.value, "null") {
		s.file = plainFile
	}
	return s
}

// overlaps tells whether two settings cannot be in one file.
func (s setting) overlaps(o setting) bool {
	return strings.HasPrefix(s.key+".", o.key+".") || strings.HasPrefix(o.key+".", s.key+".")
}

// required are the fields without which a definition is refused, whatever else it has.
var required = map[string]map[string]any{"service": {"name": "web", "port": 80}, "check": {"name": "up", "ttl": "30s"}}

// files returns the text of each file.
func (in input) files() map[string]string {
	trees := map[string]map[string]any{}
	for _, s := range in {
		if trees[s.file] == nil {
			trees[s.file] = map[string]any{}
		}
		at, names := trees[s.file], strings.Split(s.key, ".")
		for depth, name := range names[:len(names)-1] {
			inner, ok := at[name].(map[string]any)
			if !ok {
				if inner = map[string]any{}; depth == 0 {
					maps.Copy(inner, required[name])
				}
				at[name] = inner
			}
			at = inner
		}
		at[names[len(names)-1]] = decode(s.value)
	}
	texts := map[string]string{baseFile: baseText}
	for file, tree := range trees {
		if path.Ext(file) == ".hcl" {
			texts[file] = hclBody(tree, path.Base(file) == "blocks.hcl")
		} else {
			texts[file] = encode(tree)
		}
	}
	return texts
}

// arguments names the files, or the directories that they are in.
func (in input) arguments() []string {
	args := []string{baseFile}
	for _, file := range places {
		if slices.ContainsFunc(in, func(s setting) bool { return s.file == file }) {
			first, _, _ := strings.Cut(file, "/")
			args = append(args, first)
		}
	}
	return slices.Compact(args)
}

func decode(text string) (v any) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		panic(fmt.Sprintf("the test data has %s: %v", text, err))
	}
	return v
}

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// hclBody writes inner objects as blocks, or else as assignments.
func hclBody(object map[string]any, blocks bool) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(object)) {
		sign := " = "
		if _, nested := object[name].(map[string]any); nested && blocks {
			sign = " "
		}
		key := name
		if strings.ContainsAny(name, "*. ") {
			key = encode(name)
		}
		b.WriteString(key + sign + hclValue(object[name], blocks) + "\n")
	}
	return b.String()
}

func hclValue(v any, blocks bool) string {
	switch v := v.(type) {
	case map[string]any:
		return "{\n" + hclBody(v, blocks) + "}"
	case []any:
		var parts []string
		for _, element := range v {
			parts = append(parts, hclValue(element, blocks))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return encode(v)
}
