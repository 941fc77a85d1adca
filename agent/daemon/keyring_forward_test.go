package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/gossip"
)

// The key of the LAN pool is not enough to make a server list or change keys, and neither is a token.
func TestServerChecksForwardedKeyOperations(t *testing.T) {
	t.Parallel()
	server, client := pairWith(t, withACLs)
	require.Eventually(t, func() bool {
		_, err := client.As(management).Keyring(within(t), endpoint.KeyringRequest{
			KeyRequest: gossip.KeyRequest{Op: gossip.ListKeys}})
		return err == nil
	}, soon, 10*time.Millisecond)
	install := wire.AppendKeyringRequest(nil, &wire.KeyringRequest{Op: uint8(gossip.InstallKey), Key: keyB})
	sealed := func() []byte {
		p, err := client.inLAN(within(t), (*node.Keys).SealInLAN, install)
		require.NoError(t, err)
		return p
	}
	send := func(secret string, p wire.Procedure) *wire.Response {
		return client.Do(within(t), &wire.Request{Token: catalog.Fingerprint(secret), Procedure: p})
	}
	keys := func() (list []string) {
		require.NoError(t, server.runner.Call(within(t), func(n *node.Node) { list = n.Keys().LANKeys() }))
		return list
	}
	require.Equal(t, wire.Denied, send("", &wire.ListAllKeys{Sealed: sealed()}).Code)
	require.Equal(t, wire.Denied, send("", &wire.ChangeAllKeys{Sealed: sealed()}).Code)
	require.Contains(t, send(management, &wire.ListAllKeys{Sealed: sealed()}).Err, "cannot change")
	require.Contains(t, send(management, &wire.ChangeAllKeys{Sealed: install}).Err, "cannot decrypt")
	require.Equal(t, []string{keyA}, keys())

	resp := send(management, &wire.ChangeAllKeys{Sealed: sealed()})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.NotContains(t, string(resp.Reply.Keyring), "dc1", "the response is encrypted")
	require.Equal(t, []string{keyA, keyB}, keys())
}
