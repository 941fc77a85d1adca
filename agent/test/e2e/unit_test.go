//go:build system && linux

package e2e

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// underUnit gives an agent the environment of the servers' unit, and the file that its ExecStartPre writes. It returns
// a function that waits for the agent's next message to systemd.
func underUnit(t *testing.T, p *testcluster.Agent) (told func() string) {
	dir, err := os.MkdirTemp("", "unit") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	text, err := os.ReadFile("../../../deploy/systemd/concord-server.service")
	require.NoError(t, err)
	unit := strings.NewReplacer("%t", dir, "%N", "concord-server").Replace(string(text))
	setting := func(pattern string) string {
		found := regexp.MustCompile("(?m)^" + pattern + "$").FindStringSubmatch(unit)
		require.NotNil(t, found, pattern)
		return found[1]
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, setting("RuntimeDirectory=(.*)")), 0o700))
	command(t, "sh", "-c", setting("ExecStartPre=(.*)"))
	first := setting(`ExecStart=\S+ agent -server -config-file (\S+) -config-dir \S+`)
	p.Args = append([]string{p.Args[0], "-config-file", first}, p.Args[1:]...)
	socket, err := net.ListenPacket("unixgram", filepath.Join(dir, "s"))
	require.NoError(t, err)
	t.Cleanup(func() { socket.Close() })
	p.Env = append(p.Env, "NOTIFY_SOCKET="+filepath.Join(dir, "s"), setting("Environment=(.*)"))
	return func() string {
		require.NoError(t, socket.SetReadDeadline(time.Now().Add(testcluster.Patience)))
		buf := make([]byte, 200)
		n, _, err := socket.ReadFrom(buf)
		require.NoError(t, err)
		return string(buf[:n])
	}
}

// A nonvoter is not up, even after a reload. The configuration adds to the unit's settings.
func TestUnitAwaitsTheVote(t *testing.T) {
	t.Parallel()
	first := testcluster.NewAgent(t, "first", object{"server": true, "bootstrap_expect": 1,
		"autopilot": object{"server_stabilization_time": "1h"}})
	second := testcluster.NewAgent(t, "second", object{"server": true, "retry_join": []string{first.LANAddr()}})
	firstTold, secondTold := underUnit(t, first), underUnit(t, second)
	first.Start()
	require.Contains(t, firstTold(), "STATUS=Waiting")
	require.Equal(t, "READY=1\nSTATUS=", firstTold())

	second.Start()
	require.Contains(t, secondTold(), "STATUS=Waiting")
	second.WaitForLeader()
	require.NoError(t, second.Cmd.Process.Signal(syscall.SIGHUP))
	logs(t, second, "hangup")
	out, code := first.Run("operator", "autopilot", "set-config", "-server-stabilization-time=1ms")
	require.Zero(t, code, out)
	require.Equal(t, "READY=1\nSTATUS=", secondTold())
	second.Must("GET", "/v1/health/node/none?consistent&voter", nil)
	out, _ = first.Run("operator", "autopilot", "get-config")
	require.Contains(t, out, "MinQuorum = 3\n")
}

// An agent that nobody admits says what it waits for, and fails without having been ready.
func TestUnitLimitsTheWaitForAdmission(t *testing.T) {
	t.Parallel()
	const secret = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	p := testcluster.NewAgent(t, "late", object{})
	told := underUnit(t, p)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	agent := exec.CommandContext(ctx, testcluster.Program(t), "agent", "-secure", "-join-secret="+secret, "-bind=127.0.0.1",
		"-data-dir="+t.TempDir())
	agent.Env = append(p.Env, "CONCORD_ADMISSION_TIMEOUT=100ms")
	out, err := agent.CombinedOutput()
	require.EqualError(t, err, "exit status 1")
	require.Contains(t, string(out), "not admitted to the cluster in time")
	const awaited = ": a server in retry_join must accept the join secret"
	require.Equal(t, "STATUS=Waiting to be admitted to the cluster"+awaited, told())
	require.Equal(t, "STATUS=Not admitted to the cluster in time"+awaited, told())
}
