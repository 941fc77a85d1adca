package validation

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// lines are those of a file in testdata, without comments.
func lines(t *testing.T, name string) (out []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			out = append(out, line)
		}
	}
	return out
}

// usual has a valid value of each type.
var usual = map[string]string{"bool": "true", "int": "5", "float": "1.5", "string": `"abc"`, "duration": `"10s"`,
	"strings": `["abc"]`, "object": "{}", "objects": "[]"}

// variants make the values of a single key from its type and a valid value. Empty: the type has no such value.
var variants = []func(kind, valid string) string{
	func(_, valid string) string { return valid },
	func(_, _ string) string { return "null" },
	func(_, _ string) string { return `""` },
	byType(map[string]string{"bool": "false", "int": "0", "float": "0", "duration": `"0s"`, "strings": "[]",
		"object": "[]", "objects": "[{}]"}),
	byType(map[string]string{"int": "-1", "float": "-1", "duration": `"-1s"`, "strings": `[""]`, "objects": "[null]"}),
	byType(map[string]string{"int": "70000", "string": `"a b?"`, "duration": `"10"`, "strings": `["a b?"]`,
		"object": `{"x": "y"}`}),
	byType(map[string]string{"bool": `"true"`, "int": `"5"`, "float": `"1.5"`, "string": "5", "duration": "10",
		"strings": `"abc"`, "object": "true", "objects": "{}"}),
	byType(map[string]string{"bool": "1", "int": "5.5", "string": "true", "strings": "[null]", "object": "[{}]"}),
	func(_, valid string) string { return "[" + valid + "]" },
}

func byType(values map[string]string) func(kind, valid string) string {
	return func(kind, _ string) string { return values[kind] }
}

// packSize is how many single keys share a run. A larger pack saves runs, but more of its keys interact.
const packSize = 80

// packs has each variant of each key once. The settings of a pack are of one variant, and each is a case of its own.
func packs(t *testing.T, rng *rand.Rand) (all []input) {
	keys := lines(t, "keys.txt")
	for _, variant := range variants {
		var own []input
		for _, i := range rng.Perm(len(keys)) {
			fields := append(strings.SplitN(keys[i], " ", 3), "")
			require.Contains(t, usual, fields[1], keys[i])
			s := setting{key: fields[0], value: variant(fields[1], cmp.Or(fields[2], usual[fields[1]]))}
			if s.value == "" {
				continue
			}
			at := slices.IndexFunc(own, func(p input) bool { return len(p) < packSize && !slices.ContainsFunc(p, s.overlaps) })
			if at < 0 {
				at, own = len(own), append(own, nil)
			}
			own[at] = append(own[at], s)
		}
		for _, pack := range own {
			file := places[rng.IntN(len(places))]
			for i := range pack {
				pack[i] = pack[i].in(file)
			}
		}
		all = append(all, own...)
	}
	return all
}

// A group is a section of a file in testdata: settings under a [heading]. Those marked with + are in each of its cases.
type group struct{ always, settings input }

func groups(t *testing.T, name string) (all []group) {
	for _, line := range lines(t, name) {
		if line[0] == '[' {
			all = append(all, group{})
			continue
		}
		text, always := strings.CutPrefix(line, "+ ")
		key, value, ok := strings.Cut(text, " = ")
		require.True(t, ok, line)
		g, s := &all[len(all)-1], setting{key, value, plainFile}
		if always {
			g.always = append(g.always, s)
		} else {
			g.settings = append(g.settings, s)
		}
	}
	return all
}

// scatter puts each setting into a random file. Of two for the same key in one file, only the later counts.
func scatter(rng *rand.Rand, in input) (out input) {
	for _, s := range in {
		out = append(out, s.in(places[rng.IntN(len(places))]))
	}
	return out
}

// pairs has every two settings of each group, half of them in one file.
func pairs(t *testing.T, rng *rand.Rand) (all []input) {
	for _, g := range groups(t, "pairs.txt") {
		for i, a := range g.settings {
			for _, b := range g.settings[:i] {
				in := slices.Concat(g.always, input{b, a})
				if a.overlaps(b) || rng.IntN(2) == 0 {
					in = scatter(rng, in)
				}
				all = append(all, in)
			}
		}
	}
	return all
}

// alone has each setting of a file as a case.
func alone(t *testing.T, name string) (all []input) {
	for _, g := range groups(t, name) {
		for _, s := range g.settings {
			all = append(all, slices.Concat(g.always, input{s}))
		}
	}
	return all
}

// styles has each whole configuration in JSON, in HCL and scattered. It also has half of it beside half of another one,
// as after an upgrade in which only some keys were renamed.
func styles(t *testing.T, rng *rand.Rand) (all []input) {
	wholes := groups(t, "styles.txt")
	half := func(in input) input {
		return slices.DeleteFunc(slices.Clone(in), func(setting) bool { return rng.IntN(2) == 0 })
	}
	for i, g := range wholes {
		var hcl input
		for _, s := range g.settings {
			hcl = append(hcl, s.in(places[0]))
		}
		next := wholes[(i+2)%len(wholes)] // servers and client agents alternate
		all = append(all, g.settings, hcl, scatter(rng, g.settings),
			scatter(rng, slices.Concat(half(g.settings), half(next.settings))))
	}
	return all
}
