package sidecar

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fieldTable is testdata/fields.txt, which describes its own format.
type fieldTable struct {
	given              map[string]string // JSON by subject
	cases              []*fieldCase
	excuses, unrelated []*fieldExcuse
}

type fieldCase struct {
	line    int
	field   string // such as "service-router:Routes.Match.HTTP.PathExact"
	word    string // that a warning about it contains
	refused bool
	proxies proxySet
	changes []assignment
}

// assignment has the JSON of a value before and after the change; empty: the world's stays.
type assignment struct{ subject, path, before, after string }

type fieldExcuse struct {
	line         int
	fields       *regexp.Regexp
	proxies      proxySet
	outcome, why string
	used         bool
}

func (e *fieldExcuse) covers(field, kind, program string) bool {
	return e.fields.MatchString(field) && slices.Contains(e.proxies.kinds, kind) &&
		slices.Contains(e.proxies.programs, program)
}

type proxySet struct{ kinds, programs []string }

func readProxies(t *testing.T, text string) (s proxySet) {
	groups := strings.NewReplacer("all", "sidecar ingress api terminating mesh", "callers", "sidecar ingress api",
		"gateways", "ingress api terminating mesh")
	for word := range strings.FieldsSeq(groups.Replace(text)) {
		if word == "envoy" || word == "builtin" {
			s.programs = append(s.programs, word)
		} else {
			require.Contains(t, proxyKinds, word)
			s.kinds = append(s.kinds, word)
		}
	}
	if s.programs == nil {
		s.programs = []string{"envoy", "builtin"}
	}
	require.NotEmpty(t, s.kinds, text)
	return s
}

func readFields(t *testing.T) *fieldTable {
	text, err := os.ReadFile("testdata/fields.txt")
	require.NoError(t, err)
	f, blocks := &fieldTable{given: map[string]string{}}, map[string][]string{}
	var subject, proxies, under string
	var context []assignment
	for i, line := range strings.Split(string(text), "\n") {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, value, _ := strings.Cut(rest, " ")
		switch word {
		case "", "#":
		case "given":
			f.given[name] = value
		case "block":
			blocks[name] = append(blocks[name], value)
		case "==":
			subject, proxies, under, context = name, value, "", nil
		case "under":
			under = name + "."
		case "with":
			a := readAssignment(subject, under, rest)
			a.before = a.after
			context = append(slices.Clip(context), a)
		case "excuse", "shown", "unrelated":
			f.addExcuse(t, i+1, word, rest)
		default:
			lines := []string{word + " " + rest}
			if name == "use" {
				block, more, _ := strings.Cut(value, " ")
				require.Contains(t, blocks, block)
				lines = nil
				for _, one := range blocks[block] {
					lines = append(lines, strings.TrimPrefix(word+"."+one+" "+more, ".."))
				}
			}
			for _, one := range lines {
				f.addCase(t, &fieldCase{line: i + 1, changes: slices.Clip(context)}, subject, proxies, under, one)
			}
		}
	}
	return f
}

func (f *fieldTable) addExcuse(t *testing.T, line int, word, text string) {
	about, why, _ := strings.Cut(text, ": ")
	fields, proxies, _ := strings.Cut(about, " ")
	require.NotEmpty(t, why, "fields.txt:%d", line)
	e := &fieldExcuse{line: line, why: why, outcome: map[string]string{"excuse": excused, "shown": shown}[word],
		fields: regexp.MustCompile("^(" + strings.NewReplacer(".", `\.`, "*", ".*").Replace(fields) + ")$")}
	if word == "unrelated" {
		f.unrelated = append(f.unrelated, e)
		return
	}
	e.proxies = readProxies(t, proxies)
	f.excuses = append(f.excuses, e)
}

// elements are the indexes of lists and the keys of maps in a path.
var elements = regexp.MustCompile(`\.v?\d+\b|\.\*`)

func (f *fieldTable) addCase(t *testing.T, c *fieldCase, subject, proxies, under, text string) {
	text, c.refused = strings.CutSuffix(strings.TrimSpace(text), " refused")
	text, word, _ := strings.Cut(text, " ! ")
	text, own, _ := strings.Cut(text, " @ ")
	parts := strings.Split(text, " & ")
	first := readAssignment(subject, under, parts[0])
	last := strings.LastIndex(first.path, ".") + 1
	for _, part := range parts[1:] {
		a := readAssignment(subject, first.path[:last], part)
		a.before = cmp.Or(a.before, a.after)
		c.changes = append(c.changes, a)
	}
	kind, _, _ := strings.Cut(first.subject, "/")
	c.changes, c.proxies = append(c.changes, first), readProxies(t, cmp.Or(own, proxies))
	c.field, c.word = kind+":"+elements.ReplaceAllString(first.path, ""), cmp.Or(word, first.path[last:])
	f.cases = append(f.cases, c)
}

func readAssignment(subject, under, text string) assignment {
	path, value, _ := strings.Cut(strings.TrimSpace(text), " = ")
	a := assignment{subject: subject, path: under + path, after: value}
	if other, path, ok := strings.Cut(path, ":"); ok {
		a.subject, a.path = cmp.Or(other, subject), path
	}
	if before, after, ok := strings.Cut(value, " => "); ok {
		a.before, a.after = before, after
	}
	return a
}

// world returns the JSON of each subject, before or after the change.
func (c *fieldCase) world(f *fieldTable, changed bool) map[string]string {
	all := maps.Clone(f.given)
	for _, a := range c.changes {
		value := a.before
		if changed {
			value = a.after
		}
		if value != "" {
			all[a.subject] = assign(all[a.subject], strings.Split(a.path, "."), value)
		}
	}
	return all
}

// assign replaces a value in JSON. It panics if the table has a syntax error.
func assign(text string, path []string, value string) string {
	if len(path) == 0 {
		return value
	}
	must := func(err error) {
		if err != nil {
			panic(err.Error() + ": " + text + " " + value)
		}
	}
	var whole any
	if i, err := strconv.Atoi(path[0]); err == nil {
		var list []json.RawMessage
		must(json.Unmarshal([]byte(cmp.Or(text, "[]")), &list))
		list = append(list, make([]json.RawMessage, max(0, i+1-len(list)))...)
		list[i], whole = []byte(assign(string(list[i]), path[1:], value)), list
	} else {
		fields := map[string]json.RawMessage{}
		must(json.Unmarshal([]byte(cmp.Or(text, "{}")), &fields))
		if fields[path[0]], whole = []byte(assign(string(fields[path[0]]), path[1:], value)), fields; len(path) == 1 &&
			value == "null" {
			delete(fields, path[0])
		}
	}
	out, err := json.Marshal(whole)
	must(err)
	return string(out)
}
