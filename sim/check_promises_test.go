package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every possible failure of a run has a promise. The report explains it, and it decides the exit code.
func TestEveryFailureHasAPromise(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	named := regexp.MustCompile(`\.(?:fail|verify|pending)\("([^"]+)"`)
	used := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range named.FindAllStringSubmatch(string(source), -1) {
			used[m[1]] = true
			require.Contains(t, allPromises(), m[1], file)
		}
	}
	for name := range allPromises() {
		require.True(t, used[name], "nothing checks %q", name)
	}
}
