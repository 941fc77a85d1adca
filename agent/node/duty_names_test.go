package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/swim"
)

// startWeb starts a client agent with one check.
func (c *cluster) startWeb(name string) *host {
	h := c.start(false, func(cfg *Config) { cfg.Name = name })
	h.addDiskCheck()
	return h
}

func (h *host) addDiskCheck() {
	h.WithAgent(func(now time.Duration, a *local.State) {
		require.NoError(h.c.t, a.AddCheck(now, local.CheckDefinition{Name: "disk", TTL: time.Hour, Status: catalog.HealthPassing}))
	})
	h.Drain()
}

func (h *host) restartWebAs(name string) {
	cfg := h.cfg
	cfg.Name, cfg.Agent, cfg.LAN.Swim.Former = name, local.Config{}, swim.ParseFormer(h.files[SavedMember])
	cfg.LAN.Swim.Name = name
	h.boot(cfg)
	h.addDiskCheck()
}

func (c *cluster) stored(q catalog.Query) catalog.Answer {
	a, _, err := c.boss().machine.Read(q)
	require.NoError(c.t, err)
	return a
}

// requireSteady requires that a host gets its node, and that its checks are not written again, whatever follows.
func (h *host) requireSteady(follows func()) {
	c, checks := h.c, &catalog.NodeChecksQuery{Node: h.cfg.Name}
	c.pass(40 * time.Second)
	require.Equal(c.t, h.cfg.ID, c.idOf(h.cfg.Name))
	before := c.stored(checks).Value.([]*catalog.HealthCheck)
	require.Len(c.t, before, 2)
	for _, check := range before {
		require.Equal(c.t, h.cfg.Name+" passing", check.Node+" "+check.Status)
	}
	follows()
	c.pass(70 * time.Second)
	require.Equal(c.t, before, c.stored(checks).Value)
}

func TestHostIsReplacedByOneInAnotherLetterCase(t *testing.T) {
	t.Parallel()
	for oldName, newName := range map[string]string{"WEB1": "web1", "web1": "WEB1"} {
		for _, end := range []func(*host){(*host).crash, (*host).leaves} {
			c := newCluster(t, 1, 0)
			var successor *host
			old := c.startWeb(oldName)
			old.requireSteady(func() { successor = c.startWeb(newName) })
			require.True(t, c.boss().said("server: a member cannot register, because its name differs from another "+
				"node's only in letter case: rename it, or stop the other one"))
			require.Nil(t, successor.coordinate.sent, "it would overwrite the other node's coordinate")
			end(old)
			successor.requireSteady(func() { require.NoError(t, c.boss().ForceLeave(oldName, false, false)) })
			successor.requireSteady(func() { require.NoError(t, c.boss().ForceLeave(oldName, false, true)) })
			require.Equal(t, swim.Forgotten, c.boss().lan.AbsenceOf(c.now, oldName, old.cfg.ID))
			require.Equal(t, swim.Unheard, c.boss().lan.AbsenceOf(c.now, oldName, successor.cfg.ID))
		}
	}
}

func TestAgentsAreRenamedBesideANameInAnotherLetterCase(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	var second *host
	first := c.startWeb("WEB1")
	first.requireSteady(func() { second = c.startWeb("Web1") })
	first.requireSteady(func() { second.restartWebAs("web2") })
	second.requireSteady(func() { first.restartWebAs("web1") })
	first.requireSteady(func() {})
}
