package deploytest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
)

// underSystemd adds three servers with the settings of a unit, and a client agent. TestUnitAwaitsTheVote in
// agent/test/e2e runs the unit's own commands.
func underSystemd(w *agenttest.World, unit string) *agenttest.Cluster {
	text := shipped(w, "deploy/systemd/"+unit+".service")
	settings := regexp.MustCompile(`(?m)^ExecStartPre=.*echo "(.*)"`).FindSubmatch(text)
	require.NotNil(w, settings)
	require.Contains(w, string(text), "\nEnvironment=CONCORD_AWAIT_VOTE=1\n")
	return w.NewCluster(agenttest.Spec{Servers: 3, Clients: 1, ACL: true, Config: string(settings[1])})
}

// systemctlStart returns when the unit is up, and tells whether the server votes then.
func systemctlStart(s *agenttest.Agent) bool { return s.Start().Process().AwaitVote() }

func TestRollingRestartUnderSystemd(t *testing.T) {
	t.Parallel()
	for _, minQuorum := range []string{"3", "1"} {
		t.Run("min_quorum "+minQuorum, func(t *testing.T) {
			t.Parallel()
			eachDowntime(t, []int{25}, func(w *agenttest.World, downtime time.Duration) {
				c := underSystemd(w, "concord-server").Start()
				require.Contains(w, run(w, c.Clients[0], "operator", "autopilot", "get-config"), "MinQuorum = 3\n")
				run(w, c.Clients[0], "operator", "autopilot", "set-config", "-min-quorum="+minQuorum)
				underLoad(w, c.Clients[0], func() {
					for _, s := range c.Servers {
						s.Stop()
						time.Sleep(downtime)
						require.True(w, systemctlStart(s))
						requireVoters(w, c.Clients[0], 3)
					}
				})
			})
		})
	}
}

// A script that starts one server after the other must not wait for a leader that needs the next one.
func TestServersStartInTurnUnderSystemd(t *testing.T) {
	t.Parallel()
	agenttest.Run(t, func(w *agenttest.World) {
		c := underSystemd(w, "concord@")
		startsAlone := func(s *agenttest.Agent) {
			begun := time.Now()
			require.False(w, systemctlStart(s))
			require.Less(w, time.Since(begun), 16*time.Second)
		}
		startsAlone(c.Servers[0])
		startsAlone(c.Servers[1])
		require.True(w, systemctlStart(c.Servers[2]))
		c.Start()

		for _, s := range c.Servers {
			s.Stop()
		}
		startsAlone(c.Servers[0])
		require.True(w, systemctlStart(c.Servers[1]))
		require.True(w, systemctlStart(c.Servers[2]))

		require.True(w, systemctlStart(c.NewServer()), "an empty server waits until it is promoted")
		requireVoters(w, c.Clients[0], 4)
	})
}

func TestUnitsWaitForTheirVolume(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"concord-server", "concord-client", "concord@"} {
		head, service, _ := strings.Cut(string(shipped(t, "deploy/systemd/"+unit+".service")), "[Service]")
		state := regexp.MustCompile(`(?m)^StateDirectory=(.*)`).FindStringSubmatch(service)
		require.Contains(t, head, "\nRequiresMountsFor=/var/lib/"+state[1]+"\n", unit)
	}
}

// deploy/trial shows what these settings do, but it needs root, and has neither Node.js nor a memory limit.
func TestUnitsLetScriptsRunAndBootsEnd(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"concord-server", "concord-client", "concord@"} {
		lines := strings.Split(string(shipped(t, "deploy/systemd/"+unit+".service")), "\n")
		require.Subset(t, lines, []string{"TimeoutStartSec=infinity", "Environment=CONCORD_ADMISSION_TIMEOUT=90s",
			"KillMode=mixed", "OOMPolicy=continue", "RuntimeDirectory=%N"}, unit)
		require.NotContains(t, lines, "MemoryDenyWriteExecute=yes", unit)
	}
}
