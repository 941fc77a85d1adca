//go:build system

package agenttest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

func TestImportChecksTheWholeFileFirst(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys")
	withServer(t, "", func(w *World, a *Agent) {
		a.Put("/v1/kv/a", "1")
		before := a.run("kv", "export")
		for entry, want := range map[string]string{
			`{"key": "a", "val": "Mg=="}`:                     `entry 2 (key "a"): unknown field "val"`,
			`{"key": "new", "val": "Mg=="}`:                   `entry 2 (key "new"): unknown field "val"`,
			`{"key": "a", "x": 1, "flags": "1", "value": ""}`: `entry 2 (key "a"): found string in "flags"`,
			`{"key": "a"}`:                                   `entry 2 (key "a") has no "value"`,
			`{"key": "a", "value": "plain text"}`:            `entry 2 (key "a"): "value" is not in base64`,
			`{"key": "a", "value": 5}`:                       `entry 2 (key "a"): "value" is no text`,
			`{"flags": "1500", "key": "a", "value": ""}`:     `entry 2 (key "a"): found string in "flags"`,
			`{"key": "a", "flags": -1, "value": ""}`:         `entry 2 (key "a"): found number -1 in "flags"`,
			`{"key": "a", "value": "", "namespace": "team"}`: `entry 2 (key "a"): Unexpected response code: 400`,
			`{"key": 7, "value": ""}`:                        `entry 2: found number in "key"`,
			`{"value": "Mg=="}`:                              `entry 2: it has no "key"`,
			`null`:                                           `entry 2: it has no "key"`,
			`"a"`:                                            `entry 2: found string, but expected an object`,
		} {
			require.Contains(w, a.refuses("kv", "import", `[{"key": "first", "value": "Mw=="}, `+entry+`]`), want)
			require.Equal(w, before, a.run("kv", "export"), entry)
		}
		a.run("kv", "import", `[{"key": "a", "flags": 1500, "value": ""}, {"key": "folder/"}]`)
		require.Empty(w, a.Get("/v1/kv/a?raw"))
		require.Equal(w, []string{"a", "folder/"}, a.keysAt(""))
	})
}

func TestImportWarnsOfUnknownFields(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys")
	withServer(t, "", func(w *World, a *Agent) {
		out := a.run("kv", "import", `[{"key": "app/", "comment": "a folder"},
			{"comment": "the port", "KEY": "app/port", "flag": 1, "value": "ODA=", "flags": 7}]`)
		require.Contains(w, out, `unknown field "comment" is ignored, first in entry 1 (key "app/")`)
		require.Contains(w, out, `unknown field "flag" is ignored, first in entry 2`)
		require.Equal(w, 2, strings.Count(out, "unknown field"), out)
		require.JSONEq(w, `[{"key": "app/", "flags": 0, "value": ""}, {"key": "app/port", "flags": 7, "value": "ODA="}]`,
			a.run("kv", "export"))
	})
}

func TestImportOfAResponseOfTheAPI(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys")
	withServer(t, "", func(w *World, a *Agent) {
		a.Put("/v1/kv/a?flags=3", "1")
		a.Put("/v1/kv/empty", "")
		exported, response := a.run("kv", "export"), a.Get("/v1/kv/?recurse")
		a.store("changed", "a", "empty")
		a.run("kv", "import", response)
		require.Equal(w, exported, a.run("kv", "export"))
	})
}

func TestImportBringsBackAllThatWasExported(t *testing.T) {
	busy.Excuse(t, "it deletes all keys")
	withServer(t, "", func(w *World, a *Agent) {
		a.store("v", "a/../b", "..", "../up/", ".", "/", "/a", "a//b", "a/./b", "a/b", " a ", "a?b#c%2F", "large/..", "z")
		a.Put("/v1/kv/large/%2E%2E?flags=18446744073709551615", strings.Repeat("x", 512<<10))
		a.Put("/v1/kv/a/%2E%2E/b?flags=7", "with flags")
		exported := a.run("kv", "export")
		a.Must("DELETE", "/v1/kv/?recurse", "")
		a.run("kv", "import", exported)
		require.True(w, exported == a.run("kv", "export"), a.keysAt(""))
	})
}
