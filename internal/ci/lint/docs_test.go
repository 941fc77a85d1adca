package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	quoted    = regexp.MustCompile("`([^`\n]+)`")
	path      = regexp.MustCompile(`^[a-z][a-z0-9_-]*(/[A-Za-z0-9_.*-]+)+/?$`)
	testName  = regexp.MustCompile(`^(?:([a-z][\w/-]*)\.)?((?:Test|Fuzz|Benchmark)[A-Z]\w*)$`) // package.Test
	testFunc  = regexp.MustCompile(`\nfunc ((?:Test|Fuzz|Benchmark)\w+)\(`)
	within    = regexp.MustCompile("`(\\w+)`\\s+in\\s+`([\\w/]+\\.go)`")             // `function` in `file.go`
	holding   = regexp.MustCompile("`([\\w/]+\\.go)`\\s+\\(((?:`\\w+`(?:,\\s+)?)+)") // `file.go` (`function`, `function`)
	reference = regexp.MustCompile(`docs/[a-z-]+\.md`)
)

// inDataDirectory are files of a data directory whose folder has the name of one here.
const inDataDirectory = "raft/peers."

// pages returns the documents of the repository by path.
func pages(t *testing.T) map[string]string {
	out := map[string]string{}
	require.NoError(t, filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		out[strings.TrimPrefix(path, "../../../")] = string(text)
		return err
	}))
	require.Greater(t, len(out), 10, "the documents were not found")
	return out
}

// Files and tests that documents name are there: what was moved or renamed is also renamed in them.
func TestDocumentsNameWhatExists(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{} // the packages with a test of that name
	for _, s := range sources(t) {
		for _, f := range testFunc.FindAllStringSubmatch(s.text, -1) {
			tests[f[1]] = append(tests[f[1]], s.dir)
		}
		for _, page := range reference.FindAllString(s.text, -1) {
			if !exists(page) && page != "docs/plan.md" { // it exists only while work is open
				t.Errorf("%s names %s, which is not there", s.path, page)
			}
		}
	}
	for page, text := range pages(t) {
		for _, found := range quoted.FindAllStringSubmatch(text, -1) {
			name := found[1]
			folder, _, _ := strings.Cut(name, "/")
			switch test := testName.FindStringSubmatch(name); {
			case test != nil:
				if problem := citation(page, test[1], tests[test[2]]); problem != "" {
					t.Errorf("%s names %s: %s", page, name, problem)
				}
			case path.MatchString(name) && exists(folder) && !exists(name) && !strings.HasPrefix(name, inDataDirectory):
				t.Errorf("%s names %s, which is not there", page, name)
			case path.MatchString(name) && exists("agent/"+name) && !exists(name) && !exists(filepath.Dir(page)+"/"+name):
				t.Errorf("%s names %s: write agent/%[2]s", page, name)
			}
		}
	}
}

// citation tells what is wrong with the package that a page gives for a test. Were a namesake enough, the real proof of
// a promise could be deleted.
func citation(page, given string, packages []string) string {
	switch {
	case len(packages) == 0:
		return "there is no such test"
	case given == "" && len(packages) == 1 && page != "docs/threat-model.md", slices.Contains(packages, given):
		return ""
	}
	return "write its package and a dot before it, one of " + strings.Join(packages, ", ")
}

// Functions and types that documents name together with a file are in that file.
func TestDocumentsNameTheRightFile(t *testing.T) {
	t.Parallel()
	all := sources(t)
	check := func(page, file, name string) {
		word := regexp.MustCompile(`\b` + name + `\b`)
		for _, s := range all {
			if s.path == file || strings.HasSuffix(s.path, "/"+file) {
				if word.MatchString(s.text) {
					return
				}
			}
		}
		t.Errorf("%s: %s is not in %s", page, name, file)
	}
	for page, text := range pages(t) {
		for _, found := range within.FindAllStringSubmatch(text, -1) {
			check(page, found[2], found[1])
		}
		for _, found := range holding.FindAllStringSubmatch(text, -1) {
			for _, name := range quoted.FindAllStringSubmatch(found[2], -1) {
				check(page, found[1], name[1])
			}
		}
	}
}

func exists(pattern string) bool {
	found, _ := filepath.Glob(filepath.Join("../../..", pattern))
	return len(found) > 0
}

// What failing tests leave behind is never committed.
func TestFindsAreIgnored(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../.gitignore")
	require.NoError(t, err)
	for _, pattern := range []string{"**/testdata/rapid/", "/repro.json"} {
		require.Contains(t, strings.Split(string(text), "\n"), pattern)
	}
}
