//go:build system

package command

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/test/testcluster"
	"concord/internal/test/freeport"
)

// server starts an agent for the command line, and returns the address of its API once sessions can be created: they
// need the check of the node.
func server(t *testing.T) string {
	t.Helper()
	args := []string{"-dev", "-node=n1", "-dns-port=-1", "-serf-wan-port=-1", "-hcl=disable_remote_exec = false"}
	for _, name := range []string{"http", "server", "serf-lan"} {
		port, err := freeport.Find()
		require.NoError(t, err)
		args = append(args, fmt.Sprintf("-%s-port=%d", name, port))
	}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	rt.Agent.Log = hclog.NewNullLogger()
	p, err := daemon.Start(rt.Agent)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	at := rt.Agent.HTTPAddrs[0]
	testcluster.Eventually(t, "the check of the node", func() string {
		resp, err := http.Get("http://" + at + "/v1/health/node/n1")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		checks, err := io.ReadAll(resp.Body)
		if err != nil || !strings.Contains(string(checks), "serfHealth") {
			return fmt.Sprintf("%s %v", checks, err)
		}
		return ""
	})
	return at
}

// Commands do to an agent what they say.
func TestWithAnAgent(t *testing.T) {
	t.Parallel()
	at, dir := server(t), t.TempDir()
	proxy := testcluster.ExecProxy(at, testcluster.HasExited)
	defer proxy.Close()
	for _, c := range []struct {
		args string // %s is a folder
		code int
		out  string // what the output has; the error output if it begins with a !
		file string // what the file "out" has then
	}{
		{"kv put a 1", 0, "Success! Data written to: a", ""},
		{"snapshot save %s/snap", 0, "Saved and verified snapshot to index", ""},
		{"snapshot inspect %s/snap", 0, "KVS", ""},
		{"snapshot inspect -kvdetails %s/snap", 0, "Key Name", ""},
		{"kv put a 2", 0, "Success!", ""},
		{"snapshot restore %s/snap", 0, "!snapshot undo", ""},
		{"kv get a", 0, "1\n", ""},
		{"snapshot restore %s/none", 1, "!Error opening snapshot file", ""},
		{"snapshot inspect %s", 1, "!", ""},
		{"maint -enable -reason upgrade", 0, "Node maintenance is now enabled", ""},
		{"maint", 0, "Reason: upgrade", ""},
		{"maint -disable", 0, "Node maintenance is now disabled", ""},
		{"lock job echo $CONSUL_LOCK_HELD >%s/out", 0, "", "true\n"},
		{"lock -shell=false job touch %s/touched", 0, "", ""},
		{"lock -verbose job true", 0, "Attempting lock acquisition\nStarting handler\n", ""},
		{"lock job exit 7", 7, "!Error running handler: exit status 7", ""},
		{"lock job kill -KILL $$", 137, "!Error running handler: signal: killed", ""},
		{"lock -shell=false job /no/such/program", 127, "!Error starting handler", ""},
		{"lock -child-exit-code=false job false", 0, "!Error running handler: exit status 1", ""},
		{"lock -child-exit-code job false", 2, "!Error running handler: exit status 1", ""},
		{"lock -verbose -n=2 jobs echo two >%s/out", 0, "Setting up semaphore (limit 2) at prefix: jobs\n", "two\n"},
		{"session create -name=other", 0, "", ""},
		{"lock -n=0 job true", 1, "!Lock holder limit must be positive", ""},
		{"lock -try=-1s job true", 1, "!Timeout must be positive", ""},
		{"lock -monitor-retry=-1 job true", 1, "!Number for 'monitor-retry' must be >= 0", ""},
		{"lock job", 1, "!Key prefix and child command must be specified", ""},
		{"operator raft list-peers", 0, "leader  true ", ""},
		{"operator autopilot get-config", 0, "CleanupDeadServers", ""},
		{"catalog services", 0, "consul", ""},
		{"catalog nodes -service=consul", 0, "n1", ""},
		{"kv get -recurse none", 0, "", ""},
		{"kv get none", 1, "!Error! No key exists at: none", ""},
		{"kv get -keys none/", 0, "", ""},
		{"kv delete", 1, "!Error! Missing KEY argument", ""},
		{"kv delete a b", 1, "!Too many arguments (expected 1, got 2)", ""},
		{"kv delete -cas a", 1, "!Provide a -modify-index greater than than 0.", ""},
		{"kv delete -cas -modify-index=1 -recurse a", 1, "!Cannot specify both -cas and -recurse!", ""},
		{"kv delete a", 0, "Success! Deleted key: a", ""},
		{"operator usage instances", 0, "Datacenter      Count\ndc1             1\n", ""},
		{"operator utilization", 1, "!This is a feature of Consul Enterprise.", ""},
		{"exec -wait=2s -verbose echo hi", 0, "    n1: hi\n", ""},
		{"exec -wait=2s exit 3", 2, "==> n1: finished with exit code 3\n1 / 1 node(s) completed / acknowledged\n", ""},
		{"event -name=deploy", 0, "Event ID: ", ""},
		{"reload", 1, "!this agent has no configuration to reload", ""},
		{"debug -duration=10s -interval=1s", 1, "!", ""},
	} {
		t.Run(c.args, func(t *testing.T) { // one after the other
			ui := new(clitest.UI)
			commands := Commands(ui)
			args := strings.Fields(strings.ReplaceAll(c.args, "%s", dir))
			words := min(3, len(args)) // of the verb
			for commands[strings.Join(args[:words], " ")] == nil {
				words--
			}
			command := commands[strings.Join(args[:words], " ")]
			more := args[words:]
			if args[0] == "exec" {
				more = append([]string{"-http-addr=" + proxy.URL}, more...)
			} else if args[words-1] != "inspect" {
				more = append([]string{"-http-addr=" + at}, more...)
			}
			code := command.Run(more)
			out, errs := ui.Stdout(), ui.Stderr()
			require.Equal(t, c.code, code, out+errs)
			if problem, ok := strings.CutPrefix(c.out, "!"); ok {
				require.Contains(t, errs, problem)
			} else {
				require.Contains(t, out, c.out)
				require.Empty(t, errs)
			}
			if c.file != "" {
				text, err := os.ReadFile(filepath.Join(dir, "out"))
				require.NoError(t, err)
				require.Equal(t, c.file, string(text))
			}
		})
	}
	require.FileExists(t, filepath.Join(dir, "touched"))
}
