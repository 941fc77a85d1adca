//go:build system

package main

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// People can read and search the site with a keyboard, on a phone and in the dark. testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	manual, fixed := serveSite(t, os.DirFS("../..")), serveSite(t, searchedPages)
	out, err := exec.CommandContext(t.Context(), "node", "testdata/browser.js", manual, fixed).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// Each key, flag and error of the references finds its own row first. testdata/rank.mjs has the queries.
func TestSearchRanksExactNamesFirst(t *testing.T) {
	t.Parallel()
	need.Node(t, "playwright-core") // CI knows Node.js only by its packages
	files, err := build(os.DirFS("../.."))
	require.NoError(t, err)
	folder := t.TempDir()
	require.NoError(t, write(folder, map[string][]byte{"rank.mjs": files["rank.js"], "search.json": files["search.json"]}))
	out, err := exec.CommandContext(t.Context(), "node", "testdata/rank.mjs", folder).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// searchedPages keep the test of the search independent of the manual's wording. A hit needs all words. A heading
// ranks above a text, and an early part of the contents above a later one.
var searchedPages = fstest.MapFS{
	home:               {Data: []byte("# Contents\n\n## One\n\n- [First](x/first.md)\n\n## Two\n\n- [Second](x/second.md)\n")},
	"docs/x/first.md":  {Data: []byte("# First\n\n## Other\n\nA key is lost.\n\n## Early\n\nThe majority is lost.\n")},
	"docs/x/second.md": {Data: []byte("# Second\n\n## Late\n\nThe majority is lost.\n\n## A lost majority\n\nWait.\n")},
}

// serveSite builds a site, and returns its address.
func serveSite(t *testing.T, root fs.FS) string {
	files, err := build(root)
	require.NoError(t, err)
	folder := t.TempDir()
	require.NoError(t, write(folder, files))
	server := httptest.NewServer(http.FileServer(http.Dir(folder)))
	t.Cleanup(server.Close)
	return server.URL
}
