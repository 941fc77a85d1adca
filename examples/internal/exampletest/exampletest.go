// Package exampletest has what the tests of the examples share.
package exampletest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
	"concord/sim/lab"
)

// FindsTheBug turns a bug on, and demands that both seeds and the explorer find it.
func FindsTheBug(t *testing.T, bug *bool, system *lab.System, bounds lab.Bounds) {
	was := *bug
	*bug = true
	defer func() { *bug = was }()
	SeedsFindTheBug(t, system)
	found, err := system.Explore(t.Context(), bounds)
	require.NoError(t, err)
	t.Logf("among %d states:\n%s", found.States, found.Trace)
	require.ErrorContains(t, found.Violation, "linearizability")
}

// SeedsFindTheBug demands that one of the first seeds is not linearizable, and is shrunk.
func SeedsFindTheBug(t *testing.T, system *lab.System) {
	for seed := uint64(1); ; seed++ {
		require.LessOrEqual(t, seed, uint64(100), "no seed finds the bug")
		run, err := system.Run(seed)
		require.NoError(t, err)
		if run.Violation != nil {
			small := run.Shrink()
			t.Logf("seed %d: %v\n%v", seed, small.Violation, small)
			require.Equal(t, "linearizability", small.Violation.Property)
			require.LessOrEqual(t, small.Stats.Done+small.Stats.Failed+small.Stats.Unknown, 12, "it is not shrunk")
			break
		}
	}
}

const beMain = "CONCORD_EXAMPLE"

// Main is a TestMain. It makes the test's program the example, if Command has started it.
func Main(m *testing.M, main func()) {
	if os.Getenv(beMain) != "" {
		main()
		os.Exit(0) // the tests must not run here: each would start this program again, without end
	}
	os.Exit(m.Run())
}

// Command returns the command that runs the example.
func Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Env = append(os.Environ(), beMain+"=1")
	return cmd
}

// Address returns a free one on loopback.
func Address(t *testing.T) string {
	port, err := freeport.Find()
	require.NoError(t, err)
	return fmt.Sprint("127.0.0.1:", port)
}

// Console is a process of an example that uses package console.
type Console struct {
	t        *testing.T
	args     []string
	cmd      *exec.Cmd
	requests io.Writer
	lines    *bufio.Scanner
}

// Consoles starts three processes, in the order of their addresses.
func Consoles(t *testing.T) (all []*Console) {
	peers := []string{Address(t), Address(t), Address(t)}
	slices.Sort(peers)
	for _, self := range peers {
		c := &Console{t: t, args: append([]string{"-timeout", "20s", "-dir", t.TempDir(), "-listen", self}, peers...)}
		c.Start()
		t.Cleanup(c.Kill)
		all = append(all, c)
	}
	return all
}

// Start starts the process again.
func (c *Console) Start() {
	c.cmd = Command(context.Background(), c.args...)
	c.cmd.Stderr = c.t.Output()
	out, err := c.cmd.StdoutPipe()
	require.NoError(c.t, err)
	c.requests, err = c.cmd.StdinPipe()
	require.NoError(c.t, err)
	c.lines = bufio.NewScanner(out)
	require.NoError(c.t, c.cmd.Start())
}

// Kill ends the process, if it runs.
func (c *Console) Kill() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait()
}

// Ask returns the response to a request.
func (c *Console) Ask(request string) string {
	_, err := fmt.Fprintln(c.requests, request)
	require.NoError(c.t, err)
	require.True(c.t, c.lines.Scan(), "the process has ended")
	return c.lines.Text()
}
