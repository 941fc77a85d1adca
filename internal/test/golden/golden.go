// Package golden is for tests that compare a file with what the code makes, and write it with -update.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Update says that tests are to write their files.
var Update = flag.Bool("update", false, "write the generated pages and test data again")

// File fails if a file has another text.
func File(t *testing.T, path, want string) {
	t.Helper()
	if *Update {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	test, _, _ := strings.Cut(t.Name(), "/")
	require.Equal(t, want, string(have), "write %s again: go test -run %s -update", path, test)
}
