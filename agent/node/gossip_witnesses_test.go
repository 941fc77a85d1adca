package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

// The time from a member's failure in gossip until its check is critical.
func TestDelayFromFailureToCatalog(t *testing.T) {
	t.Parallel()
	is := func(c *cluster, h *host, state swim.State) func() bool {
		return func() bool {
			m, _ := c.boss().Member(h.cfg.Name)
			return m.State == state
		}
	}
	for name, test := range map[string]struct {
		want    time.Duration
		prepare func(c *cluster, client *host) *host
	}{
		"a client agent": {0, func(_ *cluster, client *host) *host { return client }},
		"a server":       {time.Second, func(c *cluster, _ *host) *host { return c.follower() }},
		"a slow client agent": {time.Second, func(c *cluster, client *host) *host {
			client.paused = true
			c.until("it is suspected", is(c, client, swim.StateSuspect))
			client.resume()
			c.pass(time.Minute)
			return client
		}},
		"a client agent with a session": {returnTime, func(_ *cluster, client *host) *host {
			session := catalog.Session{ID: sessionID, Node: client.cfg.Name, Behavior: catalog.BehaviorRelease}
			require.True(t, client.command(&catalog.CreateSession{Session: session}).OK)
			return client
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := restingCluster(t, 3, 1)
			h := test.prepare(c, c.hosts[3])
			h.paused = true
			c.until("it has failed", is(c, h, swim.StateDead))
			m, _ := c.boss().Member(h.cfg.Name)
			c.until("it is critical", func() bool { return c.serfHealth()[h.cfg.Name] == catalog.HealthCritical })
			require.GreaterOrEqual(t, c.now-m.Since, test.want)
			require.Less(t, c.now-m.Since, test.want+300*time.Millisecond)
		})
	}
}
