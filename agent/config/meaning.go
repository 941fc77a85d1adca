package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"concord/catalog/entry/entrytext"
	"concord/internal/text/hcltext"
)

// A value gets the shape of its key before blocks and files are merged, because the merge goes by shapes. Otherwise an
// empty string would replace a block, and one address a whole list.

// setValues gives a source its values. spelled is the same tree with each number as the string that was written.
func (s *source) setValues(values, spelled map[string]any) {
	values = fold("", values)
	s.uninterpreted, _ = normal(values)
	s.values, s.singles = normal(s.interpret("", values, fold("", spelled)))
}

// interpret returns the values of one block, each in the shape of its key.
func (s *source) interpret(section string, values, spelled map[string]any) map[string]any {
	out := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		path, v := section+name, values[name]
		k, known := keys[path]
		switch {
		case v == "" && (known && !k.takesString() || section == auditSinks+"."):
			s.empty = append(s.empty, path)
		case v == nil || !known:
			out[name] = v
		case k.to == nil || path == auditSinks:
			out[name] = s.interpretBlocks(path+".", v, spelled[name])
		default:
			if k.successor != "" {
				s.deprecated = append(s.deprecated, path)
			}
			out[name] = s.spell(k, k.shaped(v), k.shaped(spelled[name]))
		}
	}
	return out
}

// interpretBlocks is interpret for a section, which HCL can repeat.
func (s *source) interpretBlocks(section string, v, spelled any) any {
	switch v := v.(type) {
	case map[string]any:
		return s.interpret(section, v, spelled.(map[string]any))
	case []map[string]any:
		out := make([]map[string]any, len(v))
		for i, block := range v {
			out[i] = s.interpret(section, block, spelled.([]map[string]any)[i])
		}
		return out
	}
	return v
}

// current is the key that gets this key's value.
func (k key) current() key {
	if k.successor != "" {
		return keys[k.successor]
	}
	return k
}

// takesString tells whether "" is a value of the key, which overrides an earlier one.
func (k key) takesString() bool {
	switch k.current().to.(type) {
	case *string, *netip.Addr, *[]netip.Addr:
		return true
	}
	return false
}

// shaped makes a list of what stands for a list, and a block of what stands for a map.
func (k key) shaped(v any) any {
	value := reflect.ValueOf(v)
	switch kind := reflect.TypeOf(k.written()).Elem().Kind(); {
	case kind == reflect.Map && value.Kind() == reflect.Slice && value.Len() == 0:
		return map[string]any{}
	case kind == reflect.Map:
		return sectionList(v)
	case kind != reflect.Slice:
		return v
	}
	if list, ok := v.([]any); ok {
		return list
	}
	list := []any{v}
	if blocks, ok := v.([]map[string]any); ok {
		list = make([]any, len(blocks))
		for i, block := range blocks {
			list[i] = block
		}
	}
	return slices.DeleteFunc(list, func(v any) bool {
		block, ok := v.(map[string]any)
		return ok && len(block) == 0
	})
}

// spell keeps the spelling of a number that stands for a string: 0660 is not "432", and 1.10 is not "1.1".
func (s *source) spell(k key, v, spelled any) any {
	switch k.current().to.(type) {
	case *time.Duration, *map[string]time.Duration:
		return v
	}
	if !holdsOnlyStrings(reflect.TypeOf(k.written())) {
		return v
	}
	computed, _ := k.decode(v)
	if written, _ := k.decode(spelled); reflect.DeepEqual(written, computed) {
		return v
	}
	if name := k.current().name; name == "datacenter" || name == "primary_datacenter" {
		// With another name, an upgraded agent would drop out of its cluster.
		s.warnings = append(s.warnings, fmt.Sprintf("%s is a number in %s, and is read as %q: write the name in quotes",
			k.name, s.name, computed))
		return v
	}
	warning := fmt.Sprintf("%s has a number for a string in %s, which %s", k.name, s.name, keepsSpelling)
	if k.name == "node_name" {
		warning += fmt.Sprintf(". A node that has run as %q needs that name to keep its sessions", computed)
	}
	s.warnings = append(s.warnings, warning)
	return spelled
}

func holdsOnlyStrings(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return holdsOnlyStrings(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if !holdsOnlyStrings(field.Type) {
				return false
			}
		}
		return true
	}
	return t.Kind() == reflect.String
}

// emptyStrings warns of each empty string that stands for no value. merged are the values up to this source.
func (s source) emptyStrings(merged map[string]any) (warnings []string) {
	for _, path := range s.empty {
		effect := "it has no effect: " + writeAValue
		if find(merged, path) != nil || find(merged, keys[path].successor) != nil {
			effect = emptyKeepsValue
		}
		warnings = append(warnings, fmt.Sprintf("%s is an empty string in %s, so %s", path, s.name, effect))
	}
	return warnings
}

// parseSpelled reads JSON or HCL, with each number as the string that was written.
func parseSpelled(text string) (values map[string]any, err error) {
	var plain json.RawMessage
	if entrytext.Unmarshal(text, &plain) == nil {
		d := json.NewDecoder(bytes.NewReader(plain))
		d.UseNumber()
		err = d.Decode(&values)
		return values, err
	}
	err = hcltext.DecodeSpelled(text, &values)
	return values, err
}
