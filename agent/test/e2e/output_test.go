//go:build system && linux

package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// badOutputs are places that do not take an agent's output.
var badOutputs = map[string]func(*testing.T) *os.File{
	"nobody is there to read": func(t *testing.T) *os.File {
		r, w := newPipe(t)
		require.NoError(t, r.Close())
		return w
	},
	"nobody reads": func(t *testing.T) *os.File {
		_, w := newPipe(t)
		require.NoError(t, w.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
		_, err := w.Write(make([]byte, 1<<20))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the pipe must be full")
		return w
	},
	"the disk is full": func(t *testing.T) *os.File {
		f, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
		require.NoError(t, err)
		return f
	},
}

func newPipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

// An agent goes on, whatever happens to its output.
func TestOutputThatNobodyTakes(t *testing.T) {
	t.Parallel()
	for name, open := range badOutputs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1, "log_level": "trace"})
			p.Output = open(t)
			p.Start()
			p.WaitForLeader()
			require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
			p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "web"})
			p.WaitFor(t, "web", "/v1/catalog/service/web", 1)
			require.Zero(t, p.Stop(syscall.SIGTERM))
		})
		t.Run("gossip agent: "+name, func(t *testing.T) {
			t.Parallel()
			p := testcluster.NewGossipAgent(t, "solo", "127.0.0.1", testcluster.FreePorts(t), "-log-level=trace")
			p.Output = open(t)
			p.Start()
			p.AwaitGossip("solo  "+p.LANAddr()+"  alive\n", "members")
			require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
			require.Equal(t, "Successfully updated agent tags\n", p.Gossip("tags", "-set", "a=b"))
			require.Zero(t, p.Stop(syscall.SIGINT))
		})
	}
}

// A log in files goes on when the files are gone, and begins a new file as soon as it can.
func TestLogFile(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1, "enable_syslog": true})
	dir := filepath.Join(p.Dir, "logs")
	logged := func(text string) {
		testcluster.Eventually(t, "the log has "+text, func() string {
			names, err := filepath.Glob(dir + "/consul*.log")
			require.NoError(t, err)
			for _, name := range names {
				if got, err := os.ReadFile(name); err == nil && strings.Contains(string(got), text) {
					return ""
				}
			}
			return fmt.Sprint(names)
		})
	}
	require.NoError(t, os.Mkdir(dir, 0o700))
	p.Args = append(p.Args, "-log-file="+dir+"/")
	p.Start()
	p.WaitForLeader()
	logged("agent: Started DNS server")
	require.NoError(t, os.RemoveAll(dir))
	p.Must("PUT", "/v1/agent/reload", nil)
	p.Must("GET", "/v1/status/leader", nil)
	require.NoError(t, os.Mkdir(dir, 0o700))
	p.Must("PUT", "/v1/agent/reload", nil)
	logged("agent: Reloading configuration...")
}

// The agent tells systemd when it is ready, reloads and ends.
func TestSystemd(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]*testcluster.Agent{
		"agent":        testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1}),
		"gossip agent": testcluster.NewGossipAgent(t, "solo", "127.0.0.1", testcluster.FreePorts(t)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, err := os.MkdirTemp("", "notify") // the path of a socket must be short
			require.NoError(t, err)
			t.Cleanup(func() { os.RemoveAll(dir) })
			path := filepath.Join(dir, "s")
			socket, err := net.ListenPacket("unixgram", path)
			require.NoError(t, err)
			t.Cleanup(func() { socket.Close() })
			told := func(want string) {
				require.NoError(t, socket.SetReadDeadline(time.Now().Add(testcluster.Patience)))
				buf := make([]byte, 200)
				n, _, err := socket.ReadFrom(buf)
				require.NoError(t, err)
				state, _, _ := strings.Cut(string(buf[:n]), "\n")
				require.Equal(t, want, state)
			}
			p.Env = append(p.Env, "NOTIFY_SOCKET="+path)
			p.Start()
			told("READY=1")
			c, err := net.Dial("tcp", map[bool]string{true: p.RPCAddr(), false: fmt.Sprint("127.0.0.1:", p.HTTP)}[name == "gossip agent"])
			require.NoError(t, err, "it must be ready")
			c.Close()
			require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
			told("RELOADING=1")
			told("READY=1")
			require.NoError(t, p.Cmd.Process.Signal(syscall.SIGINT))
			told("STOPPING=1")
		})
	}
}
