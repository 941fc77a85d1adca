package lint

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// illegalOnWindows matches a name with a reserved character, with a dot or space at its end, or of a device.
var illegalOnWindows = regexp.MustCompile(`(?i)[<>:"\\|?*\x00-\x1f]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)`)

// unportableNames returns the paths that Git cannot check out on Windows, or on a disk that ignores case.
func unportableNames(t *testing.T, tree fs.FS) (bad []string) {
	seen := map[string]bool{}
	require.NoError(t, fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if name == ".git" && d.IsDir() {
			return fs.SkipDir
		}
		folded := strings.ToLower(name)
		if seen[folded] || illegalOnWindows.MatchString(d.Name()) {
			bad = append(bad, name)
		}
		seen[folded] = true
		return nil
	}))
	return bad
}

func TestFileNamesAreLegalOnAllSystems(t *testing.T) {
	t.Parallel()
	require.Empty(t, unportableNames(t, os.DirFS("../../..")), "illegal on Windows, or the same as another but for case")

	planted := fstest.MapFS{"A/x": {}, "a/y": {}, "aux.go": {}, "auxiliary.go": {}, "b:c": {}, "end.": {}}
	require.Equal(t, []string{"a", "aux.go", "b:c", "end."}, unportableNames(t, planted))
}

// Such a comparison compiles for Windows, but is never true there.
func TestSocketErrorsAreComparedInOnePlace(t *testing.T) {
	t.Parallel()
	compared := regexp.MustCompile(`(errors\.Is\([\w.]+,|[=!]=) syscall\.E(CONN|ADDR|NET|HOST|MSGSIZE)\w*`)
	for _, s := range sources(t) {
		if !strings.Contains(s.text, "syscall.E") { // the pattern has no literal prefix, so it is slow
			continue
		}
		if found := compared.FindString(s.text); found != "" && !s.test && s.dir != "agent/test/memnet" {
			t.Errorf("%s has %s: use socketerr.Is", s.path, found)
		}
	}
}
