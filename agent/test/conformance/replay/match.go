package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"concord/agent/test/conformance/normal"
)

var (
	buildPattern = regexp.MustCompile(`(\bbuild(?:=|": "))\$\{version\}:`) // it had no revision
	devPattern   = regexp.MustCompile(`\$\{version\}-?dev`)                // the recorded program was a development build
)

// abstract replaces values that differ from run to run by placeholders, for the recording.
func (a *agent) abstract(got *answer, s *step) *answer {
	out := *got
	out.Text, out.Out, out.Err = a.abstractText(got.Text), a.abstractOutput(got.Out), a.abstractOutput(got.Err)
	if slices.Contains(s.Ignore, "text") {
		out.Text = ""
	}
	out.Headers = map[string]string{}
	for k, v := range got.Headers {
		if p, ok := normal.Volatile[k]; ok {
			v = p
		}
		out.Headers[k] = a.abstractText(v)
	}
	if got.JSON == nil && got.Text == "" { // no client reads the type of an empty body
		delete(out.Headers, "Content-Type")
	}
	if got.JSON != nil {
		var v any
		if json.Unmarshal(got.JSON, &v) == nil {
			if v = drop(v, s.Ignore); s.Only != nil {
				v = keep(v, s.Only)
			}
			if s.Any {
				v = ordered(v)
			}
			out.JSON = encode(a.abstractValue("", v))
		}
	}
	if got.Records != nil {
		out.Records = a.abstractValue("", map[string]any(got.Records)).(map[string]any)
	}
	return &out
}

func (a *agent) abstractValue(key string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for _, k := range slices.Sorted(maps.Keys(v)) {
			if !normal.Added(k) {
				out[a.abstractText(k)] = a.abstractValue(k, v[k])
			}
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = a.abstractValue(key, e)
		}
		return out
	case float64:
		if p, ok := normal.Volatile[key]; ok && v != 0 {
			return p
		}
		for _, name := range portNames {
			if a.vars[name+"_port"] == strconv.FormatFloat(v, 'f', -1, 64) {
				return "${" + name + "_port}"
			}
		}
		return v
	case string:
		if p, ok := normal.Volatile[key]; ok && v != "" {
			return p
		}
		if normal.UUID.FindString(v) == v && v != "" && !normal.Known(v) {
			if name, ok := a.variable(v); ok {
				return name
			}
			if a.seen[v] == "" {
				a.seen[v] = fmt.Sprintf("$uuid:%d", len(a.seen)+1)
			}
			return a.seen[v]
		}
		return a.abstractText(v)
	}
	return v
}

// variable names the variable that holds the value.
func (a *agent) variable(value string) (string, bool) {
	for _, k := range slices.Sorted(maps.Keys(a.vars)) {
		if a.vars[k] == value {
			return "${" + k + "}", true
		}
	}
	return "", false
}

// abstractOutput is abstractText for the output of a command.
func (a *agent) abstractOutput(s string) string {
	return normal.Usage(a.abstractText(s))
}

// abstractText replaces variables' values, identifiers, times and PEM blocks within a text.
func (a *agent) abstractText(s string) string {
	names := slices.SortedFunc(maps.Keys(a.vars), func(x, y string) int { return len(a.vars[y]) - len(a.vars[x]) })
	for _, k := range names {
		switch {
		case len(a.vars[k]) < 5:
		case strings.HasSuffix(k, "_port"): // not within the fraction of a time or an identifier
			s = regexp.MustCompile(`\b`+regexp.QuoteMeta(a.vars[k])+`\b`).ReplaceAllString(s, "$${"+k+"}")
		case k == "version": // not within an address, as 2.0.3 is in 10.2.0.3
			s = regexp.MustCompile(`(^|[^.\d])`+regexp.QuoteMeta(a.vars[k])).ReplaceAllString(s, "${1}$${version}")
		default:
			s = strings.ReplaceAll(s, a.vars[k], "${"+k+"}")
		}
	}
	return normal.Text(s)
}

// compare lists the differences between got and the recording, one a line.
func (a *agent) compare(s *step, got *answer, extra bool) []string {
	want := s.Answer
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if want.Status != got.Status {
		add("status %d, not %d: %.160s", got.Status, want.Status, string(got.JSON)+got.Text)
	}
	for _, k := range slices.Sorted(maps.Keys(want.Headers)) {
		if !slices.Contains(a.skip, k) && !a.matches(k, want.Headers[k], got.Headers[k]) {
			add("header %s: %q, not %q", k, got.Headers[k], want.Headers[k])
		}
	}
	switch {
	case want.JSON != nil && got.JSON == nil:
		add("body %.160q, not JSON", got.Text+got.Out)
	case want.JSON != nil:
		var w, g any
		json.Unmarshal(want.JSON, &w)
		json.Unmarshal(got.JSON, &g)
		g = drop(g, s.Ignore)
		if s.Any {
			w, g = ordered(w), ordered(g)
		}
		lines = append(lines, a.diff("", "", w, g, extra)...)
	case got.JSON != nil:
		add("body %.160s, not %q", got.JSON, want.Text)
	case !slices.Contains(s.Ignore, "text") && a.abstractText(got.Text) != want.Text:
		add("body %q, not %q", a.abstractText(got.Text), want.Text)
	}
	if want.Exit != nil && (got.Exit == nil || *got.Exit != *want.Exit) {
		add("exit status %d, not %d", *got.Exit, *want.Exit)
	}
	for _, t := range []struct{ name, want, got string }{{"stdout", want.Out, got.Out}, {"stderr", want.Err, got.Err}} {
		if g := a.abstractOutput(t.got); normal.Squeeze(g) != normal.Squeeze(normal.WithoutUnused(t.want)) {
			add("%s %q, not %q", t.name, g, t.want)
		}
	}
	if want.RCode != got.RCode || want.Flags != got.Flags {
		add("%s [%s], not %s [%s]", got.RCode, got.Flags, want.RCode, want.Flags)
	}
	if s.Count {
		for section, records := range want.Records {
			w, _ := records.([]any)
			g, _ := got.Records[section].([]any)
			if len(w) != len(g) {
				add("/%s: %d records, not %d", section, len(g), len(w))
			}
		}
	} else if want.Records != nil {
		lines = append(lines, a.diff("", "", map[string]any(want.Records), any(map[string]any(got.Records)), true)...)
	}
	return lines
}

func (a *agent) diff(where, key string, want, got any, extra bool) []string {
	switch w := want.(type) {
	case map[string]any:
		g, ok := got.(map[string]any)
		if !ok {
			return []string{fmt.Sprintf("%s: %s, not an object", or(where, "/"), short(got))}
		}
		var lines []string
		used := map[string]bool{}
		for _, k := range slices.Sorted(maps.Keys(w)) {
			real := a.fillBound(k)
			v, ok := g[real]
			used[real] = true
			switch {
			case ok:
				lines = append(lines, a.diff(where+"/"+k, k, w[k], v, extra)...)
			case !normal.Unused(k, string(encode(w[k]))):
				lines = append(lines, fmt.Sprintf("%s/%s: missing (%s)", where, k, short(w[k])))
			}
		}
		for _, k := range slices.Sorted(maps.Keys(g)) {
			if extra && !used[k] {
				lines = append(lines, fmt.Sprintf("%s/%s: not recorded (%s)", where, k, short(g[k])))
			}
		}
		return lines
	case []any:
		g, ok := got.([]any)
		if !ok {
			return []string{fmt.Sprintf("%s: %s, not a list", or(where, "/"), short(got))}
		}
		var lines []string
		if len(g) != len(w) {
			lines = append(lines, fmt.Sprintf("%s: %d elements, not %d: %s, not %s", or(where, "/"), len(g), len(w), short(got), short(want)))
		}
		for i := range min(len(w), len(g)) {
			lines = append(lines, a.diff(fmt.Sprintf("%s/%d", where, i), key, w[i], g[i], extra)...)
		}
		return lines
	case string:
		if a.matches(key, w, got) {
			return nil
		}
	default:
		if fmt.Sprint(want) == fmt.Sprint(got) && (want == nil) == (got == nil) {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s: %s, not %s", or(where, "/"), short(got), short(want))}
}

// matches tells whether the value fits the recorded text, which may be a placeholder.
func (a *agent) matches(key, want string, got any) bool {
	text, isText := got.(string)
	switch {
	case want == "$any":
		return got != nil
	case want == "application/json; charset=utf-8": // JSON has no other
		return text == want || text == "application/json"
	case want == "$serial":
		return normal.Fits(want, got)
	case want == "$index":
		n, err := strconv.ParseFloat(fmt.Sprint(got), 64)
		return err == nil && n > 0
	case want == "$hash":
		return fmt.Sprint(got) != "" && got != nil
	case want == "$time":
		return isText && normal.Time.FindString(text) == text && text != ""
	case want == "$hex":
		return isText && normal.Hex.MatchString(text)
	case strings.HasPrefix(want, "$uuid:"):
		if !isText || normal.UUID.FindString(text) != text || text == "" {
			return false
		}
		if a.bound[want] == "" {
			a.bound[want] = text
		}
		return a.bound[want] == text
	case strings.HasSuffix(want, "_port}") && a.fill(want) == fmt.Sprint(got):
		return true
	}
	return isText && (a.fill(want) == text || a.abstractText(text) == want)
}

// fillBound is fill, for a key of an object.
func (a *agent) fillBound(s string) string {
	for k, v := range a.bound {
		if k == s {
			return v
		}
	}
	return a.fill(s)
}

// ordered sorts every list by its elements' text without volatile fields.
func ordered(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for k := range v {
			v[k] = ordered(v[k])
		}
	case []any:
		for i := range v {
			v[i] = ordered(v[i])
		}
		slices.SortStableFunc(v, func(x, y any) int { return strings.Compare(sortKey(x), sortKey(y)) })
	}
	return v
}

func sortKey(v any) string {
	s := string(encode(stable(v)))
	return normal.Time.ReplaceAllString(normal.UUID.ReplaceAllString(s, "u"), "t")
}

func stable(v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, e := range v {
			if s, ok := e.(string); ok && strings.HasPrefix(s, "$") {
				continue
			}
			if s, ok := e.(string); ok && normal.UUID.MatchString(s) && !normal.Known(s) {
				continue
			}
			if _, ok := normal.Volatile[k]; !ok {
				out[k] = stable(e)
			}
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = stable(e)
		}
		return out
	}
	return v
}

// drop removes the values that the pointers name; * stands for every element.
func drop(v any, pointers []string) any {
	for _, p := range pointers {
		v = dropOne(v, strings.Split(strings.TrimPrefix(p, "/"), "/"))
	}
	return v
}

func dropOne(v any, path []string) any {
	switch v := v.(type) {
	case map[string]any:
		for k := range v {
			if path[0] != "*" && path[0] != k {
				continue
			}
			if len(path) == 1 {
				delete(v, k)
			} else {
				v[k] = dropOne(v[k], path[1:])
			}
		}
	case []any:
		for i := range v {
			if (path[0] == "*" || path[0] == strconv.Itoa(i)) && len(path) > 1 {
				v[i] = dropOne(v[i], path[1:])
			}
		}
	}
	return v
}

// keep removes the fields that none of the pointers leads to.
func keep(v any, pointers []string) any {
	below := func(name string) (rest []string) {
		for _, p := range pointers {
			if after, ok := strings.CutPrefix(p, "/"+name); ok && (after == "" || after[0] == '/') {
				rest = append(rest, after)
			}
		}
		return rest
	}
	if slices.Contains(pointers, "") {
		return v
	}
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(k string, _ any) bool { return below(k) == nil })
		for k := range v {
			v[k] = keep(v[k], below(k))
		}
	case []any:
		for i := range v {
			v[i] = keep(v[i], below(strconv.Itoa(i)))
		}
	}
	return v
}

// at returns the value at a JSON pointer.
func at(data json.RawMessage, pointer string) (any, bool) {
	var v any
	if json.Unmarshal(data, &v) != nil {
		return nil, false
	}
	for _, part := range strings.Split(strings.TrimPrefix(pointer, "/"), "/") {
		if part == "" {
			continue
		}
		switch w := v.(type) {
		case map[string]any:
			e, ok := w[part]
			if !ok {
				return nil, false
			}
			v = e
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(w) {
				return nil, false
			}
			v = w[i]
		default:
			return nil, false
		}
	}
	return v, true
}

func encode(v any) json.RawMessage {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return json.RawMessage(`"not encodable"`)
	}
	return json.RawMessage(strings.TrimSpace(b.String()))
}

func short(v any) string {
	s := string(encode(v))
	if len(s) > 120 {
		s = s[:120] + "..."
	}
	return s
}

func or(a, b string) string {
	if a == "" {
		return b
	}
	return a
}
