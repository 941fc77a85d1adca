package lint

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A lint would go on passing if a package in its list had moved, and so check nothing.
func TestListsNamePackages(t *testing.T) {
	t.Parallel()
	packages := map[string]bool{}
	for _, s := range sources(t) {
		packages[s.dir] = true
	}
	names := slices.Concat(pure, withoutIO, reached)
	importPaths := slices.Concat(slices.Collect(maps.Keys(direct)), slices.Collect(maps.Keys(needsField)),
		slices.Concat(slices.Collect(maps.Values(apiLayers))...), []string{strings.Trim(knownImport, `"`)})
	for _, path := range importPaths {
		if name, ours := strings.CutPrefix(path, "concord/"); ours {
			names = append(names, name)
		}
	}
	for _, name := range slices.Concat(names, writers) {
		folder, _, _ := strings.Cut(name, ".")
		assert.True(t, packages[folder], "a list of the lint names %s, which is no package", folder)
	}
	for _, name := range slices.Concat(agentUsers, notInRuns, slices.Collect(maps.Keys(behindOptional))) {
		assert.True(t, exists(name), "a list of the lint names %s, which is not there", name)
	}
}

// `go test -run` passes if its pattern matches no test.
func TestStepsNameTests(t *testing.T) {
	t.Parallel()
	steps, err := os.ReadFile("../../../.ci/steps")
	require.NoError(t, err)
	names := regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(string(steps), -1)
	require.NotEmpty(t, names)
	for _, name := range names {
		declares := func(s source) bool { return strings.Contains(s.text, "\nfunc "+name+"(") }
		assert.True(t, slices.ContainsFunc(sources(t), declares), ".ci/steps names %s: there is no such test", name)
	}
}
