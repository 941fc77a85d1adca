package sidecar

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
)

func TestExtensionsCloseOnlyTheirDirection(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api, web := w.sidecar("api", echo(t), "tcp"), w.sidecar("web", echo(t), "tcp")
	authorized := func(s *state.Proxy, direction string) *state.Proxy {
		next := *s
		next.Registration.Config.EnvoyExtensions = []map[string]any{{"Name": "builtin/ext-authz", "Required": true,
			"Arguments": map[string]any{"ListenerType": direction}}}
		return &next
	}
	w.run(authorized(api, "outbound")) // it calls nobody, so nothing fails
	_, at := calls(w, web, "tcp", "api", api)
	public, _ := publicAddress(web)
	p := w.run(web)

	require.ErrorIs(t, p.Set(authorized(web, "inbound")), errGuarded)
	require.NotContains(t, p.listeners, public)
	require.False(t, refused(at))

	require.ErrorIs(t, p.Set(authorized(web, "outbound")), errGuarded)
	require.Contains(t, p.listeners, public)
	require.Len(t, p.listeners, 1)

	require.NoError(t, p.Set(web))
	require.False(t, refused(at))
}

func TestGatewaysIgnoreExtensionsOfTheOtherDirection(t *testing.T) {
	t.Parallel()
	closes := func(kind, name, direction string) bool {
		return extended(&state.Registration{Kind: kind, Config: catalog.ProxyConfig{EnvoyExtensions: []map[string]any{{
			"Name": "builtin/" + name, "Arguments": map[string]any{"ProxyType": kind, "ListenerType": direction}}}}}) != nil
	}
	require.False(t, closes(catalog.KindTerminatingGateway, "ext-authz", "outbound"))
	require.True(t, closes(catalog.KindTerminatingGateway, "lua", "inbound"))
	require.False(t, closes(catalog.KindAPIGateway, "lua", "inbound"))
	require.True(t, closes(catalog.KindAPIGateway, "lua", "outbound"))
	require.True(t, closes(catalog.KindIngressGateway, "ext-authz", "inbound"))
}

func TestVirtualAddressesLeadToTheirOwnUpstream(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api, web := w.sidecar("api", echo(t), "tcp"), w.sidecar("web", echo(t), "tcp")
	local, _ := calls(w, web, "tcp", "api", api)
	peer, _ := calls(w, web, "tcp", "api")
	far, _ := calls(w, web, "tcp", "api")
	peer.DestinationPeer, far.Datacenter = "east", "dc2"
	local.Chain.AutoVirtualIPs, far.Chain.AutoVirtualIPs = []string{"240.0.0.1"}, []string{"240.0.0.1"}
	p := w.run(web)
	catches := &transparent{p: p}
	for range 2 { // the second state reuses the upstreams of the first
		require.NoError(t, catches.set(p.who, web))
		now := catches.now.Load()
		require.Len(t, now.upstreams, 3)
		require.Same(t, now.upstreams[caught{UpstreamKey: catalog.LocalUpstream("api")}],
			now.at[netip.MustParseAddr("240.0.0.1")])
	}
}
