package main

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestReferences(t *testing.T) {
	t.Parallel()
	files, err := build(fstest.MapFS{home: {Data: []byte(strings.ReplaceAll(`# Contents

## Server

| key | default | flag | description |
|---|---|---|---|
| 'server' | | '-server' | Run as a [server](#server), if a < b. |
| 'ports.http' ↻ | 8500 | | One of 'a\|b'. |

### kv put

| option | description |
|---|---|
| '-cas' | Compare. |

## Other

| symptom | cause |
|---|---|
| problem 'text' | A finding. |
| The value of 'server' is wrong. | A sentence. |
`, "'", "`"))}})
	require.NoError(t, err)
	for _, part := range []string{
		`<h2 id="server">`,
		`<div id="server-1"><dt><a href="#server-1"><code>server</code></a></dt>` +
			`<dd>Run as a <a href="#server">server</a>, if a &lt; b.</dd>` +
			`<dd class="facts"><span><i>flag:</i> <code>-server</code></span></dd></div>`,
		`<a href="#ports.http"><code>ports.http</code> ↻</a></dt><dd>One of <code>a|b</code>.</dd>`,
		`<div id="kv-put-cas">`,
		`<tr id="text-1">`,
		`<ul><li><a href="#server">Server</a><ul><li><a href="#kv-put">kv put</a></ul><li><a href="#other">Other</a></ul>`,
	} {
		require.Contains(t, string(files["docs/index.html"]), part)
	}
	var index []entry
	require.NoError(t, json.Unmarshal(files["search.json"], &index))
	require.Contains(t, index, entry{URL: "docs/index.html#server-1", Page: "Contents", Head: "Server", Key: "server",
		Names: []string{"server", "-server"}, Text: "Run as a server, if a < b. · -server", Reference: true})
	require.Contains(t, index, entry{URL: "docs/index.html#other", Page: "Contents", Head: "Other",
		Text: "The value of server is wrong. A sentence."})
}

func TestEachHitOfTheSearchHasOneAnchor(t *testing.T) {
	t.Parallel()
	files, err := build(os.DirFS("../.."))
	require.NoError(t, err)
	anchors, id := map[string]int{}, regexp.MustCompile(` id="([^"]*)"`)
	for name, content := range files {
		anchors[name] = 1
		for _, match := range id.FindAllSubmatch(content, -1) {
			anchors[name+"#"+string(match[1])]++
		}
	}
	var index []entry
	require.NoError(t, json.Unmarshal(files["search.json"], &index))
	for _, e := range index {
		require.Equal(t, 1, anchors[e.URL], e.URL)
	}
}
