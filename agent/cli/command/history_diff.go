package command

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"

	"concord/catalog"
	"concord/catalog/health"
)

// diffLines returns the lines of a unified diff, without its head. Equal texts have none.
func diffLines(old, now string) []string {
	ends := func(text string) bool { return text == "" || strings.HasSuffix(text, "\n") }
	if !ends(old) || !ends(now) { // Most values lack the last line break, which is not worth a remark.
		for _, text := range []*string{&old, &now} {
			if *text != "" {
				*text += "\n"
			}
		}
	}
	if old == now {
		return nil
	}
	const head = 3
	text := string(diff.Diff("", []byte(old), "", []byte(now)))
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")[head:]
	if strings.HasPrefix(lines[0], "@@ -0,") || strings.HasPrefix(lines[0], "@@ -1,") {
		return lines[1:]
	}
	return lines
}

func isText(value []byte) bool { return utf8.Valid(value) && !bytes.Contains(value, []byte{0}) }

// fieldsOf decodes the subject of a record, without what is empty or changes with every write; nil: there is none.
func fieldsOf(kind string, subject json.RawMessage) (fields map[string]any) {
	d := json.NewDecoder(bytes.NewReader(subject))
	d.UseNumber()
	_ = d.Decode(&fields) // The response was valid JSON, so only a missing subject fails.
	maps.DeleteFunc(fields, func(name string, v any) bool {
		return v == nil || v == "" || kind == "entry" && name == "Status" ||
			slices.Contains([]string{"CreateIndex", "ModifyIndex", "ModifyTime", "LastUsedTime", "Hash"}, name)
	})
	return fields
}

// jsonText is JSON for people: its keys are sorted, and "&" stays as it is.
func jsonText(v any, indent string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	_ = e.Encode(v) // It was decoded from JSON.
	return strings.TrimSuffix(b.String(), "\n")
}

// subjectText is the subject of a record as lines that can be compared. Keys and rules keep their own lines.
func subjectText(kind string, subject json.RawMessage) string {
	fields := fieldsOf(kind, subject)
	switch {
	case fields == nil:
		return ""
	case kind == "key":
		return keyText(subject)
	}
	rules, isPolicy := fields["Rules"].(string)
	if !isPolicy {
		return jsonText(fields, "  ") + "\n"
	}
	delete(fields, "Rules")
	return jsonText(fields, "  ") + "\nRules:\n" + strings.TrimSuffix(rules, "\n") + "\n"
}

func keyText(subject json.RawMessage) string {
	var e catalog.DirEntry
	_ = json.Unmarshal(subject, &e)
	text := cmp.Or(string(e.Value), "(empty)")
	if !isText(e.Value) {
		sum := sha256.Sum256(e.Value)
		text = fmt.Sprintf("(%s of binary data, SHA-256 %x...)", byteSize(len(e.Value)), sum[:6])
	}
	if e.Flags != 0 {
		text = fmt.Sprintf("(flags %d)\n%s", e.Flags, text)
	}
	if e.TTL != 0 {
		text = fmt.Sprintf("(TTL %v)\n%s", time.Duration(e.TTL), text)
	}
	if e.Session != "" {
		text = fmt.Sprintf("(locked by session %s)\n%s", e.Session, text)
	}
	return text
}

// change is a subject before and after a write.
type change struct {
	kind, op string
	catalog.OldValue
	catalog.NewValue
}

// changeIn is the change of a record, or of the one key of a group that was asked for.
func changeIn(r *catalog.HistoryRecord) change {
	if len(r.Keys) == 1 {
		return change{r.Kind, r.Keys[0].Op, r.Keys[0].OldValue, r.Keys[0].NewValue}
	}
	return change{r.Kind, r.Op, r.OldValue, r.NewValue}
}

// lacksNew tells whether the subject exists after the change, but its value is not known.
func (c change) lacksNew() bool { return c.New == nil && c.op != "delete" }

// lines are the diff, or else the value that is known, after the reason why the other is not.
func (c change) lines() []string {
	old, now := subjectText(c.kind, c.Old), subjectText(c.kind, c.New)
	var lines []string
	if c.Omitted != "" {
		lines = append(lines, "(old value omitted: "+c.Omitted+")")
	}
	if c.lacksNew() {
		lines = append(lines, "(new value omitted: "+cmp.Or(c.NewOmitted, "unknown")+")")
	}
	switch lines = append(lines, diffLines(old, now)...); {
	case len(lines) > 0:
		return lines
	case c.kind == "auth-method":
		return []string{"(no visible change: secret fields are left out, and may have changed)"}
	}
	return []string{"(the same value)"}
}

func (c *call) printLines(indent string, lines []string) {
	for _, text := range lines {
		c.ui.Output(indent + line(strings.ReplaceAll(text, "\t", "    ")))
	}
}

// summary says in one line what a record has changed, if that is known. It has no values of keys: many are secrets, and
// nobody expects them in a list.
func summary(r *catalog.HistoryRecord) string {
	c := changeIn(r)
	destination, intentions := strings.CutPrefix(r.Name, "service-intentions/")
	switch {
	case r.Kind == "check":
		return health.Message(r.Output)
	case r.Kind == "key" || c.Omitted != "" || c.lacksNew():
		return ""
	case r.Kind == "entry" && intentions:
		if changed := differences(decisions(c.Old, destination), decisions(c.New, destination)); changed != "" {
			return changed
		}
	}
	if c.op != "update" {
		return ""
	}
	old, now := map[string]string{}, map[string]string{}
	flatten(old, "", fieldsOf(c.kind, c.Old))
	flatten(now, "", fieldsOf(c.kind, c.New))
	if r.Kind == "policy" {
		old["Rules"], now["Rules"] = changedRules(c)
	}
	return differences(old, now)
}

// decisions has the action of each intention of an entry.
func decisions(subject json.RawMessage, destination string) map[string]string {
	var e struct {
		Sources []struct{ Name, Peer, Action string }
	}
	_ = json.Unmarshal(subject, &e) // An entry that does not exist has no intentions.
	all := map[string]string{}
	for _, s := range e.Sources {
		if s.Peer != "" {
			s.Name += " of peer " + s.Peer
		}
		all[s.Name+" -> "+destination] = cmp.Or(s.Action, "by request")
	}
	return all
}

// changedRules are the lines that a change has removed from a policy, and those that it has added.
func changedRules(c change) (removed, added string) {
	var old, now struct{ Rules string }
	_, _ = json.Unmarshal(c.Old, &old), json.Unmarshal(c.New, &now)
	words := map[byte][]string{}
	for _, text := range diffLines(old.Rules, now.Rules) {
		words[text[0]] = append(words[text[0]], strings.Fields(text[1:])...)
	}
	return strings.Join(words['-'], " "), strings.Join(words['+'], " ")
}

// flatten notes each value under its path. A list of plain values is one value.
func flatten(into map[string]string, path string, v any) {
	isObject := func(v any) bool { _, is := v.(map[string]any); return is }
	if fields, ok := v.(map[string]any); ok {
		for name, field := range fields {
			flatten(into, strings.TrimPrefix(path+"."+name, "."), field)
		}
	} else if list, ok := v.([]any); ok && slices.ContainsFunc(list, isObject) {
		for i, element := range list {
			flatten(into, fmt.Sprintf("%s[%d]", path, i), element)
		}
	} else {
		into[path] = jsonText(v, "")
	}
}

// differences lists the names whose values differ.
func differences(old, now map[string]string) string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now))
	slices.Sort(names)
	var parts []string
	for _, name := range slices.Compact(names) {
		if old[name] != now[name] {
			parts = append(parts, name+": "+cmp.Or(old[name], "(none)")+" -> "+cmp.Or(now[name], "(none)"))
		}
	}
	return strings.Join(parts, "; ")
}
