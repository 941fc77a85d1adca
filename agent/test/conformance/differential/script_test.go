package differential

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// A pair is a single server of each program, which play the script.
type pair struct {
	concord, consul *side
	old             bool
	script          []step
	intended, aged  rules // aged has those for Consul 1.8, if that is compared
	excused         map[string]int
	found           []string
}

func startPair(t *testing.T, rulesFile string) *pair {
	program, _, old := consulProgram(t)
	p := &pair{old: old, excused: map[string]int{}}
	var err error
	p.intended, err = readRules(rulesFile)
	require.NoError(t, err)
	if old {
		p.aged, err = readRules(oldFile)
		require.NoError(t, err)
	}
	p.script, err = readScript()
	require.NoError(t, err)
	p.concord, p.consul = startAlone(t, concordProgram(t), false, strictness()), startAlone(t, program, old, object{})
	return p
}

// play runs the steps that this Consul knows, and passes on both replies to each.
func (p *pair) play(t *testing.T, each func(s step, concord, consul reply)) {
	for _, s := range p.script {
		consul := p.consul.ask(s.operation)
		if p.old && consul.status != http.StatusOK && (!s.fails || consul.status == http.StatusNotFound) {
			p.excused["a step that Consul 1.8 lacks"]++
			continue
		}
		var concord reply
		if s.reads() && !s.fails && !strings.Contains(s.request(), "none") {
			concord, consul = p.concord.filled(t, s.operation), p.consul.filled(t, s.operation)
		} else {
			concord = p.concord.ask(s.operation)
		}
		if (consul.status != http.StatusOK) != s.fails || (concord.status != http.StatusOK) != s.fails {
			t.Errorf("%.200s: Concord %s, Consul %s", s, concord, consul)
			continue
		}
		each(s, concord, consul)
	}
}

// note records a difference. That Concord refuses a blank probe is never intended.
func (p *pair) note(o operation, d difference, blank bool) {
	name := p.aged.excuse(o, d)
	if !blank {
		name = cmp.Or(p.intended.excuse(o, d), name)
	}
	if name != "" {
		p.excused[name]++
	} else {
		p.found = append(p.found, fmt.Sprintf("%s %s: %.400s", o.verb, o.request(), d))
	}
}

func (p *pair) report(t *testing.T, rulesFile, done string) {
	for _, name := range slices.Sorted(maps.Keys(p.excused)) {
		t.Logf("%6d allowed by %s", p.excused[name], name)
	}
	line := fmt.Sprintf("%s, %d differences\n", done, len(p.found))
	fmt.Print(line)
	need.Show(line)
	if len(p.found) > 0 {
		t.Errorf("fix each difference, or add a rule to %s:\n%s", rulesFile, strings.Join(p.found, "\n"))
	}
}

// TestFields sends each field of each body with several values. What Consul accepts, Concord must accept.
func TestFields(t *testing.T) {
	t.Parallel()
	p := startPair(t, fieldsFile)
	p.script = slices.DeleteFunc(p.script, step.reads)
	types, err := readSchema(kindsIn(p.script))
	require.NoError(t, err)
	accepted, fields := map[string]bool{}, map[string]bool{} // whether Consul accepts a value, and any value of a field
	p.play(t, func(s step, concord, consul reply) {
		if s.types == nil {
			return
		}
		probes, err := types.probes(s, p.script)
		require.NoError(t, err)
		for _, probe := range probes {
			o, id := s.operation, s.subject()+probe.name
			o.body, o.keep, o.field = probe.body, "", ""
			if accepted[id] {
				continue
			}
			accepted[id] = p.consul.ask(o).String() == consul.String()
			field, _, _ := strings.Cut(id, "=")
			if fields[field] = fields[field] || accepted[id]; !accepted[id] {
				continue
			}
			if got := p.concord.ask(o); got.status != concord.status {
				p.note(o, difference{s.types[0] + "." + probe.name, got.String(), consul.String()}, probe.blank)
			}
		}
		if s.keep == "" { // the later steps rely on the valid body, unless it has created a record of its own
			p.consul.ask(s.operation)
			p.concord.ask(s.operation)
		}
	})
	require.Greater(t, countTrue(fields), len(fields)/3, "Consul refuses most fields, so the comparison says little")
	p.report(t, fieldsFile, fmt.Sprintf("fields: %d values in %d fields, of which Consul accepts %d in %d",
		len(accepted), len(fields), countTrue(accepted), countTrue(fields)))
}

func countTrue(m map[string]bool) (n int) {
	for _, holds := range m {
		if holds {
			n++
		}
	}
	return n
}

// TestShapes compares the keys, the types and the ranges of numbers in the responses of all routes.
func TestShapes(t *testing.T) {
	t.Parallel()
	p := startPair(t, shapesFile)
	responses := 0
	p.play(t, func(s step, concord, consul reply) {
		responses++
		for _, d := range diffShapes("body", concord.body, consul.body) {
			p.note(s.operation, d, false)
		}
	})
	p.report(t, shapesFile, fmt.Sprintf("shapes: %d responses", responses))
}

// filled repeats a read until it has records, because an empty list would agree with any other.
func (s *side) filled(t *testing.T, o operation) (r reply) {
	if err := await(patience, func() error { r = s.ask(o); return r.emptiness() }); err != nil {
		t.Errorf("%s of %s: %v", o, s.program, err)
	}
	return r
}

var kindPattern = regexp.MustCompile(`^\{"Kind":"([\w-]+)"`)

// kindsIn returns the kinds of the config entries that a script writes.
func kindsIn(script []step) (kinds []string) {
	for _, s := range script {
		if m := kindPattern.FindStringSubmatch(s.body); m != nil && s.target == "config" {
			kinds = append(kinds, m[1])
		}
	}
	return kinds
}

// unscripted are the routes of Consul that respond with no JSON, or that need a second server.
var unscripted = regexp.MustCompile(`/(monitor|snapshot|metrics-proxy|join|force-leave|raft/(peer|transfer-leader))\b`)

func TestScriptHasAllRoutes(t *testing.T) {
	t.Parallel()
	script, err := readScript()
	require.NoError(t, err)
	text, err := os.ReadFile("../../../api/http/testdata/consul-parameters.txt")
	require.NoError(t, err)
	routes := regexp.MustCompile(`(?m)^[A-Z]+ \S+`).FindAllString(string(text), -1)
	require.NotEmpty(t, routes)
	for _, route := range slices.DeleteFunc(routes, unscripted.MatchString) {
		pattern := regexp.MustCompile("^" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(route, ".+") + "$")
		steps := slices.DeleteFunc(slices.Clone(script), func(s step) bool {
			return !pattern.MatchString(s.verb + " /v1/" + s.target)
		})
		require.NotEmpty(t, steps, "add %s to %s", route, scriptFile)
		if slices.ContainsFunc(steps, func(s step) bool { return strings.Contains(s.body, "{") }) {
			require.True(t, slices.ContainsFunc(steps, func(s step) bool { return s.types != nil }),
				"name the type of the body of %s in %s", route, scriptFile)
		}
	}
}

func TestProbes(t *testing.T) {
	t.Parallel()
	types := schema{"Body": {"On": "bool", "Parts": "[]Part"}, "Part": {"Name": "text"}}
	s := step{operation: operation{body: `{"On":true}`}, types: []string{"Body"}}
	probes, err := types.probes(s, nil)
	require.NoError(t, err)
	require.Len(t, probes, 10)
	require.Contains(t, probes, probe{"On=null", `{"On":null}`, false})
	require.Contains(t, probes, probe{"Parts=[]", `{"On":true,"Parts":[]}`, true})
	require.Contains(t, probes, probe{`Parts.[].Name="any text"`, `{"On":true,"Parts":[{"Name":"any text"}]}`, false})

	richer := step{operation: operation{body: `{"Parts":[{},{}]}`}, types: s.types}
	probes, err = types.probes(s, []step{s, richer})
	require.NoError(t, err)
	require.Len(t, probes, 7, "the other step has a part")
	probes, err = types.probes(richer, []step{s, richer})
	require.NoError(t, err)
	require.Contains(t, probes, probe{`Parts.[].Name=""`, `{"Parts":[{"Name":""},{}]}`, true})
}

func TestDiffShapes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		concord, consul any
		want            string
	}{
		{object{"A": "x", "B": 1.0}, object{"A": "y", "B": 0.5}, ""},
		{[]any{}, []any{object{"A": 1.0}}, ""},
		{7.0, 1e15, ""},
		{object{"A": object{"B": nil}}, object{}, "body/A: Concord {}, Consul missing"},
		{[]any{object{}}, []any{object{}, object{"A": true}}, "body/0/A: Concord missing, Consul boolean"},
		{[]any{}, nil, "body: Concord [], Consul null"},
		{"7", 7.0, "body: Concord text, Consul int32"},
		{[]any{1.0, 3e9}, []any{7.0}, "body/0: Concord int32|int53, Consul int32"},
		{1e16, 3e9, "body: Concord int64, Consul int53"},
		{1e19, 1e16, "body: Concord uint64, Consul int64"},
		{0.5, 1.0, "body: Concord fraction, Consul int32"},
	} {
		var got []string
		for _, d := range diff("body", masked{"$any", c.concord}, masked{"$any", c.consul}) {
			got = append(got, d.String())
		}
		require.Equal(t, c.want, strings.Join(got, "\n"))
	}
}
