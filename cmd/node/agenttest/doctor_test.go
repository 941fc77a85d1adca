package agenttest

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// awaitFinding runs the doctor until it finds something. Its exit code must say so.
func (a *Agent) awaitFinding(name string, args ...string) {
	type finding struct{ Name, Severity, What, Remedy string }
	w := a.w
	w.Helper()
	w.await("the finding "+name, func() bool {
		time.Sleep(2 * time.Second) // each run costs much more than a request
		out, code := a.CLI(append([]string{"doctor", "-json"}, args...)...)
		var found []finding
		require.NoError(w, json.Unmarshal([]byte(out), &found), out)
		wrong := slices.ContainsFunc(found, func(f finding) bool { return f.Severity != "note" })
		require.Equal(w, wrong, code == 2, "exit code %d: %s", code, out)
		return slices.ContainsFunc(found, func(f finding) bool { return f.Name == name && f.What != "" && f.Remedy != "" })
	})
}

// The servers of a cluster fail one after another, and the doctor says what is wrong.
func TestDoctor(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, Config: `client_addr = "0.0.0.0"`})
		var all []string
		for _, a := range c.Agents() {
			all = append(all, a.IP.String()+":8500")
		}
		out, _ := c.Clients[0].CLI(append([]string{"doctor"}, all...)...)
		for _, name := range []string{"agent-silent", "leader", "quorum", "server-", "views-differ", "voter", "versions",
			"clock", "token-weak"} {
			require.NotContains(w, out, name)
		}
		last := c.Followers()[0]
		rest := slices.DeleteFunc(slices.Clone(c.Servers), func(a *Agent) bool { return a == last })
		rest[0].Stop()
		last.awaitFinding("agent-silent", all...)
		last.awaitFinding("even-voters") // when autopilot has removed the server
		rest[1].Stop()
		last.awaitFinding("quorum-lost")
		c.Clients[0].awaitFinding("server-failed")
		last.awaitFinding("agent-runs", "-data-dir="+last.DataDir)
		last.awaitFinding("even-voters", "-data-dir="+rest[1].DataDir)
		last.awaitFinding("no-server-data", "-data-dir="+w.TempDir())
	})
}
