package node

import (
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/swim"
)

// manyTokens is how many the test copies. MANY_TOKENS can say more.
func manyTokens() int {
	if n, err := strconv.Atoi(os.Getenv("MANY_TOKENS")); err == nil {
		return n
	}
	return 2500
}

// Another datacenter copies any number of tokens in entries of bounded size. Later it only gets what has changed.
func TestManyTokensAreCopied(t *testing.T) {
	t.Parallel()
	configure := func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, Open: true, Primary: "dc1", CopyTokens: true, InitialManagement: loginRoot}
		cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
	}
	c := newClusterOf(t, 1, 0, configure)
	own, many := c.hosts[0], manyTokens()
	token := func(i int, text string) catalog.Token {
		return catalog.Token{AccessorID: fmt.Sprintf("%08x-0000-4000-8000-00000000000a", i), Description: text,
			SecretID: fmt.Sprintf("%08x-0000-4000-8000-00000000000b", i), CreateTime: time.Unix(1, 0),
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}}
	}
	do := func(cmd catalog.Command) {
		resp := own.ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Empty(t, resp.Result.Err)
	}
	for i := 0; i < many; {
		some := &catalog.CopyACL{Part: true}
		for ; i < many && len(some.ACLChanges.Tokens) < 1000; i++ {
			some.ACLChanges.Tokens = append(some.ACLChanges.Tokens, token(i, "of many"))
		}
		do(some)
	}
	abroad := c.start(true, func(cfg *Config) {
		cfg.Datacenter, cfg.Bootstrap = "dc2", true
		configure(cfg)
	})
	allow := func() {
		abroad.WithAgent(func(now time.Duration, l *local.State) {
			l.SetTokens(now, local.Tokens{Replication: catalog.Fingerprint(loginRoot)})
		})
	}
	allow()
	require.NoError(t, abroad.JoinWAN([]netip.AddrPort{own.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
	abroad.Drain()
	began := time.Now()
	copied := func() uint64 { return abroad.server.led.ACLReplica.Status().Index }
	c.until("all are copied", func() bool { return copied() > 0 })
	t.Logf("%d tokens are copied in %v", many, time.Since(began))
	tokens := func(h *host) (list []*catalog.Token, index uint64) {
		a, _, err := h.machine.Read(&catalog.TokensQuery{})
		require.NoError(t, err)
		return a.Value.([]*catalog.Token), a.Index
	}
	list, _ := tokens(abroad)
	require.Len(t, list, many+2, "and those of the start")

	before := copied()
	began = time.Now()
	do(&catalog.DeleteToken{AccessorID: token(0, "").AccessorID})
	do(&catalog.WriteToken{Token: token(1, "changed")})
	do(&catalog.WriteToken{Token: token(many, "new"), Create: true})
	c.until("the changes are copied", func() bool { return copied() >= before+3 })
	t.Logf("three changes are copied in %v", time.Since(began))
	list, index := tokens(abroad)
	theirs, _ := tokens(own)
	require.Len(t, list, len(theirs))
	for i := range list {
		require.Equal(t, theirs[i].AccessorID+theirs[i].Description, list[i].AccessorID+list[i].Description)
	}

	abroad.crash()
	abroad.restart()
	allow()
	c.until("a new leader has compared all", func() bool { return copied() > 0 })
	_, after := tokens(abroad)
	require.Equal(t, index, after, "it found nothing to write")
}
