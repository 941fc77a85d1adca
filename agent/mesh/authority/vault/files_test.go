package vault

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients choose the file and the address that gets it. So only files that were made for logins may leave the server.
func TestFilesOfLogins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(dir+"/"+name), 0o700))
		require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
	}
	write("secrets/2026/token", "inside\n")
	write("secrets2/token", "outside")
	write("own", "own")
	write("secrets/long", strings.Repeat("x", maxFile+1))
	for link, to := range map[string]string{"data": "2026", "token": "data/token", "out": "../own",
		"absolute": dir + "/own"} {
		require.NoError(t, os.Symlink(to, dir+"/secrets/"+link)) // Kubernetes links to its files in this way
	}
	for name, want := range map[string]string{
		"/secrets/token": "inside", "/secrets/../secrets/token": "inside", "/own": "own",
		"/secrets2/token": "is neither below", "/secrets/../secrets2/token": "is neither below",
		"/secrets/out": "escapes", "/secrets/absolute": "escapes",
		"/secrets/none": "no such file", "/secrets/data": "is not a regular file", "/secrets/long": "has more than",
	} {
		text, err := readSecret(dir+name, []string{dir + "/nowhere", dir + "/secrets"}, []string{dir + "/own"})
		if err != nil {
			text = err.Error()
		}
		require.Contains(t, text, want, name)
	}
	_, err := readFile("/dev/zero")
	require.ErrorContains(t, err, "is not a regular file")
}
