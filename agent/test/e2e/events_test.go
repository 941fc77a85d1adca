//go:build system && linux

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/catalog/userevent"
)

// startThree starts a server and two client agents. The second one runs the commands of others.
func startThree(t *testing.T) (server, a, b *testcluster.Agent) {
	server = testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap_expect": 1})
	server.Start()
	join := []string{server.LANAddr()}
	a = testcluster.NewAgent(t, "client-a", map[string]any{"retry_join": join})
	b = testcluster.NewAgent(t, "client-b", map[string]any{"retry_join": join, "disable_remote_exec": false,
		"services": []map[string]any{{"name": "web", "tags": []string{"blue"}}}})
	for _, p := range []*testcluster.Agent{a, b} {
		p.Start()
	}
	for _, p := range []*testcluster.Agent{server, a, b} {
		p.WaitForLeader()
		p.WaitFor(t, "the members", "/v1/agent/members", 3)
	}
	return server, a, b
}

// An event reaches the agents that match its filters, once. Lists and watches show it. Commands run where that is
// allowed, and only there.
func TestEvents(t *testing.T) {
	t.Parallel()
	server, a, b := startThree(t)
	all := []*testcluster.Agent{server, a, b}
	names := func(p *testcluster.Agent) string {
		var names []string
		for _, e := range testcluster.Get[[]userevent.Event](p, "/v1/event/list") {
			names = append(names, e.Name+"="+string(e.Payload))
		}
		return strings.Join(names, " ")
	}
	watched := watchEvents(t, a)
	want := map[*testcluster.Agent][]string{}
	for _, e := range []struct {
		args, listed string
		at           []*testcluster.Agent
	}{
		{"-name=deploy v1", "deploy=v1", all},
		{"-name=web-only -service=^w -tag=^blue$", "web-only=", []*testcluster.Agent{b}},
		{"-name=a-only -node=-a$", "a-only=", []*testcluster.Agent{a}},
		{"-name=deploy v2", "deploy=v2", all},
	} {
		out, code := server.Run(strings.Fields("event " + e.args)...)
		require.Equal(t, 0, code, out)
		require.Regexp(t, "^Event ID: [0-9a-f-]{36}\n$", out)
		for _, p := range e.at { // gossip keeps no order, so the next event waits for this one
			want[p] = append(want[p], e.listed)
			testcluster.Eventually(t, "events at "+p.Name, func() string {
				if got := names(p); got != strings.Join(want[p], " ") {
					return fmt.Sprintf("%q", got)
				}
				return ""
			})
		}
	}
	testcluster.Eventually(t, "the watch", func() string {
		text, _ := os.ReadFile(watched)
		if strings.Count(string(text), `"Name":"deploy"`) == 2 && strings.Count(string(text), `"Name":"a-only"`) == 1 {
			return ""
		}
		return string(text)
	})
	out, code := a.Run("event", "-name=big", strings.Repeat("x", 600))
	require.Equal(t, 1, code)
	require.Contains(t, out, "user event exceeds configured limit of 512 bytes")
	require.Equal(t, 0, b.Stop(syscall.SIGINT))
	b.Start()
	b.WaitForLeader()
	b.WaitFor(t, "the members", "/v1/agent/members", 3)
	b.WaitFor(t, "web", "/v1/health/service/web", 1)
	require.Empty(t, names(b), "what was fired before it began is not for it")
	b.WaitFor(t, "b can have sessions", serfHealthOf(b), 1)
	server.WaitFor(t, "the server can have sessions", serfHealthOf(server), 1)
	remoteExec(t, all, server, b)
}

// serfHealthOf is the path of the check that a session needs. The leader registers it some time after an agent joins.
func serfHealthOf(p *testcluster.Agent) string {
	return "/v1/health/node/" + p.Name + "?filter=CheckID==serfHealth"
}

// watchEvents starts a process that appends each list of new events at an agent to a file.
func watchEvents(t *testing.T, p *testcluster.Agent) string {
	file := filepath.Join(t.TempDir(), "events")
	cmd := exec.Command(testcluster.Program(t), "watch", "-type=event", fmt.Sprintf("-http-addr=%s:%d", p.Host, p.HTTP), "cat >>"+file)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, cmd.Wait(), out.String())
	})
	awaitFile(t, file) // the first list
	return file
}

func awaitFile(t *testing.T, path string) {
	t.Helper()
	testcluster.Eventually(t, "a file", func() string {
		if _, err := os.Stat(path); err != nil {
			return err.Error()
		}
		return ""
	})
}

// runExec runs the command exec, which does not end before over is true of the job's keys.
func runExec(p *testcluster.Agent, over func(keys string) bool, args ...string) (string, int) {
	proxy := testcluster.ExecProxy(p.HTTPAddr(), over)
	defer proxy.Close()
	return p.Run(append([]string{"exec", "-wait=2s", "-http-addr=" + proxy.URL}, args...)...)
}

func remoteExec(t *testing.T, all []*testcluster.Agent, server, b *testcluster.Agent) {
	out, code := runExec(server, testcluster.HasExited, "echo hi; echo there >&2; exit 3")
	require.Equal(t, 2, code, out)
	require.Equal(t, "    client-b: hi\n    client-b: there\n    client-b: \n==> client-b: finished with exit code 3\n1 / 1 node(s) completed / acknowledged\n", out)
	out, code = runExec(b, testcluster.HasExited, "-service=web", "-shell=false", "printf", "a b")
	require.Equal(t, 0, code, out)
	require.Contains(t, out, "    client-b: a b\n")
	ignored := func(string) bool { return strings.Contains(server.Log(), "ignoring remote exec event, disabled.") }
	out, code = runExec(b, ignored, "-node=server", "true")
	require.Equal(t, 0, code, out)
	require.Contains(t, out, "0 / 0 node(s) completed / acknowledged")
	logs(t, server, "ignoring remote exec event, disabled.")
	for _, p := range all {
		status, _, _, err := p.Try("GET", "/v1/kv/_rexec?recurse", nil)
		require.NoError(t, err)
		require.Equal(t, 404, status, "nothing is left")
	}
}
