package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/gossip"
	"concord/internal/prng"
	"concord/swim"
	"concord/transport"
)

// coldStart describes a cluster whose servers all start again.
type coldStart struct {
	servers, clients int
	configure        func(*Config)
	wiped            bool // the servers have lost their saved members
}

func ownPorts(cfg *Config) {
	ip := cfg.LAN.Swim.Addr.Addr()
	cfg.LAN.Swim.Addr = netip.AddrPortFrom(ip, 9000+uint16(ip.As4()[3]))
}

func commonPort(cfg *Config) { cfg.LAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 9301) }

func closedAndEncrypted(cfg *Config) {
	ring, err := gossip.NewKeyring("AAAAAAAAAAAAAAAAAAAAAA==")
	if err != nil {
		panic(err)
	}
	cfg.Closed, cfg.LAN.Keyring, cfg.LAN.Random = true, ring, prng.New(1).Fork(cfg.Name)
}

func (s coldStart) cluster(t *testing.T) (c *cluster, clients []*host) {
	c = newClusterOf(t, s.servers, s.clients, func(cfg *Config) {
		cfg.Meta = map[string]string{"consul-version": "1.0.0"}
		if cfg.LAN.Swim.Coordinates = false; s.configure != nil {
			s.configure(cfg)
		}
	})
	c.pass(2 * time.Second)
	return c, c.hosts[s.servers:]
}

// restartServers keeps them away until running agents have given them up, and returns once one of them leads.
func (s coldStart) restartServers(c *cluster) {
	servers, running := c.hosts[:s.servers], false
	for _, h := range c.hosts {
		h.down = h.down || h.cfg.Server
		running = running || !h.down
	}
	for c.event() {
	}
	if running {
		c.pass(45 * time.Second)
	}
	for _, h := range servers {
		c.now += 20 * time.Millisecond // or their election timeouts would be equal
		if s.wiped {
			delete(h.files, SavedPeers)
		}
		h.rejoins()
		h.Join([]netip.AddrPort{servers[0].cfg.LAN.Swim.Addr}, func(swim.JoinResult) {})
		h.Drain()
	}
	c.until("one leads", func() bool { return c.boss() != nil })
}

func (c *cluster) mustApply(cmd catalog.Command) {
	require.Empty(c.t, c.boss().ask(&wire.Request{Command: wire.AppendCommand(nil, cmd)}).Result.Err)
}

func (h *host) holdsASession() {
	h.c.mustApply(&catalog.CreateSession{Session: catalog.Session{ID: h.cfg.ID, Node: h.cfg.Name,
		Behavior: "release", NodeChecks: []string{catalog.SerfCheckID}}})
}

func TestNoLiveNodeFailsAfterAStartOfAllServers(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		coldStart
		late time.Duration // the agents start so long after the election; 0: they run all the time
		dark bool          // until then their hosts are off
		deaf bool          // gossip is lost for 20 s, though connections succeed
	}{
		"many agents":               {coldStart: coldStart{3, 24, nil, false}},
		"no saved members":          {coldStart: coldStart{1, 2, nil, true}},
		"ports of their own":        {coldStart: coldStart{1, 2, ownPorts, false}},
		"ports that nobody knows":   {coldStart: coldStart{1, 2, ownPorts, true}, late: 30 * time.Second},
		"closed and encrypted":      {coldStart: coldStart{3, 2, closedAndEncrypted, true}},
		"hosts boot later":          {coldStart: coldStart{3, 4, nil, false}, late: 4 * time.Second, dark: true},
		"agents start later":        {coldStart: coldStart{3, 4, nil, false}, late: 8 * time.Second},
		"the leader has no gossip":  {coldStart: coldStart{3, 1, nil, false}, deaf: true},
		"agents have yet to follow": {coldStart: coldStart{1, 1, nil, true}, deaf: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, clients := x.cluster(t)
			clients[0].holdsASession()
			c.mustApply(&catalog.Register{Node: "external", Address: "192.0.2.1"})
			if !clients[0].cfg.Closed {
				c.hear(foreignAgents(1, swim.StateAlive)...)
				c.until("Consul's agent is there", func() bool { return c.check("c0") != nil })
			}
			before := c.serfHealth()
			for _, h := range clients {
				h.down, h.dark = x.late > 0, x.dark
			}
			c.intercept = func(_, _ *host, e transport.Envelope) bool {
				return x.deaf && (e.Class == transport.Gossip || e.Class == transport.GossipStream)
			}
			x.restartServers(c)
			c.pass(x.late)
			for _, h := range clients {
				if h.down {
					h.rejoins()
				}
			}
			c.pass(20 * time.Second)
			c.intercept = nil
			c.pass(45 * time.Second)

			require.Equal(t, before, c.serfHealth())
			require.False(t, c.boss().said("marking health critical"))
			sessions, _, err := c.boss().machine.Read(&catalog.SessionsQuery{})
			require.NoError(t, err)
			require.Len(t, sessions.Value, 1)
		})
	}
}

func TestDeadNodeFailsSoonAfterAStartOfAllServers(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		coldStart
		session, hostRuns bool
		after             time.Duration
	}{
		"three servers":        {coldStart: coldStart{3, 2, nil, false}, after: 5 * time.Second},
		"the only server":      {coldStart: coldStart{1, 1, nil, false}, after: 5 * time.Second},
		"no saved members":     {coldStart: coldStart{3, 2, commonPort, true}, after: 5 * time.Second},
		"ports of their own":   {coldStart: coldStart{1, 2, ownPorts, false}, after: 5 * time.Second},
		"closed and encrypted": {coldStart: coldStart{3, 2, closedAndEncrypted, false}, after: 5 * time.Second},
		"it has a session":     {coldStart: coldStart{1, 2, nil, false}, session: true, after: 8 * time.Second},
		"only its agent died":  {coldStart: coldStart{1, 2, nil, false}, hostRuns: true, after: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, clients := x.cluster(t)
			dead := clients[0]
			if x.session {
				dead.holdsASession()
			}
			for _, h := range clients {
				h.down, h.dark = true, !x.hostRuns
			}
			x.restartServers(c)
			for _, h := range clients[1:] {
				h.rejoins()
			}
			c.failsAfter(x.after, dead.cfg.Name)
			require.Len(t, c.passing(), len(c.hosts)-1)
			dead.rejoins()
			c.until("it is healthy again", func() bool { return len(c.passing()) == len(c.hosts) })
		})
	}
}

func (c *cluster) failsAfter(d time.Duration, name string) {
	begin := c.now
	c.until(name+" is critical", func() bool { return c.serfHealth()[name] == catalog.HealthCritical })
	require.InDelta(c.t, d.Seconds()+0.5, (c.now - begin).Seconds(), 1)
}

// A new cluster has restored the nodes of another. One host is gone, and the other's agent has yet to follow.
func TestRestoredNodesAreProbedWithoutMeetingTheirCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	restored := c.boss()
	live, dead := c.newServer("live", nil), c.newServer("dead", nil)
	dead.down, dead.dark = true, true
	for _, h := range []*host{live, dead} {
		c.mustApply(&catalog.Register{ID: h.cfg.ID, Node: h.cfg.Name, Address: h.cfg.Address,
			NodeMeta: map[string]string{"consul-version": "1.0.0"}, Check: serfCheck(h.cfg.Name, catalog.HealthPassing, "")})
	}
	restored.server.led.OnRestore()
	c.failsAfter(5*time.Second, "dead")
	c.pass(30 * time.Second)
	require.ElementsMatch(t, []string{"n0", "live"}, c.passing())
	require.Len(t, restored.Members(), 1)
	require.False(t, live.said("another cluster"), fmt.Sprint(live.lines))
}
