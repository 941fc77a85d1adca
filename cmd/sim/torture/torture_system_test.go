//go:build system && unix

package torture

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Clean()
	os.Exit(code)
}

func tortured(t *testing.T, path string, duration time.Duration) (code int, report string) {
	t.Helper()
	parent := t.TempDir()
	o := options{servers: 3, clients: 4, duration: duration, seed: 7, parent: parent,
		html: filepath.Join(t.TempDir(), "report.html")}
	n, err := onLoopback(o.servers)
	require.NoError(t, err)
	code, err = o.compare([]program{{Name: ours, Path: path}}, n)
	require.NoError(t, err)
	left, err := os.ReadDir(parent)
	require.NoError(t, err)
	require.Equal(t, code != exitOK, len(left) > 0, "data and logs are there after a failure only")
	text, err := os.ReadFile(o.html)
	require.NoError(t, err)
	return code, string(text)
}

func TestAShortRun(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}
	t.Parallel()
	code, report := tortured(t, testcluster.Program(t), 4*time.Second)
	require.Equal(t, exitOK, code)
	require.Contains(t, report, "leader in term")
}

// A server that ends by itself has crashed. Do not wait for it.
func TestACrash(t *testing.T) {
	t.Parallel()
	code, report := tortured(t, "/bin/false", time.Minute)
	require.Equal(t, exitCrash, code)
	require.Contains(t, report, "ended by itself")
}

// The nemesis pauses processes and ends them. Only one that ends by itself has crashed.
func TestProcesses(t *testing.T) {
	t.Parallel()
	n, err := onLoopback(1)
	require.NoError(t, err)
	w := newWatch()
	s, err := newServer(0, t.TempDir(), program{}, n, w, false)
	require.NoError(t, err)
	defer s.close()
	s.args = []string{"sleep", "1000"}
	for _, end := range []func(){s.kill, s.terminate} {
		require.NoError(t, s.start())
		pid := s.Cmd.Process.Pid
		group, err := syscall.Getpgid(pid)
		require.NoError(t, err)
		require.Equal(t, pid, group, "an interrupt at the terminal is for the torturer only")
		s.pause()
		stat := func() string {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			require.NoError(t, err)
			return strings.Fields(string(text))[2]
		}
		require.Eventually(t, func() bool { return stat() == "T" }, 10*time.Second, time.Millisecond)
		end()
		<-s.Exited
	}
	_, crashes, _ := w.result()
	require.Empty(t, crashes)
	s.args = []string{"true"}
	require.NoError(t, s.start())
	<-w.crash
}
