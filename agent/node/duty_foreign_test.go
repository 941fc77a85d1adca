package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

func foreignAgents(n int, state swim.State) (all []swim.Member) {
	for i := range n {
		all = append(all, swim.Member{Update: swim.Update{State: state, Name: fmt.Sprint("c", i),
			ID:   fmt.Sprintf("%08d-0000-4000-8000-00000000000c", i),
			Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 2, 0, byte(i + 1)}), 8301)}})
	}
	return all
}

// hear tells all servers the same.
func (c *cluster) hear(members ...swim.Member) {
	for _, h := range c.hosts {
		if h.server != nil && !h.down {
			h.HearForeign(members)
			h.Drain()
		}
	}
}

// finds lets the witnesses say the same of each agent.
func (c *cluster) finds(t Testimony, found Finding) {
	c.testify = func(asked []swim.Member) *Testimony {
		t.Findings = map[string]Finding{}
		for _, m := range asked {
			t.Findings[m.Name] = found
		}
		return new(t)
	}
}

func (c *cluster) check(name string) *catalog.HealthCheck {
	a, _, err := c.boss().machine.Read(&catalog.NodeChecksQuery{Node: name})
	require.NoError(c.t, err)
	return append(a.Value.([]*catalog.HealthCheck), nil)[0]
}

func withForeign(t *testing.T, servers, clients, foreign int) *cluster {
	c := newClusterOf(t, servers, clients, func(cfg *Config) { cfg.LAN.Swim.Coordinates = false })
	c.hear(foreignAgents(foreign, swim.StateAlive)...)
	c.until("all are there", func() bool { return len(c.passing()) == servers+clients+foreign })
	return c
}

// A single server has no witness. If it hears none of its agents, they fail late, and not all at once.
func TestUnheardAgentsFailSlowly(t *testing.T) {
	t.Parallel()
	const lastResort, slowPace = 5 * time.Minute, time.Minute
	c := withForeign(t, 1, 0, 20)
	c.finds(Testimony{}, Silent)
	c.boss().LoseForeign()
	c.pass(10 * time.Minute)
	require.Len(t, c.passing(), 21, "without the pool")
	c.hear()
	c.pass(lastResort - time.Second)
	require.Len(t, c.passing(), 21)
	c.pass(slowPace)
	require.Len(t, c.passing(), 19)
	c.pass(20 * slowPace)
	require.Len(t, c.passing(), 1)
	require.True(t, c.check("c0").MarksForeign())
}

func TestLifeOfAForeignAgent(t *testing.T) {
	t.Parallel()
	c := withForeign(t, 1, 0, 1)
	c.finds(Testimony{Agent: true}, Silent)
	m, boss := foreignAgents(1, swim.StateAlive)[0], c.boss()
	boss.ask(&wire.Request{Command: wire.AppendCommand(nil, &catalog.Register{ID: m.ID, Node: m.Name, Address: "10.9.9.9",
		NodeMeta: map[string]string{"rack": "a"}})})
	node := func() any {
		a, _, err := boss.machine.Read(&catalog.NodeServicesQuery{Node: m.Name})
		require.NoError(t, err)
		return a.Value
	}
	before := node()
	becomes := func(state swim.State, after time.Duration) *catalog.HealthCheck {
		m.State = state
		c.hear(m)
		c.pass(after)
		return c.check(m.Name)
	}
	require.Equal(t, catalog.HealthCritical, becomes(swim.StateDead, time.Second).Status)
	require.Equal(t, catalog.HealthPassing, becomes(swim.StateAlive, local.ComebackTime+time.Second).Status)
	require.Equal(t, before, node(), "the node is its agent's to write")

	m.ID = foreignAgents(2, 0)[1].ID // it has lost its data
	require.Equal(t, catalog.HealthPassing, becomes(swim.StateAlive, local.ComebackTime+time.Second).Status)
	require.Equal(t, m.ID, c.idOf(m.Name))

	require.NotNil(t, becomes(swim.StateLeft, 4*time.Second))
	require.Nil(t, becomes(swim.StateLeft, 3*time.Second))

	becomes(swim.StateAlive, time.Second)
	becomes(swim.StateDead, time.Second)
	c.hear()
	c.pass(time.Second)
	require.Nil(t, c.check(m.Name), "the pool has reaped it")
}

// What the other pool says of a host's former agent changes nothing.
func TestHostChangesItsAgent(t *testing.T) {
	t.Parallel()
	for _, gone := range []swim.State{swim.StateDead, swim.StateLeft} {
		c := withForeign(t, 1, 1, 0)
		c.finds(Testimony{Agent: true}, Ended)
		h := c.hosts[1]
		m := swim.Member{Update: swim.Update{Name: h.cfg.Name, ID: h.cfg.ID, Addr: h.cfg.LAN.Swim.Addr}}
		stays := func(d time.Duration) {
			for end := c.now + d; c.now < end; c.step() {
				require.Len(t, c.passing(), 2, "after it was %v", gone)
			}
		}
		if gone == swim.StateLeft {
			h.leaves()
		}
		h.crash()
		stays(2 * time.Second)
		m.State = swim.StateAlive
		c.hear(m)
		stays(70 * time.Second)
		require.True(t, c.check(m.Name).MarksForeign())

		if gone == swim.StateLeft {
			m.State = gone
			c.hear(m)
		}
		stays(3 * time.Second)
		h.restart()
		stays(time.Second)
		m.State = gone
		c.hear(m)
		stays(30 * time.Second)
		require.False(t, c.check(m.Name).MarksForeign())
	}
}

func TestSwitchTime(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.SwitchTime = time.Minute })
	c.finds(Testimony{Agent: true}, Ended)
	c.hear(foreignAgents(1, swim.StateAlive)...)
	c.until("it is there", func() bool { return len(c.passing()) == 2 })
	c.hear(foreignAgents(1, swim.StateLeft)...)
	c.pass(55 * time.Second)
	require.Len(t, c.passing(), 2)
	c.pass(10 * time.Second)
	require.Nil(t, c.check("c0"))
}
