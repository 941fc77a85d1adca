//go:build system

package subprocess_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/subprocess"
	"concord/internal/sys/subprocess/watchdog"
)

// roleVariable makes the test's program a process of a family: a guard starts a parent, and a parent starts a child.
const roleVariable = "SUBPROCESS_TEST_ROLE"

func TestMain(m *testing.M) {
	switch os.Getenv(roleVariable) {
	case "":
		os.Exit(m.Run())
	case "guard":
		release, err := guard(relative(context.Background(), "parent", os.Stdout)).Start()
		if err != nil {
			panic(err)
		}
		defer release()
	case "parent":
		if err := relative(context.Background(), "child", os.Stdout).Cmd.Start(); err != nil { // in the same group
			panic(err)
		}
	}
	fmt.Print(".")
	time.Sleep(2 * patience)
}

const patience = time.Minute

func relative(ctx context.Context, role string, out *os.File) *subprocess.Cmd {
	program, _ := os.Executable()
	cmd := subprocess.Command(ctx, time.Second, program)
	cmd.Env, cmd.Stdout = append(os.Environ(), roleVariable+"="+role), out
	return cmd
}

func guard(cmd *subprocess.Cmd) *watchdog.Cmd {
	return &watchdog.Cmd{Command: cmd, Patience: time.Second, Lease: func() time.Duration { return time.Hour },
		Unwatched: func(err error) { panic(err) }}
}

// starter starts a command, and returns what ends it.
type starter func(*subprocess.Cmd) (end func())

func start(t *testing.T, cmd *subprocess.Cmd) {
	release, err := cmd.Start()
	require.NoError(t, err)
	t.Cleanup(release)
}

// requireFamilyEnds waits for so many processes to run, ends them, and waits until none has their output open.
func requireFamilyEnds(ctx context.Context, t *testing.T, eldest string, size int, begin starter) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	cmd := relative(ctx, eldest, w)
	end := begin(cmd)
	require.NoError(t, w.Close())
	_, err = io.ReadFull(r, make([]byte, size))
	require.NoError(t, err)
	closed := make(chan struct{})
	go cmd.Wait()
	go func() { io.Copy(io.Discard, r); close(closed) }()
	end()
	select {
	case <-closed:
	case <-time.After(patience):
		t.Fatal("a process has survived")
	}
}

func TestTheContextKillsAllOfAGroup(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	requireFamilyEnds(ctx, t, "parent", 2, func(cmd *subprocess.Cmd) func() {
		start(t, cmd)
		return cancel
	})
}

// It is not parallel, because no other process may start at the same time.
func TestEndReachesAnOrphan(t *testing.T) {
	requireFamilyEnds(t.Context(), t, "parent", 2, func(cmd *subprocess.Cmd) func() {
		g := guard(cmd)
		release, err := g.Start()
		require.NoError(t, err)
		return func() {
			require.NoError(t, cmd.Process.Kill())
			g.End()
			require.False(t, release())
		}
	})
}

func TestAGuardedGroupEndsWithAKilledProgram(t *testing.T) {
	t.Parallel()
	requireFamilyEnds(t.Context(), t, "guard", 3, func(cmd *subprocess.Cmd) func() {
		start(t, cmd)
		return func() { require.NoError(t, cmd.Process.Kill()) }
	})
}

func TestTheShellGetsItsLineUnchanged(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cmd := subprocess.Command(t.Context(), patience, subprocess.SystemShell(`echo "a  &b"&& exit 3`)...)
	cmd.Stdout = &out
	require.EqualError(t, cmd.Run(), "exit status 3")
	require.Equal(t, "a  &b", strings.Trim(out.String(), "\"\r\n"), "cmd.exe echoes the quotes too")
}
