package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/serf"
	"concord/agent/serf/logs"
)

// gossipAgent runs a gossip-only agent and returns where it is.
func gossipAgent(t *testing.T, args ...string) (rpc, addr string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "rpc") // that of the test may be too long a name for a socket
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	cfg, _, err := serf.Load(append([]string{"-bind=127.0.0.1:0", "-profile=local", "-rpc-addr=unix://" + filepath.Join(dir, "s")}, args...))
	require.NoError(t, err)
	a, err := serf.Start(cfg, logs.New(t.Output(), cfg.NodeName+" ", logs.Info))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	return cfg.RPCAddr, a.Addr().String()
}

// gossip runs a verb and returns all that it prints.
func gossip(t *testing.T, rpc string, args ...string) (code int, out string) {
	t.Helper()
	ui := new(clitest.UI)
	c := Commands(ui)["gossip "+args[0]]
	if rpc != "" {
		args = append([]string{args[0], "-rpc-addr=" + rpc}, args[1:]...)
	}
	code = c.Run(args[1:])
	return code, ui.Stdout() + ui.Stderr()
}

// The result of a reachability test depends on the members that answer.
func TestReachability(t *testing.T) {
	t.Parallel()
	for acks, want := range map[string]string{
		"a b":   "Successfully contacted all live nodes",
		"a":     "Received less acks than live nodes! Missing acks from:\n\tb\n",
		"a b c": "Received more acks than live nodes! Acks from non-live nodes:\n\tc\n",
		"a a b": "some did twice",
	} {
		ui := new(clitest.UI)
		heard := map[string]int{}
		for _, name := range strings.Fields(acks) {
			heard[name]++
		}
		err := (&call{ui: ui}).judge(map[string]bool{"a": true, "b": true}, heard)
		require.Contains(t, ui.Stdout(), want, acks)
		require.Equal(t, acks == "a b", err == nil, fmt.Sprint(acks, err))
	}
}
