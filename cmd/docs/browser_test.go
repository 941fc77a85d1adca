//go:build system

package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// People can read and search the site with a keyboard, on a phone and in the dark. testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	files, err := build(os.DirFS("../.."))
	require.NoError(t, err)
	folder := t.TempDir()
	require.NoError(t, write(folder, files))
	server := httptest.NewServer(http.FileServer(http.Dir(folder)))
	defer server.Close()
	out, err := exec.CommandContext(t.Context(), "node", "testdata/browser.js", server.URL).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
