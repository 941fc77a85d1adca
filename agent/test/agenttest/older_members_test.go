package agenttest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/internal/text/checksum"
	"concord/swim"
)

// ranBefore stops an agent, and makes its data directory that of concord.7, whose serf/member has no version.
func (a *Agent) ranBefore() {
	a.Stop()
	path := filepath.Join(a.DataDir, "serf", node.SavedMember)
	text, err := os.ReadFile(path)
	require.NoError(a.w, err)
	require.NoError(a.w, os.WriteFile(path, checksum.Append([]byte(swim.ParseFormer(string(text)).String())), 0o600))
	a.Release = ""
}

// contents returns the content of the data directory.
func (a *Agent) contents() map[string]string {
	all := map[string]string{}
	require.NoError(a.w, filepath.WalkDir(a.DataDir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var content []byte
			content, err = os.ReadFile(path)
			all[path] = string(content)
		}
		return err
	}))
	return all
}

func (c *Cluster) runs(release string) *Cluster {
	each(c.Agents(), func(a *Agent) { a.Release = release })
	return c
}

const bothRemedies = "upgrade that member and all other older agents to concord.7 first, or stop all agents and upgrade them together"

func TestAFirstStartBesideAnOlderMemberChangesNothing(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3, Clients: 2, Encrypt: true}).runs("concord.7")
		old := c.Clients[1]
		old.Release = "concord.6"
		c.Start()
		old.Put("/v1/agent/service/register", `{"Name": "db"}`)
		for _, a := range []*Agent{c.Servers[0], c.Clients[0]} {
			a.ranBefore()
			before := a.contents()
			for range 2 { // a supervisor starts it again
				err := a.TryStart()
				require.ErrorContains(w, err, `member "c2" at `+old.IP.String()+":8301 runs concord.6")
				require.ErrorContains(w, err, bothRemedies)
			}
			require.Equal(w, before, a.contents())
			a.Release = "concord.7"
			c.Start()
			require.Contains(w, a.Get("/v1/health/service/db?passing"), `"Node":"c2"`)
		}

		// The pool still lists the older agent as alive, but it has just been stopped for its own upgrade.
		old.ranBefore()
		c.Clients[0].ranBefore()
		c.Clients[0].Start()
		c.Start()
	})
}

// A client agent keeps its sessions only if it is back within three seconds.
func TestASilentHostDoesNotDelayAFirstStart(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3, Clients: 2}).runs("concord.7").Start()
		a := c.Clients[0]
		a.ranBefore()
		a.CutFrom(c.Followers()[0], c.Clients[1]) // one is in retry_join, and both are saved members
		begun := time.Now()
		a.Start()
		require.Less(w, time.Since(begun), 500*time.Millisecond, "of virtual time")
	})
}

func TestAFirstStartAsksRetryJoinIfItsMembersHaveMoved(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 1, Clients: 1}).runs("concord.6").Start()
		a, server := c.Clients[0], c.Servers[0]
		a.ranBefore()
		server.Stop()
		server.Move(w.NewIP())
		c.Servers[0].Start()
		a.Config[0] = "retry_join = " + addresses(c.Servers)
		require.ErrorContains(w, a.TryStart(), `member "s1" at `+server.IP.String())
	})
}

func TestAFirstStartSeesAnOlderDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one := w.NewCluster(Spec{Servers: 1}).runs("concord.6").Start()
		two := w.NewCluster(Spec{Datacenter: "dc2", Servers: 1, Primary: one}).runs("concord.7").Start()
		two.Servers[0].ranBefore()
		require.ErrorContains(w, two.Servers[0].TryStart(), `member "s1.dc1" at`)
	})
}

func TestAFirstStartSeesAnOlderDatacenterThatItIsAboutToJoin(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one := w.NewCluster(Spec{Servers: 1}).runs("concord.6").Start()
		a := w.NewCluster(Spec{Datacenter: "dc2", Prefix: "two-", Servers: 3}).runs("concord.7").Start().Servers[0]
		a.ranBefore()
		a.Config = append(a.Config, "retry_join_wan = "+addresses(one.Servers))
		require.ErrorContains(w, a.TryStart(), `member "s1.dc1" at`)
	})
}

func TestANewAgentStopsBeforeItJoinsAnOlderMember(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 1, Clients: 1}).runs("concord.7")
		c.Clients[0].Release = "concord.0.1"
		c.Start()
		for _, a := range []*Agent{c.NewClient(), c.NewServer()} {
			for range 2 {
				p := a.Start().Process()
				w.Within(time.Second, "its exit", func() bool { return !a.Running() })
				require.ErrorContains(w, p.Err(), `member "c1" at`)
				require.Equal(w, 1, p.ExitCode())
			}
			require.NotContains(w, c.Servers[0].Get("/v1/agent/members"), `"`+a.Name+`"`)
		}
	})
}

func TestARunningClusterRefusesAnOlderAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1})
		server, old := c.Servers[0], c.NewClient()
		old.Release = "concord.6"
		old.Start()
		server.awaitLog(`refused an older agent: member "c1" at ` + old.IP.String() + ":8301 runs concord.6")
		require.Contains(w, old.refuses("join", server.IP.String()), "Failed to join")
		require.NotContains(w, server.Get("/v1/agent/members"), `"c1"`)
	})
}

// An older agent has joined through a member of concord.7. It must not keep an upgraded agent from restarting.
func TestALaterStartGoesOn(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 1, Clients: 1})
		c.Servers[0].Release = "concord.7"
		upgraded := c.Start().Clients[0]
		old := c.NewClient()
		old.Release = "concord.6"
		old.Start().awaitLeader()
		upgraded.Restart()
		upgraded.awaitLog(`member "c2" at`)
		require.Equal(w, "true", upgraded.Put("/v1/kv/k", "v"))
		require.NotContains(w, upgraded.Get("/v1/agent/members"), `"c2"`)
	})
}
