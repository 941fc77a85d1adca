package archive

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// titleOf is how people know a record.
func titleOf(name, id string) string {
	switch {
	case id == "":
		return fmt.Sprintf("%q", name)
	case name == "":
		return id
	}
	return fmt.Sprintf("%q (%s)", name, id)
}

// title names a record for people. It has no secrets.
func (r Record) title() string {
	v, _ := r.Unpack()
	if message, ok := v.(string); ok && r.Type == kindPeering {
		return peeringTitle([]byte(message))
	}
	if list, ok := v.([]any); ok && len(list) > 0 {
		v = list[0]
	}
	all, _ := v.(map[string]any)
	var names []string
	for _, path := range [][]string{{"Name"}, {"Key"}, {"Node"}, {"Service", "ID"}, {"Check", "CheckID"},
		{"Entry", "Name"}} {
		if name := textAt(all, path); name != "" {
			names = append(names, name)
		}
	}
	if kind := textAt(all, []string{"Kind"}); kind != "" && r.Type == kindConfigEntry {
		names = append([]string{kind}, names...)
	}
	id := textAt(all, []string{"AccessorID"})
	if r.Type != kindOldToken && id == "" { // there, the ID is the secret
		id = textAt(all, []string{"ID"})
	}
	return titleOf(strings.Join(names, "/"), id)
}

// peeringTitle reads a protocol buffer of Consul, which begins with the ID and the name.
func peeringTitle(p []byte) string {
	var texts [2]string
	for i := range texts {
		number, kind, n := protowire.ConsumeTag(p)
		if n < 0 || int(number) != i+1 || kind != protowire.BytesType {
			break
		}
		text, length := protowire.ConsumeString(p[n:])
		texts[i], p = text, p[n+max(length, 0):]
	}
	return titleOf(texts[1], texts[0])
}

// textAt is the text in maps of maps.
func textAt(all map[string]any, path []string) string {
	for _, name := range path[:len(path)-1] {
		all, _ = all[name].(map[string]any)
	}
	text, _ := all[path[len(path)-1]].(string)
	return text
}
