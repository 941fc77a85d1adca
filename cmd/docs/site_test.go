package main

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// All links of the documents lead somewhere, on the site as on GitHub, and the contents name each page for users.
func TestSite(t *testing.T) {
	t.Parallel()
	root := os.DirFS("../..")
	files, err := build(root)
	require.NoError(t, err)
	for _, part := range []string{`<a class="name" href="../../docs/index.html">`,
		`dns.html" aria-current="page">`,
		`<td><code>host1.node.consul</code></td>`, `<a href="../../docs/guides/mesh.html">`} {
		require.Contains(t, string(files["docs/guides/dns.html"]), part)
	}
	require.Regexp(t, "<td>500</td>\n<td><code>No cluster leader</code></td>", string(files["docs/errors.html"]))
	var index []entry
	require.NoError(t, json.Unmarshal(files["search.json"], &index))
	require.Greater(t, len(index), 400)

	contents := string(files["docs/index.html"])
	pages, err := fs.Glob(root, "docs/*.md")
	require.NoError(t, err)
	guides, err := fs.Glob(root, "docs/guides/*.md")
	require.NoError(t, err)
	for _, page := range append(pages, guides...) {
		if page == "docs/plan.md" { // open work is no part of the manual
			continue
		}
		require.Contains(t, contents, `href="../`+served(page)+`"`, "docs/README.md does not list %s", page)
	}
}

func TestBrokenLinks(t *testing.T) {
	t.Parallel()
	page := func(text string) error {
		_, err := build(fstest.MapFS{home: {Data: []byte("# Contents\n\n" + text)},
			"docs/x/a.md": {Data: []byte("# A\n\n## `b` or c?\n")}, "docs/picture.svg": {}})
		return err
	}
	require.NoError(t, page("[a](x/a.md) [b](x/a.md#b-or-c) [here](#contents)"))
	require.NoError(t, page("[folder](../docs/) ![p](picture.svg) [web](https://a.test/b.md)"))
	require.ErrorContains(t, page("[a](missing.md)"), "docs/README.md links to missing.md, which does not exist")
	require.ErrorContains(t, page("[a](x/a.md#b)"), "there is no such heading")
	require.ErrorContains(t, page("![a](a.png)"), "which does not exist")
}

// The texts in the table of errors are those of the program.
func TestErrorsExist(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("../../" + errorsPage)
	require.NoError(t, err)
	source := strings.Builder{}
	for _, folder := range []string{"agent/api/http", "agent/api/endpoint", "agent/api/call", "agent/api/admission", "catalog", "agent/node", "agent/node/forward"} {
		files, err := fs.Glob(os.DirFS("../.."), folder+"/*.go")
		require.NoError(t, err)
		for _, name := range files {
			text, err := os.ReadFile("../../" + name)
			require.NoError(t, err)
			source.Write(text)
		}
	}
	rows := regexp.MustCompile("(?m)^\\| \\d+ \\| `([^`]*)` \\|").FindAllStringSubmatch(string(table), -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		require.Contains(t, source.String(), row[1])
	}
}

func TestServe(t *testing.T) {
	t.Parallel()
	h := &handler{root: "../.."}
	for path, kind := range map[string]string{"/": "text/html", "/docs/": "text/html", "/style.css": "text/css",
		"/docs/drawings/cluster.svg": "image/svg+xml", "/sim/fault.go.txt": "text/plain"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, http.StatusOK, w.Code, path)
		require.Contains(t, w.Header().Get("Content-Type"), kind, path)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/none", nil))
	require.Equal(t, http.StatusNotFound, w.Code)
}
