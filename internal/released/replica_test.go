//go:build system

package released

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/freeport"
	"concord/internal/need"
)

// TestReplicaUpgradesAndRollsBack restarts the servers of a program one by one, under load. The receipts of long
// results expire within seconds, which must not change which commands a replay applies.
func TestReplicaUpgradesAndRollsBack(t *testing.T) {
	t.Parallel()
	const concord4 = "bcd704fe" // the last release whose leaders do not decide which batches are applied
	for _, release := range []string{concord4, lastRelease(t)} {
		t.Run(release, func(t *testing.T) { upgradeAndRollBack(t, checkOut(t, release)) })
	}
}

func upgradeAndRollBack(t *testing.T, tr trees) {
	const short, long = 8, 4000
	old, today := buildReplica(t, tr.release), buildReplica(t, tr.today)
	c := &replicas{t: t, dir: t.TempDir()}
	for i := range c.addresses {
		port, err := freeport.Find()
		require.NoError(t, err)
		c.addresses[i] = fmt.Sprint("127.0.0.1:", port)
	}
	for i := range c.servers {
		c.start(i, old, short)
	}
	c.apply(0, 100)()

	c.roll(today, short)
	c.restart(2, today, short, 8000)
	c.roll(today, long)
	c.roll(today, short)
	c.roll(old, short)
	c.roll(today, short)
}

// buildReplica builds today's testdata/replica with the library of a tree.
func buildReplica(t *testing.T, tree string) string {
	source, program := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "replica")
	require.NoError(t, os.WriteFile(source, []byte(read(t, "testdata/replica/main.go")), 0o600))
	output(t, tree, need.Go(t), "build", "-trimpath", "-buildvcs=false", "-o", program, source)
	return program
}

// replicas are three processes of testdata/replica.
type replicas struct {
	t         *testing.T
	dir       string
	addresses [3]string
	servers   [3]replicaProcess
	commands  int
}

type replicaProcess struct {
	orders    io.Writer
	responses *bufio.Reader
	kill      func()
}

func (c *replicas) start(i int, program string, resultBytes int) {
	args := []string{filepath.Join(c.dir, fmt.Sprint(i)), fmt.Sprint(resultBytes), c.addresses[i]}
	cmd := exec.Command(program, append(args, c.addresses[:]...)...)
	cmd.Stderr = c.t.Output()
	orders, err := cmd.StdinPipe()
	require.NoError(c.t, err)
	responses, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	c.servers[i] = replicaProcess{orders, bufio.NewReader(responses), func() { _, _ = cmd.Process.Kill(), cmd.Wait() }}
	c.t.Cleanup(c.servers[i].kill)
}

// apply begins some commands at a server, or a read with 0, and returns a function that waits for the response.
func (c *replicas) apply(i, commands int) func() string {
	c.commands += commands
	_, err := fmt.Fprintln(c.servers[i].orders, commands)
	require.NoError(c.t, err)
	return func() string {
		line, err := c.servers[i].responses.ReadString('\n')
		require.NoError(c.t, err, "server %d has stopped", i)
		return line
	}
}

func (c *replicas) roll(program string, resultBytes int) {
	for i := range c.servers {
		c.restart(i, program, resultBytes, 200)
	}
}

// restart kills a server under load, and lets it miss some commands. Its own clients return before it has caught up.
func (c *replicas) restart(i int, program string, resultBytes, missed int) {
	c.t.Logf("server %d restarts as %s, with results of %d bytes", i, program, resultBytes)
	other := (i + 1) % len(c.servers)
	await := c.apply(other, missed)
	c.servers[i].kill()
	await()
	await = c.apply(other, 200)
	c.start(i, program, resultBytes)
	c.apply(i, 100)()
	await()
	state := c.apply(0, 0)()
	require.Equal(c.t, fmt.Sprint(c.commands), strings.Fields(state)[0], "each acknowledged command is applied once")
	for i := range c.servers {
		require.Equal(c.t, state, c.apply(i, 0)(), "server %d has another state", i)
	}
}
