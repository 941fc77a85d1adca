package daemon

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// TestLeafOfEveryCaller: once a client with the permission has fetched the certificate of a service, the agent has it
// with its key. Consul 1.22 then gives both to clients without a token, or with an unknown one.
func TestLeafOfEveryCaller(t *testing.T) {
	t.Parallel()
	const management, reader = "10000000-0000-4000-8000-000000000001", "20000000-0000-4000-8000-000000000002"
	withACLs := func(c *Config) {
		c.Connect.Enabled = true
		c.Node.ACL = node.ACLConfig{Enabled: true, InitialManagement: management}
		c.ACL.TTL, c.ACL.Down = time.Millisecond, ExtendCache
	}
	server, client := pairWith(t, withACLs)
	admin := server.As(management)
	do := func(cmd catalog.Command) {
		resp := admin.Do(within(t), &wire.Request{Command: wire.AppendCommand(nil, cmd)})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Empty(t, resp.Result.Err)
	}
	require.Eventually(t, func() bool { return admin.Accessor(within(t)) != "" }, soon,
		10*time.Millisecond)
	rules := acl.NewRules()
	rules.AddPrefix(acl.Service, "", acl.Rule{Policy: acl.MayRead})
	rules.Add(acl.Service, "db", acl.Rule{Policy: acl.MayWrite})
	do(&catalog.WritePolicy{Policy: catalog.Policy{ID: reader, Name: "reader", Compiled: rules}, Create: true})
	do(&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: reader, SecretID: reader,
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: reader}}}}})
	for _, a := range []*Agent{server, client} {
		get := func(secret, service string, after uint64, wait time.Duration) (*authority.Leaf, error) {
			leaf, _, err := a.As(secret).Leaf(within(t), service, after, wait)
			return leaf, err
		}
		var own *authority.Leaf
		require.Eventually(t, func() (ok bool) {
			leaf, err := get(management, "web", 0, 0)
			own = leaf
			return err == nil
		}, soon, 10*time.Millisecond)
		require.NotEmpty(t, own.PrivateKeyPEM)
		for _, secret := range []string{"", "30000000-0000-4000-8000-000000000003", reader} {
			leaf, err := get(secret, "web", 0, 0)
			require.Nil(t, leaf)
			denied := new(catalog.Denied)
			require.True(t, errors.As(err, &denied) || errors.Is(err, catalog.ErrNoToken), "%q: %v", secret, err)
		}
	}

	leaf, _, err := server.As(reader).Leaf(within(t), "db", 0, 0)
	require.NoError(t, err)
	waits := make(chan error)
	go func() {
		_, _, err := server.As(reader).Leaf(within(t), "db", leaf.ModifyIndex, 200*time.Millisecond)
		waits <- err
	}()
	do(&catalog.DeleteToken{AccessorID: reader})
	require.ErrorIs(t, <-waits, catalog.ErrNoToken, "a client that waits gets nothing after its token has ended")
}
