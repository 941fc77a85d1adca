package daemon

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/runner"
)

func TestAdviceAboutAddresses(t *testing.T) {
	t.Parallel()
	const taken = "choose another port"
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	_, err = net.Listen("tcp", l.Addr().String())
	require.Equal(t, taken, listenAdvice(err, taken))
	_, err = net.Listen("tcp", "198.51.100.1:0")
	require.Contains(t, listenAdvice(err, taken), "this host does not have the address")
}

// A damaged file of what the others know does not keep an agent from starting.
func TestDamagedMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files, err := runner.OpenFiles(dir)
	require.NoError(t, err)
	names := []string{node.SavedIncarnation, node.SavedEventClock, node.SavedMember}
	for _, name := range names {
		require.NoError(t, files.Write(name, []byte("127.0.0.1:8301 n1")))
		path := filepath.Join(dir, name)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		text[0] ^= 1
		require.NoError(t, os.WriteFile(path, text, 0o600))
	}
	var log bytes.Buffer
	a := &Agent{files: files, log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	require.NoError(t, a.gossipIdentity(new(node.Config)))
	for _, name := range names {
		require.Contains(t, log.String(), filepath.Join(dir, name)+": damaged")
	}
}
