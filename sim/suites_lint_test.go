package sim

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func isOfSuite(file string) bool { return strings.HasPrefix(file, "suite_") }

// isOfEngine excepts the two files that list the suites and their presets.
func isOfEngine(file string) bool {
	return !isOfSuite(file) && file != "suites.go" && file != "run_presets.go"
}

// readSources returns the text of each file of this package, without the tests.
func readSources(t *testing.T) map[string]string {
	names, err := filepath.Glob("*.go")
	require.NoError(t, err)
	sources := map[string]string{}
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			sources[name] = string(text)
		}
	}
	return sources
}

// suiteHead is the comment of a suite's value.
type suiteHead struct{ file, comment string }

// suiteHeads finds them by the suite's key. Each must be the first declaration of the suite's first file.
func suiteHeads(t *testing.T) map[string]suiteHead {
	firstFile := regexp.MustCompile(`^suite_([a-z]+)\.go$`)
	heads := map[string]suiteHead{}
	for file, text := range readSources(t) {
		if name := firstFile.FindStringSubmatch(file); name != nil {
			head := regexp.MustCompile(`^package sim\n\n(?:import (?:"[^"]+"|\([^)]+\))\n\n)?((?://.*\n)+)var ` + name[1] +
				`Suite = &suite\{\n(?:\tkey: +"([^"]+)")?`).FindStringSubmatch(text)
			require.NotNil(t, head, "%s must begin with %sSuite and its comment", file, name[1])
			heads[head[2]] = suiteHead{file, strings.ReplaceAll(head[1], "// ", "")}
		}
	}
	return heads
}

// knowledgeOfSuites lists where the engine uses a suite's name or option, or keeps a field for suites alone.
func knowledgeOfSuites(t *testing.T, sources map[string]string) (found []string) {
	set := token.NewFileSet()
	var files []*ast.File
	for name, text := range sources {
		f, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, f)
	}
	// Without an importer, the names of other packages cause errors. The names of this package still resolve.
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check("sim", set, files, info)
	fieldsOf := func(name string) []*types.Var {
		return slices.Collect(pkg.Scope().Lookup(name).Type().Underlying().(*types.Struct).Fields())
	}
	options := map[types.Object]bool{}
	for _, f := range fieldsOf("Options") {
		options[f] = slices.ContainsFunc(suites, func(s *suite) bool {
			return slices.ContainsFunc(append([]string{s.key}, s.settings...), func(key string) bool {
				return keysOf(reflect.TypeFor[Options]())[topOf(key)].Name == f.Name()
			})
		})
	}
	used := map[types.Object]bool{}
	for id, obj := range info.Uses {
		if at := set.Position(id.Pos()); obj.Pkg() == pkg && isOfEngine(at.Filename) {
			if used[obj] = true; options[obj] || isOfSuite(set.Position(obj.Pos()).Filename) {
				found = append(found, fmt.Sprintf("%s:%d uses %s", at.Filename, at.Line, id.Name))
			}
		}
	}
	for _, f := range slices.Concat(fieldsOf("World"), fieldsOf("simulation")) {
		if !used[f] && !f.Embedded() {
			found = append(found, "the engine does not use the field "+f.Name())
		}
	}
	slices.Sort(found)
	return found
}

func TestTheEngineKnowsNoSuite(t *testing.T) {
	t.Parallel()
	sources := readSources(t)
	require.Empty(t, knowledgeOfSuites(t, sources), "add a hook or a setting instead, and keep a suite's state with stateOf")

	sources["planted.go"] = "package sim\nfunc planted(h *Host) { h.w.Logf(\"\", h.w.Options.Starts, h.w.fleet()) }"
	sources["world.go"] = strings.Replace(sources["world.go"], "type World struct {", "type World struct {\nflooded bool", 1)
	require.Equal(t, []string{"planted.go:2 uses Starts", "planted.go:2 uses fleet", "the engine does not use the field flooded"},
		knowledgeOfSuites(t, sources))
}
