//go:build system

package agenttest

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCommandsSayWhenTheySwitchTheHistory(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const on, off = "has turned the history on", "has turned the history off, and deleted all its records"
		a := w.Cluster(Spec{Servers: 1, Clients: 1, Config: "disable_history = true"}).Clients[0]
		without, with := filepath.Join(w.TempDir(), "without"), filepath.Join(w.TempDir(), "with")
		a.run("snapshot", "save", without)
		require.Contains(w, a.writeEntry(`{"Kind":"history"}`), on)
		a.run("snapshot", "save", with)
		require.NotContains(w, a.run("snapshot", "restore", with), "history")
		require.Contains(w, a.run("snapshot", "restore", without), "it stays on")
		require.Contains(w, a.writeEntry(`{"Kind":"history","Enabled":false}`), off)
		a.writeEntry(`{"Kind":"history"}`)
		for prefixes, warns := range map[string]bool{`["jobs/"]`: true, `[]`: true, `["vault/core/"]`: true,
			`["jobs/","vault"]`: false} {
			out := a.writeEntry(`{"Kind":"history","ExcludePrefixes":` + prefixes + `}`)
			require.Equal(w, warns, strings.Contains(out, `does not cover "vault/"`), prefixes)
			require.NotContains(w, out, "has turned")
		}
		require.Contains(w, a.run("config", "delete", "-kind=history", "-name=global"), off)

		founded := w.Cluster(Spec{Datacenter: "new", Prefix: "new-", Servers: 1}).Servers[0]
		founded.writeEntry(`{"Kind":"history","Enabled":false}`)
		require.Contains(w, founded.run("config", "delete", "-kind=history", "-name=global"), on)
	})
}

func TestVersionsNameARestore(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		a.Put("/v1/acl/policy", `{"Name":"keys","Rules":"key_prefix \"\" { policy = \"write\" }"}`)
		reader := "-token=" + a.create("/v1/acl/token", `{"Policies":[{"Name":"keys"}]}`).SecretID
		a.Put("/v1/kv/same", "1")
		a.Put("/v1/kv/changed", "saved")
		file := filepath.Join(w.TempDir(), "snap")
		a.run("snapshot", "save", file)
		a.Put("/v1/kv/changed", "lost")
		a.Put("/v1/kv/new", "lost")
		a.run("snapshot", "restore", file)
		require.Regexp(w, `index \d+  restore of a snapshot .*agent c1\n    saved\n$`, a.run("kv", "history", "changed"))
		require.Regexp(w, `restore of a snapshot .*\n    \(deleted\)\n$`, a.run("kv", "history", "new"))
		require.NotContains(w, a.run("kv", "history", "same"), "restore")
		a.Put("/v1/kv/changed", "later")
		require.Regexp(w, `\nrestore of a snapshot\n    saved\n.*update\n    later\n$`, a.run("kv", "history", reader, "changed"))
		require.NotContains(w, a.run("history"), "Log in")
		a.Token = ""
		require.Contains(w, a.run("history"), "Log in first")
	})
}

func TestABusyKeyFillsTheHistory(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		a.Put("/v1/config", `{"Kind":"history","MaxBytes":65536}`)
		flood := func(n int) string {
			for i := range n {
				a.Put("/v1/kv/jobs/state", strings.Repeat("v", 2000+i))
			}
			out, _ := a.CLI("doctor")
			return out
		}
		a.fill("shop/", 2)
		a.run("kv", "delete", "-recurse", "shop/")
		require.NotContains(w, flood(3), "history-short", "a young history is not a short one")
		require.Regexp(w, `^Time .*\n.* shop/ +delete-tree, 2 keys .*\nThe history is complete`, a.run("history", "-deletions"))
		require.Regexp(w, `WARNING: The history of keys in dc1 reaches back only .* "jobs/state" has .*history-short`, flood(25))
	})
}

// The commands for a bad night do not wait longer than they must, and do not blame the wrong thing.
func TestCommandsInAnOutage(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true})
		a, followers := c.Clients[0], c.Followers()
		last := followers[0]
		for _, s := range c.Servers {
			if s != last {
				s.Crash()
			}
		}
		time.Sleep(time.Minute)
		file, begun := filepath.Join(w.TempDir(), "snap"), time.Now()
		require.Contains(w, last.refuses("snapshot", "save", file), "add -stale")
		require.Less(w, time.Since(begun), 10*time.Second)
		last.run("snapshot", "save", "-stale", file)
		require.Contains(w, last.run("operator", "top"), `"Initial Management Token"`)

		last.Crash()
		a.Crash()
		a.Start()
		out, code := a.CLI("doctor")
		require.Equal(w, 2, code)
		require.Regexp(w, `reaches no server .* cannot check the token`, out)
		require.NotContains(w, out, "Log in")
	})
}
