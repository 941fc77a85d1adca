//go:build system

package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/sim/playground"
)

// A student plays figure 8 and more, from a static host that compresses nothing. testdata/playground.js has the steps.
func TestPlaygroundInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the playground, and starts a browser")
	}
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	folder := t.TempDir()
	require.NoError(t, run("../..", "", folder))
	server := httptest.NewServer(http.FileServer(http.Dir(folder)))
	defer server.Close()
	var stderr strings.Builder
	browser := exec.CommandContext(t.Context(), "node", "testdata/playground.js", server.URL)
	browser.Stderr = &stderr
	out, err := browser.Output()
	require.NoError(t, err, "%s", &stderr)

	var seen struct {
		Bytes  int
		Hashes map[string]string // by the fragment of the URL
	}
	require.NoError(t, json.Unmarshal(out, &seen))
	t.Logf("The page loads %d bytes.", seen.Bytes)
	program, err := os.Stat(filepath.Join(folder, playgroundFolder, "playground.wasm.gz"))
	require.NoError(t, err)
	require.Greater(t, seen.Bytes, int(program.Size()))
	require.Less(t, seen.Bytes, 3_000_000)
	require.Len(t, seen.Hashes, 5)
	for fragment, hash := range seen.Hashes {
		link, err := playground.ParseLink(fragment)
		require.NoError(t, err)
		native, err := playground.Open(link)
		require.NoError(t, err)
		require.Equal(t, native.Frames[link.At].Hash, hash, fragment)
	}
}

// The types in the comments of the page's scripts are right. TypeScript checks them.
func TestPlaygroundTypes(t *testing.T) {
	t.Parallel()
	need.Node(t, "typescript/package.json")
	checker, err := exec.Command("node", "-p", "require.resolve('typescript/package.json')").Output()
	require.NoError(t, err)
	tsc := filepath.Join(filepath.Dir(string(checker)), "bin/tsc")
	out, err := exec.Command("node", tsc, "-p", "../../"+playgroundFolder).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// The page shows this response, so a student who has broken the code learns where.
func TestServeTellsWhyThePlaygroundDoesNotCompile(t *testing.T) {
	t.Parallel()
	need.Go(t)
	root := t.TempDir()
	require.NoError(t, write(root, map[string][]byte{"go.mod": []byte("module broken\n"),
		playgroundFolder + "wasm/main.go": []byte("pakage main\n")}))
	w := httptest.NewRecorder()
	(&handler{root: root}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/sim/playground/playground.wasm.gz", nil))
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.Contains(t, w.Body.String(), "main.go:1:1")
}
