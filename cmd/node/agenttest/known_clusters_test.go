package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/known"
)

// The last old server is only stopped, and still has the data.
func TestReplacementsThatMeetNoOldAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		each(f.old, (*Agent).Crash)
		for _, lost := range f.old[1:] {
			f.replacement = append(f.replacement,
				w.NewAgent(lost.Name, retryJoin(fleetName), "server = true, bootstrap_expect = 2"))
		}
		f.publish(f.replacement...)
		each(f.replacement, func(a *Agent) { a.Start() })
		time.Sleep(3 * time.Minute)
		r := f.client.Do(time.Minute, "GET", "/v1/kv/env", "")
		known.Bug(w, "empty-namesakes", "actual : 404", func(t require.TestingT) {
			require.Equal(t, 500, r.Status, "the client agent must wait for its own cluster")
		})
	})
}

func TestRecoveredImageOfAReplacedServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 3})
		image := c.Servers[2]
		image.Crash()
		heir := c.NewServer().Start()
		c.Servers = []*Agent{c.Servers[0], c.Servers[1], heir}
		w.await("the failure of the old server", func() bool { return heir.alive(lanPool) == 3 })
		heir.run("force-leave", "-prune", image.Name)
		w.await("the replacement", func() bool {
			servers := heir.raftServers()
			return len(servers) == 3 && voters(servers)[heir.Process().ID()] != ""
		})
		for _, s := range c.Servers { // A server that still knows the old address takes the image for a copy.
			s.awaitLen(lanPool, 3)
			s.awaitLen(wanPool, 3)
		}

		image.Move(w.NewIP())
		recoverAlone(w, image)
		time.Sleep(time.Minute)
		known.Bug(w, "old-image-fences", "was recovered without it", func(t require.TestingT) {
			for _, s := range c.Servers {
				require.True(t, s.Running(), s.Log())
			}
		})
	})
}

func TestSecureRestoreOlderThanAnAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := closedServer(w)
		server.Put("/v1/kv/env", "old")
		snapshot := server.Get("/v1/snapshot")
		late := admit(server, "late")
		late.Restart()
		w.await("a read after a restart", readsEnv(late, "old"))

		server.Put("/v1/snapshot", snapshot)
		late.Restart()
		time.Sleep(2 * time.Minute)
		r := late.Do(time.Minute, "GET", "/v1/kv/env?raw", "")
		known.Bug(w, "secure-restore", "ACL not found", func(t require.TestingT) {
			require.Equal(t, "old", r.Body, late.Log())
		})
	})
}
