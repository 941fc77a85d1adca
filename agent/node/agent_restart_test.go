package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/catalog"
)

// The node has failed and recovered since its check was last written.
func TestQuickRestartLongAfterAFailureLeavesNoGap(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	h := c.hosts[1]
	restart := func() (status string) {
		h.crash()
		h.restart()
		h.WithAgent(func(now time.Duration, a *local.State) {
			require.NoError(t, a.AddCheck(now,
				local.CheckDefinition{Name: "app", TCP: "localhost:80", Interval: time.Minute}))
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
	restart()
	require.Equal(t, catalog.HealthPassing, restart(), "before any failure")

	h.paused = true
	c.until("it has failed", func() bool { return len(c.passing()) == 1 })
	h.resume()
	c.pass(time.Minute)
	require.Len(t, c.passing(), 2)
	require.Equal(t, catalog.HealthPassing, restart())
}
