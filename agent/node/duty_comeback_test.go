package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
	"concord/transport"
)

const unconfirmedLine = "server: a member is alive in gossip, but does not respond to the servers"

func isGossip(e transport.Envelope) bool {
	return e.Class == transport.Gossip || e.Class == transport.GossipStream
}

// closeToServers drops the pings that servers send to the named hosts, as a firewall there does.
func (c *cluster) closeToServers(names ...string) {
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if !from.cfg.Server || !slices.Contains(names, to.cfg.Name) || !isGossip(e) {
			return false
		}
		p, err := wire.DecodePacket(e.Payload)
		return err == nil && p.Message.Type == swim.MsgPing
	}
}

func (h *host) withLocal(f func(now time.Duration, a *local.State) error) {
	h.WithAgent(func(now time.Duration, a *local.State) { require.NoError(h.c.t, f(now, a)) })
	h.Drain()
}

func (h *host) offerWeb() {
	h.withLocal(func(now time.Duration, a *local.State) error {
		return a.AddService(now, local.ServiceDefinition{Name: "web", Port: 80, Tags: []string{"primary"},
			Checks: []local.CheckDefinition{{ID: "up", Name: "up", TTL: time.Hour, Status: catalog.HealthPassing}}})
	})
	h.c.until("it is served", h.c.servesWeb)
}

func (c *cluster) servesWeb() bool {
	a, _, err := c.boss().machine.Read(&catalog.HealthServiceQuery{Service: "web", PassingOnly: true})
	require.NoError(c.t, err)
	return slices.ContainsFunc(a.Value.([]*catalog.CheckServiceNode), func(i *catalog.CheckServiceNode) bool {
		return slices.Contains(i.Service.Tags, "primary")
	})
}

// nodeHealth is the status of a node's serfHealth, and is empty if it has none.
func (c *cluster) nodeHealth(name string) string {
	a, _, err := c.boss().machine.Read(&catalog.NodeChecksQuery{Node: name})
	require.NoError(c.t, err)
	for _, check := range a.Value.([]*catalog.HealthCheck) {
		if check.CheckID == catalog.SerfCheckID {
			return check.Status
		}
	}
	return ""
}

func (h *host) timesSaid(prefix string) (n int) {
	for _, line := range h.lines {
		if strings.HasPrefix(line, prefix) {
			n++
		}
	}
	return n
}

func TestUnconfirmedMemberIsNamedUntilItsPortIsOpen(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.closeToServers("n6")
	x := c.start(false, func(*Config) {})
	x.offerWeb()
	c.pass(8 * time.Second)
	require.Zero(t, c.boss().Unconfirmed().Count)
	c.pass(7 * time.Second)
	want := &wire.Unconfirmed{Count: 1, Members: []wire.UnconfirmedMember{{Node: "n6", Address: "10.1.0.7:8301"}}}
	told := func() *wire.Unconfirmed {
		return x.ask(&wire.Request{Procedure: &wire.RaftConfiguration{}}).Reply.Unconfirmed
	}
	require.Equal(t, want, told())
	require.Equal(t, 1, c.boss().timesSaid(unconfirmedLine))

	c.boss().crash()
	c.until("the next leader logs it", func() bool { return c.boss() != nil && c.boss().timesSaid(unconfirmedLine) > 0 })
	require.Equal(t, want, told())
	require.True(t, c.servesWeb())

	c.intercept = nil
	c.until("it is confirmed", func() bool { return c.boss().Unconfirmed().Count == 0 })
	require.Equal(t, catalog.HealthPassing, c.nodeHealth("n6"))
	require.Nil(t, told())
}

func TestManyUnconfirmedMembersAreCounted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 6)
	var names []string
	for i := range maxUnconfirmed + 2 {
		names = append(names, fmt.Sprint("n", 7+i))
	}
	c.closeToServers(names...)
	for range names {
		c.start(false, func(*Config) {})
	}
	c.pass(time.Minute)
	u := c.boss().Unconfirmed()
	require.EqualValues(t, len(names), u.Count)
	require.Len(t, u.Members, maxUnconfirmed)
	require.LessOrEqual(t, c.boss().timesSaid(unconfirmedLine), 3)
}

func TestMemberThatDiesUnconfirmedIsNotNamed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.closeToServers("n6")
	x := c.start(false, func(*Config) {})
	c.pass(time.Second)
	x.dark = true
	x.crash()
	c.pass(time.Minute)
	require.Zero(t, c.boss().timesSaid(unconfirmedLine))
}

func TestBootstrapNamesTheServerThatDoesNotCount(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	c.closeToServers("n2")
	closed := c.intercept
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return closed(from, to, e) || !isGossip(e) && to.cfg.Name == "n2"
	}
	for range 3 {
		c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	}
	c.until("it is named", func() bool { return strings.Contains(c.hosts[0].Blocker().String(), "n2 at 10.1.0.3:8301") })
	require.Equal(t, wire.UnconfirmedRemedy, c.hosts[0].Blocker().Remedy)
	c.intercept = nil
	c.until("there is a leader", func() bool { return c.boss() != nil })
}

func TestCrashDoesNotChangeTheHealthBehindAFirewall(t *testing.T) {
	t.Parallel()
	const health = catalog.HealthPassing
	for name, fromStart := range map[string]bool{"closed from the start": true, "closed later": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, 3)
			if fromStart {
				c.closeToServers("n6")
			}
			x := c.start(false, func(*Config) {})
			c.until("it is healthy", func() bool { return c.nodeHealth("n6") == health })
			c.closeToServers("n6")
			for range 2 {
				x.offerWeb()
				require.Equal(t, health, c.nodeHealth("n6"))
				x.crash()
				c.until("it has failed", func() bool { return c.nodeHealth("n6") == catalog.HealthCritical })
				x.restart()
				c.until("it is back", func() bool { return c.nodeHealth("n6") == health })
			}
			c.boss().crash()
			c.until("the next leader names it", func() bool { return c.boss() != nil && c.boss().Unconfirmed().Count == 1 })
			require.Equal(t, health, c.nodeHealth("n6"))
		})
	}
}

func TestHostBringsNoOldHealthBack(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(time.Duration, *local.State) error{
		"fails": func(now time.Duration, a *local.State) error {
			return a.UpdateCheck(now, "up", catalog.HealthCritical, "")
		},
		"is drained":      func(now time.Duration, a *local.State) error { return a.Maintenance(now, "", true, "", nil) },
		"is deregistered": func(now time.Duration, a *local.State) error { return a.RemoveService(now, "web") },
		"loses its tag": func(now time.Duration, a *local.State) error {
			return a.AddService(now, local.ServiceDefinition{Name: "web", Port: 80})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, 3)
			x := c.hosts[5]
			x.offerWeb()
			c.intercept = func(from, to *host, _ transport.Envelope) bool { return (from == x) != (to == x) }
			c.until("it has failed", func() bool { return !c.servesWeb() })
			x.withLocal(change)
			c.pass(40 * time.Second)
			c.intercept = nil
			c.until("it is healthy", func() bool {
				for c.event() {
					require.False(t, c.servesWeb())
				}
				return c.nodeHealth("n5") == catalog.HealthPassing
			})
			require.False(t, c.servesWeb())
		})
	}
}

func TestHealthyHostReturnsWithOrWithoutItsSync(t *testing.T) {
	t.Parallel()
	for syncs, within := range map[bool]time.Duration{true: time.Second, false: local.ComebackTime + time.Second} {
		c := newCluster(t, 3, 3)
		x := c.hosts[5]
		x.offerWeb()
		c.pass(10 * time.Second)
		x.paused = true
		c.until("it has failed", func() bool { return !c.servesWeb() })
		c.intercept = func(from, _ *host, e transport.Envelope) bool { return !syncs && from == x && !isGossip(e) }
		x.resume()
		c.until("it is alive", func() bool {
			m, _ := c.boss().Member("n5")
			return m.State.IsLive()
		})
		alive := c.now
		c.until("it is served", c.servesWeb)
		require.Less(t, c.now-alive, within, "it syncs: %v", syncs)
	}
}
