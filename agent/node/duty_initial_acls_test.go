package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func TestADeletedInitialTokenStaysDeleted(t *testing.T) {
	t.Parallel()
	const first, second = "10000000-0000-4000-8000-0000000000a1", "10000000-0000-4000-8000-0000000000a2"
	c := newClusterOf(t, 3, 0, func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, Open: true, InitialManagement: first}
	})
	find := func(secret string) []*catalog.Token {
		c.pass(10 * time.Second)
		resp := c.boss().ask(&wire.Request{Trusted: true,
			Read: &wire.Read{Query: &catalog.TokensQuery{Secret: catalog.Fingerprint(secret)}}})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		return resp.Answer.Value.([]*catalog.Token)
	}
	restart := func(h *host) {
		h.crash()
		c.pass(10 * time.Second)
		h.restart()
		c.pass(time.Minute)
	}
	restartWith := func(secret string) {
		for _, h := range c.hosts {
			h.cfg.ACL.InitialManagement = secret
			restart(h)
		}
		restart(c.boss())
	}
	remove := &catalog.DeleteToken{AccessorID: find(first)[0].AccessorID}
	resp := c.boss().ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, remove)})
	require.True(t, resp.Result.OK, resp)

	restart(c.boss())
	require.Empty(t, find(first), "after an election")
	restartWith(first)
	require.Empty(t, find(first), "after a restart")
	restartWith(second)
	require.Len(t, find(second), 1, "an operator may choose another secret")
	restartWith(first)
	require.Empty(t, find(first), "after an old configuration has come back")
}

// Servers of earlier releases do not note the initial token. After a rolling upgrade, its deletion must do that.
func TestAnInitialTokenWithoutANoteStaysDeleted(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true, Open: true} })
	ask := func(req wire.Request) *wire.Response {
		c.pass(10 * time.Second)
		req.Trusted = true
		resp := c.boss().ask(&req)
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		return resp
	}
	token := numberedToken(1, false, managing)
	ask(wire.Request{Command: wire.AppendCommand(nil, &catalog.WriteToken{Create: true, Token: token})})
	for _, h := range c.hosts {
		h.server.led.Config.InitialManagement = token.SecretID
	}
	ask(wire.Request{Command: wire.AppendCommand(nil, &catalog.DeleteToken{AccessorID: token.AccessorID})})
	c.pass(time.Second)
	c.boss().crash()
	c.until("another server leads", func() bool { return c.boss() != nil })
	find := &catalog.TokensQuery{Secret: catalog.Fingerprint(token.SecretID)}
	require.Nil(t, tokenIn(ask(wire.Request{Read: &wire.Read{Query: find}})))
}
