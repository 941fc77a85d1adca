package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

// unformed starts servers that expect three, and drops what cut selects.
func unformed(t *testing.T, servers int, cut func(from, to *host, e transport.Envelope) bool) *cluster {
	c := &cluster{t: t, now: time.Hour, intercept: cut}
	for range servers {
		c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	}
	return c
}

func firstToThird(from, to *host, e transport.Envelope) bool {
	return from.cfg.Name == "n0" && to.cfg.Name == "n2" && e.Class == transport.RPC
}

func (c *cluster) formed() (n int) {
	for _, h := range c.hosts {
		if h.server.bootstrap.hasCluster() {
			n++
		}
	}
	return n
}

func TestForwardedBootstrapRequestRespectsAnotherPromise(t *testing.T) {
	t.Parallel()
	c := unformed(t, 3, firstToThird)
	c.hosts[2].server.bootstrap.promise = "x," + c.hosts[2].cfg.ID
	c.pass(time.Minute)
	require.Zero(t, c.formed())
	c.until("the refusal has freed the forwarder", func() bool { return c.hosts[1].server.bootstrap.promise == "" })

	// A release may still be on its way to the third server, so only the direct link will do.
	c.hosts[2].server.bootstrap.promise = ""
	c.pass(time.Minute)
	require.Zero(t, c.formed())
	c.intercept = nil
	c.until("there is a cluster", func() bool { return c.formed() == 3 })
}

func TestServerForwardsOnlyForTheSetThatItPromised(t *testing.T) {
	t.Parallel()
	c := unformed(t, 2, nil)
	c.pass(5 * time.Second)
	via, target := c.hosts[0], c.hosts[1]
	set := []string{"0", via.cfg.ID, target.cfg.ID}
	ask := func(id string) *wire.Response {
		return via.ask(&wire.Request{Procedure: &wire.BootstrapPromise{Bootstrap: wire.Bootstrap{ID: id, Set: set}}})
	}
	require.Equal(t, malformedSet, ask(target.cfg.ID).Err)
	require.Empty(t, target.server.bootstrap.promise)
	require.Equal(t, wire.OK, ask("0").Code)
	require.Equal(t, malformedSet, ask("stranger").Err)
	require.Equal(t, malformedSet, ask(via.cfg.ID).Err)
	require.Equal(t, wire.OK, ask(target.cfg.ID).Code)
	require.Equal(t, promiseOf(set), target.server.bootstrap.promise)
}

// Servers may name no number, whichever of them has the lowest ID.
func TestServersWithoutANumberCount(t *testing.T) {
	t.Parallel()
	for _, numbers := range [][]int{{3, 0, 0}, {0, 0, 3}, {0, 3, 3}, {0, 0, 0, 3, 3}} {
		c := &cluster{t: t, now: time.Hour}
		for _, expect := range numbers {
			c.start(true, func(cfg *Config) { cfg.Expect = expect })
		}
		c.until("all vote", func() bool { return c.boss() != nil && c.boss().server.config.Voters() == len(numbers) })
		for _, h := range c.hosts {
			require.Equal(t, c.boss().Cluster(), h.Cluster(), numbers)
		}
	}
}

// A server whose data was damaged names no number either. It must not help to replace the cluster by an empty one.
func TestServersWithoutANumberDoNotCountAfterACluster(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	c.start(true, func(cfg *Config) { cfg.Affiliation.Cluster = "0123456789abcdef" })
	three := func(cfg *Config) { cfg.Expect = 3 }
	numbered := []*host{c.start(true, three), c.start(true, three)}
	c.pass(time.Minute)
	require.Zero(t, c.formed())
	for _, h := range numbered {
		require.Contains(t, h.Blocker().String(), "not-counted: n0")
	}
}

// As many new servers as they expect join a running cluster at once, as when all servers are being replaced.
func TestNewServersFormNoSecondCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	for range 3 {
		c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	}
	c.until("all are in one cluster", func() bool { return len(c.boss().server.config.Servers) == 6 })
}

// The end of a suspicion is no event of gossip, so nothing would make the first server count again.
func TestBootstrapWithAServerThatWasSuspected(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	expect := func(cfg *Config) { cfg.Expect = 3 }
	first, slow := c.start(true, expect), c.start(true, expect)
	c.until("two have met", func() bool { return len(first.servers()) == 2 })
	c.intercept = func(_, to *host, _ transport.Envelope) bool { return to == slow }
	c.until("a suspicion", func() bool {
		m, _ := first.Member(slow.cfg.Name)
		return m.State == swim.StateSuspect
	})
	c.start(true, expect)
	c.until("three have met", func() bool { return len(first.servers()) == 3 })
	c.intercept = nil
	c.until("one leads", func() bool { return c.boss() != nil })
}
