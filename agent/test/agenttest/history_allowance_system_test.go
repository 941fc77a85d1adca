//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// The keys' budget of a smallHistory has room for nine such values.
var sizeable = strings.Repeat("x", 4<<10)

// smallHistory starts a cluster whose history has two records of the key "other", and returns the index of the last.
func (w *World) smallHistory() (a *Agent, index string) {
	_, a = w.recording(Spec{ACL: true})
	a.Put("/v1/config", `{"Kind":"history","MaxBytes":65536}`)
	a.Put("/v1/kv/other", "first")
	a.Put("/v1/kv/other", "second")
	return a, a.Try("GET", "/v1/kv/other", "").Header.Get("X-Consul-Index")
}

func (a *Agent) fillSizeable(prefix string, n int, query string) {
	for i := range n {
		a.Put(fmt.Sprint("/v1/kv/", prefix, i, query), sizeable)
	}
}

func TestARevertThatCannotBeUndoneNeedsForce(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		a, before := w.smallHistory()
		a.fillSizeable("files/", 8, "")
		require.Contains(w, a.undo(a.run("kv", "revert", "-to="+before, "files/")), "8 created", "this much fits")

		before = a.Try("GET", "/v1/history", "").Header.Get("X-Consul-Index")
		a.Put("/v1/kv/other", "third")
		a.fillSizeable("large/", 20, "")
		require.Contains(w, a.refuses("kv", "revert", "-to="+before, "large/"), "repeat it with -force")
		require.Equal(w, http.StatusBadRequest,
			a.Try("PUT", "/v1/history/revert", `{"Prefix":"large/","At":`+before+`}`).Status)
		require.Equal(w, sizeable, a.Get("/v1/kv/large/19?raw"))

		dry := a.run("kv", "revert", "-to="+before, "-dry-run", "large/")
		require.Contains(w, dry, "This revert cannot be undone")
		done := a.undo(dry)
		require.Contains(w, done, "20 deleted.\nThis cannot be undone")
		require.NotContains(w, done, "To undo")
		require.Regexp(w, `large/ +revert, 20 keys`, a.run("history", "-limit=1"))
		require.Equal(w, "second\n", a.run("kv", "get", "-at="+before, "other"), "the records of other keys stay")
		require.Contains(w, a.refuses("kv", "get", "-at="+before, "large/0"), "too large for the history")
	})
}

// Both deletions fit into the budget. The undo of an undo is a write, which does not fit beside the reserved one.
func TestAPrintedUndoHasForceIfItNeedsIt(t *testing.T) {
	busy.Excuse(t, "it counts on the room that is left in a small history")
	t.Parallel()
	Run(t, func(w *World) {
		a, _ := w.smallHistory()
		a.Put("/v1/kv/reserved/a", strings.Repeat("x", 10_000))
		a.run("kv", "delete", "-recurse", "reserved/")
		a.fillSizeable("files/", 7, "")
		back := a.undo(a.run("kv", "delete", "-recurse", "files/"))
		require.Contains(w, back, "7 created")
		require.Contains(w, back, "The undo is too large to be undone itself")
		require.Contains(w, a.undo(back), "7 deleted")
	})
}

func TestThePrintedUndoOfKeysThatAreNotText(t *testing.T) {
	busy.Excuse(t, "it counts on the room that is left in a small history")
	t.Parallel()
	Run(t, func(w *World) {
		a, _ := w.smallHistory()
		a.Put("/v1/kv/bin/%FF/a", "old")
		deletion := a.run("kv", "delete", "-recurse", "bin/\xff/")
		a.Put("/v1/kv/bin/later", "stays")
		require.Contains(w, a.undo(deletion), "1 created, 0 updated, 0 deleted")
		require.Equal(w, "old", a.Get("/v1/kv/bin/%FF/a?raw"))
	})
}

// Each write replaces or deletes several times the keys' budget.
func TestALargeWriteLeavesTheOtherRecords(t *testing.T) {
	busy.Excuse(t, "it counts on the room that is left in a small history")
	t.Parallel()
	locked := func(a *Agent, behavior string) string {
		a.Put("/v1/catalog/register",
			`{"Node":"n","Address":"192.0.2.1","Check":{"CheckID":"c","Name":"c","Status":"passing"}}`)
		session := a.create("/v1/session/create", `{"Node":"n","NodeChecks":["c"],"Behavior":"`+behavior+`"}`).ID
		a.fillSizeable("large/", 30, "?acquire="+session)
		return session
	}
	txn := func(verb string, keys int, name string) func(*Agent) (path, body string) {
		return func(a *Agent) (string, string) {
			var ops []string
			for i := range keys {
				a.fillSizeable(fmt.Sprint("large/", i, "/"), 30/keys, "")
				ops = append(ops, fmt.Sprintf(`{"KV":{"Verb":"%s","Key":"large/%d/%s"}}`, verb, i, name))
			}
			return "/v1/txn", "[" + strings.Join(ops, ",") + "]"
		}
	}
	for name, prepare := range map[string]func(*Agent) (path, body string){
		"trees":    txn("delete-tree", 6, ""),
		"tree":     txn("delete-tree", 1, ""),
		"values":   txn("set", 30, "0"),
		"session":  func(a *Agent) (string, string) { return "/v1/session/destroy/" + locked(a, "delete"), "" },
		"released": func(a *Agent) (string, string) { return "/v1/session/destroy/" + locked(a, "release"), "" },
		"node": func(a *Agent) (string, string) {
			locked(a, "delete")
			return "/v1/catalog/deregister", `{"Node":"n"}`
		},
		"check": func(a *Agent) (string, string) {
			locked(a, "delete")
			return "/v1/catalog/register", `{"Node":"n","SkipNodeUpdate":true,"Check":{"CheckID":"c","Name":"c"}}`
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				a, before := w.smallHistory()
				path, body := prepare(a)
				resp := a.Try("PUT", path, body)
				require.Equal(w, "0", resp.Header.Get("X-Concord-Recorded"), resp.Body)
				require.Contains(w, a.Get("/v1/history?kind=key&prefix=large/&limit=1"), `"too large"`)
				a.Put("/v1/kv/other", "third")
				require.Contains(w, a.run("kv", "revert", "-to="+before, "other"), "1 updated")
				require.Contains(w, a.run("kv", "history", "other"), "first")
			})
		})
	}
}
