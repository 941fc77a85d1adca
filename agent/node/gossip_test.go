package node

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/swim"
	"concord/transport"
)

// A member is a server if its tags have its address and its ID.
func TestWhoIsAServer(t *testing.T) {
	t.Parallel()
	complete := Config{ID: "id", Datacenter: "dc1", Server: true, RPCAddr: "10.1.0.1:8300", Expect: 3}.tags()
	at := func(change func(map[string]string)) swim.Member {
		tags := maps.Clone(complete)
		change(tags)
		return swim.Member{Update: swim.Update{Name: "a", Addr: netip.MustParseAddrPort("10.1.0.1:8301"), Tags: tags}}
	}
	own := Config{Datacenter: "dc1"}
	info, ok := own.serverOf(at(func(map[string]string) {}))
	require.True(t, ok)
	require.Equal(t, transport.Addr("10.1.0.1:8300"), info.Addr)
	require.Equal(t, "id", info.ID)
	require.Equal(t, 3, info.Expect)
	for name, change := range map[string]func(map[string]string){
		"a client":           func(tags map[string]string) { tags[tagRole] = roleClient },
		"another datacenter": func(tags map[string]string) { tags[tagDatacenter] = "dc2" },
		"without a port":     func(tags map[string]string) { delete(tags, tagPort) },
		"without an ID":      func(tags map[string]string) { delete(tags, tagID) },
	} {
		_, ok := own.serverOf(at(change))
		require.False(t, ok, name)
	}
}

// Unreadable messages are dropped, and the log says so. All others are accepted silently.
func TestMalformedGossipIsTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	require.False(t, c.hosts[0].said("dropped a message"))
	c.hosts[0].OnMessage(transport.Envelope{From: "10.1.0.2:8301", Class: transport.Gossip, Payload: []byte("garbage")})
	require.True(t, c.hosts[0].said("dropped a message"))
}

// The tags tell which cluster a server waits for, and where it listens.
func TestTags(t *testing.T) {
	t.Parallel()
	wan := netip.MustParseAddrPort("10.1.0.1:8302")
	for _, c := range []struct {
		server, bootstrap        bool
		expect                   int
		wan                      netip.AddrPort
		wantBootstrap, wantCount string
		wantWAN                  string
	}{
		{false, true, 3, wan, "", "", ""}, {true, true, 0, wan, "1", "", "8302"}, {true, false, 1, wan, "1", "", "8302"},
		{true, false, 2, netip.AddrPort{}, "", "2", ""}, {true, false, 0, netip.AddrPort{}, "", "", ""},
	} {
		cfg := Config{Server: c.server, Bootstrap: c.bootstrap, Expect: c.expect, RPCAddr: "10.1.0.1:8300"}
		cfg.WAN.Swim.Addr = c.wan
		tags := cfg.tags()
		require.Equal(t, c.wantBootstrap, tags[tagBootstrap], "%+v", c)
		require.Equal(t, c.wantCount, tags[tagExpect], "%+v", c)
		require.Equal(t, c.wantWAN, tags[tagWANPort], "%+v", c)
		require.Equal(t, c.server, tags[tagPort] == "8300")
	}
}
