package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl/policy"
)

// A long command that its client may not give never comes into the log.
func TestRefusedCommandsCostNoDisk(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 1, func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, InitialManagement: loginRoot}
	})
	leader, agent := c.boss(), c.hosts[1]
	write := func(secret string, size int) (wire.Code, bool) {
		before := leader.server.applied
		kv := catalog.DirEntry{Key: "k", Value: make([]byte, size)}
		resp := agent.ask(&wire.Request{Token: catalog.Fingerprint(secret),
			Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: kv.Key, Value: kv.Value})})
		txn := agent.ask(&wire.Request{Token: catalog.Fingerprint(secret),
			Command: wire.AppendCommand(nil, &catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet, KV: &kv}}})})
		require.Equal(t, resp.Code == wire.OK, txn.Code == wire.OK && len(txn.Result.Txn.Errors) == 0)
		return resp.Code, leader.server.applied > before
	}
	c.until("the first token counts", func() bool {
		code, _ := write(loginRoot, 1)
		return code == wire.OK
	})
	for _, test := range []struct {
		secret string
		size   int
		code   wire.Code
		logged bool
	}{
		{loginRoot, longCommand, wire.OK, true},
		{"", longCommand, wire.Denied, false},
		{"unknown", longCommand, wire.Denied, false},
		{"", 1, wire.Denied, true},
	} {
		code, logged := write(test.secret, test.size)
		require.Equal(t, test.code, code, "%+v", test)
		require.Equal(t, test.logged, logged, "%+v", test)
	}
}

// Code for proxies needs mesh:write, though an earlier release would apply the command. So it never comes into the log.
func TestCodeForProxiesStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 1, func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, InitialManagement: loginRoot}
	})
	leader, agent := c.boss(), c.hosts[1]
	ask := func(secret string, cmd catalog.Command) *wire.Response {
		return agent.ask(&wire.Request{Token: catalog.Fingerprint(secret), Command: wire.AppendCommand(nil, cmd)})
	}
	rules, err := policy.Parse(`service "web" { policy = "write" } node_prefix "" { policy = "write" }`)
	require.NoError(t, err)
	const id, secret = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	p := &catalog.WritePolicy{Policy: catalog.Policy{ID: id, Name: "web", Compiled: rules}, Create: true}
	c.until("the policy is there", func() bool { return ask(loginRoot, p).Code == wire.OK })
	token := catalog.Token{AccessorID: id, SecretID: secret,
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: id}}}}
	require.Equal(t, wire.OK, ask(loginRoot, &catalog.WriteToken{Token: token, Create: true}).Code)

	register := func(config map[string]any) *catalog.Register {
		own := catalog.ProxyConfig{DestinationServiceName: "web", Config: config}
		return &catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.NodeService{ID: "proxy", Service: "web",
			Kind: catalog.KindProxy, Port: 7, Mesh: catalog.Mesh{Proxy: own.Proxy()}}}
	}
	resp := ask(secret, register(nil))
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	before, code := leader.server.applied, register(map[string]any{"EnvoyPublicListenerJSON": "{}"})
	resp = ask(secret, code)
	require.Equal(t, wire.Denied, resp.Code)
	require.Contains(t, resp.Err, "lacks permission 'mesh:write'")
	require.Equal(t, before, leader.server.applied)
	require.Equal(t, wire.OK, ask(loginRoot, code).Code)
	require.Equal(t, wire.OK, ask(secret, code).Code, "what is there already may be registered again")
}
