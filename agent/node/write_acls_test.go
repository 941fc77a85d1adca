package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
)

const initialSecret = "10000000-0000-4000-8000-0000000000a1"

func withInitialToken(t *testing.T, secret string) *cluster {
	return newClusterOf(t, 3, 0, func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, Open: true, InitialManagement: secret}
	})
}

// archiveOf returns the steps that restore the present state of a cluster.
func archiveOf(c *cluster) [][]byte {
	a, err := machinetest.Save(c.boss().machine)
	require.NoError(c.t, err)
	return a.Commands(fmt.Sprint(a.Index, "@", c.boss().Cluster()))
}

func bootstrapRequest() *wire.Request {
	first := &catalog.BootstrapACL{Token: catalog.Token{AccessorID: numberedID(7), SecretID: numberedID(8)}}
	return &wire.Request{Command: wire.AppendCommand(nil, first)}
}

// restoresBesideBootstraps restores an archive, and tries to bootstrap the ACLs after each event of its last step. It
// tells whether that has succeeded.
func (h *host) restoresBesideBootstraps(steps [][]byte) (bootstrapped bool) {
	c := h.c
	for _, step := range steps[:len(steps)-1] {
		require.True(c.t, h.ask(&wire.Request{Trusted: true, Command: step}).Result.OK)
	}
	end := h.begin(&wire.Request{Trusted: true, Command: steps[len(steps)-1]})
	for h.answers[end] == nil {
		if h.begin(bootstrapRequest()); !c.event() {
			c.step()
		}
	}
	require.True(c.t, h.answers[end].Result.OK)
	for token := end + 1; token <= h.token; token++ {
		c.until("there is an answer", func() bool { return h.answers[token] != nil })
		bootstrapped = bootstrapped || h.answers[token].Code != wire.Denied
	}
	return bootstrapped
}

func (h *host) tokenWith(secret string) *catalog.Token {
	return tokenIn(h.ask(&wire.Request{Trusted: true,
		Read: &wire.Read{Query: &catalog.TokensQuery{Secret: catalog.Fingerprint(secret)}}}))
}

func (h *host) manages(secret string) bool {
	read := &wire.Read{Query: &catalog.InitialTokensQuery{}}
	return h.ask(&wire.Request{Token: catalog.Fingerprint(secret), Read: read}).Code == wire.OK
}

func TestARestoreStartsTheACLs(t *testing.T) {
	t.Parallel()
	for name, from := range map[string]*cluster{"without ACLs": newCluster(t, 1, 0),
		"not bootstrapped": withInitialToken(t, ""), "with other tokens": withInitialToken(t, numberedID(9))} {
		leader := withInitialToken(t, initialSecret).boss()
		require.False(t, leader.restoresBesideBootstraps(archiveOf(from)), name)
		require.True(t, leader.manages(initialSecret), name)
		require.NotNil(t, leader.tokenWith(catalog.AnonymousSecret), name)
	}
}

func TestWithoutAnInitialTokenARestoredStateCanBeBootstrapped(t *testing.T) {
	t.Parallel()
	leader := withInitialToken(t, "").boss()
	for _, step := range archiveOf(newCluster(t, 1, 0)) {
		require.True(t, leader.ask(&wire.Request{Trusted: true, Command: step}).Result.OK)
	}
	require.True(t, leader.ask(bootstrapRequest()).Result.OK)
	require.True(t, leader.manages(numberedID(8)), "the token has its policy")
}

func TestARestoreStartsTheACLsOfASecondary(t *testing.T) {
	t.Parallel()
	leader := newAbroad(t, func(*ACLConfig) {}).boss() // it does not reach its primary
	for _, step := range archiveOf(newCluster(t, 1, 0)) {
		require.True(t, leader.ask(&wire.Request{Trusted: true, Command: step}).Result.OK)
	}
	require.NotNil(t, leader.tokenWith(catalog.AnonymousSecret))
}

func TestNoRestoreCreatesADeletedInitialToken(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	before := archiveOf(c)
	for _, h := range c.hosts {
		h.cfg.ACL = ACLConfig{Enabled: true, Open: true, InitialManagement: initialSecret}
		h.crash()
	}
	for _, h := range c.hosts {
		h.restart()
	}
	c.pass(time.Minute)
	revoke := func() {
		remove := &catalog.DeleteToken{AccessorID: c.boss().tokenWith(initialSecret).AccessorID}
		require.True(t, c.boss().ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, remove)}).Result.OK)
	}
	revoke()
	require.False(t, c.boss().restoresBesideBootstraps(archiveOf(c)))
	require.Equal(t, wire.OK, c.boss().ask(&wire.Request{Trusted: true, Procedure: &wire.TransferLeader{}}).Code)
	c.pass(10 * time.Second)
	require.Nil(t, c.boss().tokenWith(initialSecret), "neither the restore nor the next election creates it")

	require.False(t, c.boss().restoresBesideBootstraps(before))
	require.False(t, c.boss().restoresBesideBootstraps(archiveOf(withInitialToken(t, numberedID(9)))))
	require.Nil(t, c.boss().tokenWith(initialSecret), "the restoring agent keeps the operator's present token instead")
}

// A leader's own commands are refused while it has too many requests, and it tries again only later.
func TestTheBootstrapIsClosedBeforeTheACLsHaveStarted(t *testing.T) {
	t.Parallel()
	leader := withInitialToken(t, "").boss()
	leader.server.led.Config.InitialManagement = initialSecret
	resp := leader.ask(bootstrapRequest())
	require.Equal(t, wire.Denied, resp.Code)
	require.Contains(t, resp.Err, "ACL bootstrap no longer allowed (reset index: ")
}
