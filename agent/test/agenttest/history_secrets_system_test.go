//go:build system

package agenttest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// recordsValuesOf replaces a key, and tells whether the history has its old value.
func (a *Agent) recordsValuesOf(key string) bool {
	a.Put("/v1/kv/"+key, "old")
	a.Put("/v1/kv/"+key, "new")
	return strings.Contains(a.Get("/v1/history?name="+key), `"Old"`)
}

// runPrinted runs the commands that an output has on lines of their own, and counts them.
func (a *Agent) runPrinted(out string) int {
	commands := regexp.MustCompile(`(?m)^    \S+ (.*)$`).FindAllStringSubmatch(out, -1)
	for _, c := range commands {
		a.run(strings.Fields(c[1])...)
	}
	return len(commands)
}

func TestExclusionsOutlastARestore(t *testing.T) {
	busy.Excuse(t, "it needs a restore that revives no token")
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		a := c.Clients[0]
		a.Put("/v1/acl/policy", `{"Name":"backup","Rules":"acl = \"write\""}`)
		backup := "-token=" + a.create("/v1/acl/token", `{"Policies":[{"Name":"backup"}]}`).SecretID
		for i := range 8 { // so that the entry is neither on the first page of the state nor on the last
			a.Put("/v1/kv/large/"+strings.Repeat("k", i+1), strings.Repeat("v", 400<<10))
		}
		without, with := filepath.Join(w.TempDir(), "without"), filepath.Join(w.TempDir(), "with")
		a.run("snapshot", "save", without)
		a.writeEntry(`{"Kind":"history","MaxAge":"5h","ExcludePrefixes":["jobs/"]}`)
		a.run("snapshot", "save", with)
		for _, file := range []string{without, with} {
			a.writeEntry(`{"Kind":"history","ExcludePrefixes":["secrets/"]}`)
			require.Contains(w, a.run("snapshot", "restore", backup, file), `/": its keys stay out of the history`)
			require.False(w, a.recordsValuesOf("secrets/db"))
			require.Equal(w, file == without, a.recordsValuesOf("jobs/1"))
			require.Equal(w, file == with, a.recordsValuesOf("vault/core"))
		}
		require.NotContains(w, a.Get("/v1/config/history/global"), `"5h0m0s"`, "the cluster keeps its own settings")
		a.run("snapshot", "save", with)
		require.NotContains(w, a.run("snapshot", "restore", with), "history")
		require.Contains(w, a.run("config", "delete", "-kind=history", "-name=global"), `no longer excludes "secrets/"`)
	})
}

func TestThePrintedEntryKeepsExclusionsAfterTheHistoryHasEnded(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.writeEntry(`{"Kind":"history","ExcludePrefixes":["vault/","secrets/"]}`)
		ended := a.writeEntry(`{"Kind":"history","Enabled":false}`)
		printed := regexp.MustCompile(`'(.*)' \| \S+ config write -`).FindStringSubmatch(ended)
		require.NotNil(w, printed)
		a.writeEntry(printed[1])
		require.False(w, a.recordsValuesOf("secrets/db"))
		require.True(w, a.recordsValuesOf("shop/db"))
	})
}

func TestNearMissesOfPrefixesAreNamed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		const pattern = `{"Kind":"history","ExcludePrefixes":["vault/","app/secrets/*"]}`
		refused := a.Try("PUT", "/v1/config", pattern)
		require.Equal(w, 400, refused.Status)
		require.Contains(w, refused.Body, "no pattern")
		a.Put("/v1/kv/app/secrets/*/all", "a name may have a star")
		a.writeEntry(pattern)
		require.False(w, a.recordsValuesOf("app/secrets/*/db"))
		require.True(w, a.recordsValuesOf("app/secrets/db"))
		require.Contains(w, a.run("history", "purge", "app/secrets/*"), "pass -recurse")
		out, _ := a.CLI("doctor")
		require.Contains(w, out, "history-pattern")

		require.NotContains(w, a.writeEntry(`{"Kind":"history","ExcludePrefixes":["vault/","app/secrets/"]}`), "Warning")
		require.False(w, a.recordsValuesOf("app/secrets/db"), "neither the earlier value nor this one")
		out, _ = a.CLI("doctor")
		require.NotContains(w, out, "history-pattern")
		require.Contains(w, a.writeEntry(`{"Kind":"history","ExcludePrefixes":["vault/","App/Secrets/"]}`),
			`No key begins with "App/Secrets/", but some begin with "app/secrets/"`)
	})
}

func TestAPurgePrintsTheCommandsForOtherDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, ACL: true})
		a := c.Servers[0]
		require.Zero(w, a.runPrinted(a.run("history", "purge", "-kind=entry", "service-defaults/web")))
		far := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, Primary: c}).Servers[0]
		id := a.create("/v1/acl/policy", `{"Name":"-p"}`).ID
		for kind, tt := range map[string]struct {
			write, read, body string
			at                *Agent
			args              []string
		}{
			"entry": {"/v1/config", "/v1/config/service-defaults/web",
				`{"Kind":"service-defaults","Name":"web","Meta":{"a":"$"}}`,
				a, []string{"-recurse", "service-defaults/"}},
			"policy": {"/v1/acl/policy/" + id, "/v1/acl/policy/" + id, `{"Name":"-p","Description":"$"}`,
				far, []string{"--", "-p"}},
		} {
			for _, value := range []string{"leaked", "rotated"} {
				a.Put(tt.write, strings.Replace(tt.body, "$", value, 1))
				w.await("replication", func() bool { return strings.Contains(far.Try("GET", tt.read, "").Body, value) })
			}
			require.Contains(w, far.Get("/v1/history?kind="+kind), "leaked")
			out := tt.at.run(append([]string{"history", "purge", "-kind=" + kind}, tt.args...)...)
			require.Equal(w, 1, tt.at.runPrinted(out), out)
			require.NotContains(w, a.Get("/v1/history?kind="+kind)+far.Get("/v1/history?kind="+kind), "leaked")
		}
		require.Zero(w, a.runPrinted(a.run("history", "purge", "k")))
	})
}
