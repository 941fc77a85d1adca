//go:build system

package viewer

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
	"concord/sim/trace"
)

// The types in the comments are right. TypeScript checks them.
func TestTypes(t *testing.T) {
	t.Parallel()
	need.Node(t, "typescript/package.json")
	checker, err := exec.Command("node", "-p", "require.resolve('typescript/package.json')").Output()
	require.NoError(t, err)
	out, err := exec.Command("node", filepath.Join(filepath.Dir(string(checker)), "bin/tsc")).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// lostValue has a vote that makes b lose a write, and many heartbeats until a read misses it.
func lostValue() []trace.Event {
	var r trace.Recorder
	pass := func(from, to, kind string) { r.Deliver(0, r.Send(0, from, to, trace.Detail{Type: kind})) }
	pass("a", "b", "prepare")
	r.State(0, "b", trace.Status{Text: `["write 1" "write 12"]`})
	r.Add(0, trace.Timer, "c", "")
	pass("c", "a", "vote")
	pass("a", "b", "start")
	r.State(0, "b", trace.Status{Text: `["write 12"]`})
	for range 50 {
		r.Add(0, trace.Timer, "a", "")
		pass("a", "b", "heartbeat")
	}
	r.Add(0, trace.Note, "b", "read")
	return append(r.Events(), trace.Event{Kind: trace.Violation, Values: []string{"write 1"}})
}

// testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	dir := t.TempDir()
	pages := map[string][]trace.Event{"planted": planted(t), "marked": marked(), "long": long(), "empty": nil,
		"lost": lostValue()}
	for name, events := range pages {
		f, err := os.Create(filepath.Join(dir, name+".html"))
		require.NoError(t, err)
		require.NoError(t, WritePage(f, markup, events))
		require.NoError(t, f.Close())
	}
	require.FileExists(t, "testdata/browser.js") // so that Go runs the test again when it changes
	out, err := exec.CommandContext(t.Context(), "node", "testdata/browser.js", dir, markup).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
