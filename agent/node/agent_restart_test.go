package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/test/known"
)

// The catalog's indexes show that the node has failed since its check was written, but not that this was long ago.
func TestQuickRestartLongAfterAFailureLeavesNoGap(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	h := c.hosts[1]
	restartWith := func(initial string) (status string) {
		h.crash()
		h.restart()
		h.WithAgent(func(now time.Duration, a *local.State) {
			require.NoError(t, a.AddCheck(now,
				local.CheckDefinition{Name: "app", TCP: "localhost:80", Interval: time.Minute, Status: initial}))
		})
		h.Drain()
		c.pass(3 * time.Second)
		status = c.check(h.cfg.Name).Status
		h.WithAgent(func(now time.Duration, a *local.State) {
			require.NoError(t, a.UpdateCheck(now, "app", catalog.HealthPassing, ""))
		})
		h.Drain()
		c.pass(3 * time.Second)
		return status
	}
	restartWith("")
	require.Equal(t, catalog.HealthPassing, restartWith(""), "before any failure")

	h.paused = true
	c.until("it has failed", func() bool { return len(c.passing()) == 1 })
	h.resume()
	c.pass(time.Minute)
	require.Len(t, c.passing(), 2)
	require.Equal(t, catalog.HealthPassing, restartWith(catalog.HealthPassing), "with the remedy")
	status := restartWith("")
	known.Bug(t, "gap-after-old-failure", `actual : "critical"`, func(t require.TestingT) {
		require.Equal(t, catalog.HealthPassing, status)
	})
}
