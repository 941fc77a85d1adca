package rpc_test

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

const hostID = "11111111-2222-3333-4444-555555555555"

// agents is a gossip pool with agents named host at the caller's address, by their versions, and with another agent.
type agents []string

const notLive = "left or failed"

func (a agents) Knows(netip.Addr) bool { return len(a) > 0 }
func (a agents) HasAgents() bool       { return a != nil }

func (a agents) AgentsAt(netip.Addr) (all []swim.Member) {
	for _, v := range slices.DeleteFunc(slices.Clone(a), func(v string) bool { return v == notLive }) {
		all = append(all, swim.Member{Update: swim.Update{Name: "host", ID: hostID, Tags: map[string]string{"build": v}}})
	}
	return all
}

func fromAgents(t *testing.T, s *site, versions ...string) *line {
	server, _ := bare(t, s, rpc.Config{Pool: func() rpc.Pool { return agents(versions) }})
	near, far := net.Pipe()
	go server.Serve(far)
	t.Cleanup(func() { near.Close() })
	_, err := near.Write([]byte{0})
	require.NoError(t, err)
	return newLine(near)
}

func TestListenersAreServedByTheAgentsVersion(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must("PUT /v1/config", `{"Kind": "api-gateway", "Name": "edge", "TLS": {"Enabled": true},
		"Listeners": [{"Name": "secure", "Port": 1, "Protocol": "http"}]}`)
	s.await("/v1/config/bound-api-gateway/edge", "secure")
	get := func(kind string, versions ...string) (string, error) {
		packed, err := fromAgents(t, s, versions...).call("ConfigEntry.Get", obj{"Kind": kind, "Name": "edge"})
		text, _ := packed.(string)
		return text, err
	}
	const listed = "Listeners\x91" // a list of one
	for _, c := range []struct {
		versions []string
		serves   bool
	}{{[]string{"2.0.3:abc"}, true}, {[]string{"1.22.7:abc"}, false}, {[]string{"2.0.3:abc", "1.8.7:"}, false},
		{[]string{}, false}} {
		text, err := get("bound-api-gateway", c.versions...)
		require.NoError(t, err)
		require.Equal(t, c.serves, lacking(text, listed) == "", c.versions)
	}
	_, err := get("bound-api-gateway")
	require.ErrorContains(t, err, "agent's version")
	_, err = get("bound-api-gateway", notLive)
	require.ErrorContains(t, err, "agent's version")
	text, err := get("api-gateway", "2.0.3")
	require.NoError(t, err)
	require.Contains(t, text, "TLS_AUTO", "or Consul would serve plain HTTP")
}

func TestACopiedMetaKeySkipsNoValidation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	l := fromAgents(t, s, "1.8.7")
	register := func(node string, service obj) error {
		_, err := l.call("Catalog.Register", obj{"ID": hostID, "Node": node, "Address": "10.0.0.1",
			"NodeMeta": obj{"consul-network-segment": ""}, "Service": service})
		return err
	}
	meta := obj{"Service": "shop", "Meta": obj{"app.kubernetes.io/name": "shop"}}
	for _, node := range []string{"external", "host"} {
		require.ErrorContains(t, register(node, meta), "invalid characters")
		require.ErrorContains(t, register(node, obj{"Service": "web", "Meta": obj{catalog.MetaFederation: "1"}}), "reserved")
		require.ErrorContains(t, register(node, obj{"Service": "proxy", "Kind": "connect-proxy"}), "must be")
		require.ErrorContains(t, register(node, obj{"Service": "web", "Connect": obj{"SidecarService": obj{}}}), "sidecar")
	}
	portless := obj{"Service": "native", "Connect": obj{"Native": true}}
	require.ErrorContains(t, register("external", portless), "Port or SocketPath")
	require.NoError(t, register("host", portless), "Consul 1.8 accepts it")

	stored := &catalog.Register{Node: "host", SkipNodeUpdate: true,
		Service: &catalog.NodeService{Service: "shop", Meta: map[string]string{"app.kubernetes.io/name": "old"}}}
	resp := s.agent.Do(t.Context(), &wire.Request{Command: wire.AppendCommand(nil, stored)})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Error(t, register("host", meta))
	require.NoError(t, register("host", obj{"Service": "shop", "Port": 1, "Meta": stored.Service.Meta}))
}

func TestZeroWeightsMeanWhatTheyDoInTheAgentsVersion(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	route := obj{"Name": "r", "Rules": []obj{{"Services": []obj{{"Name": "a", "Weight": 0}, {"Name": "b", "Weight": 0}}}}}
	for version, want := range map[string]string{"1.21.5": `"Weight": ?1`, "2.0.3": `"Weight": ?0`} {
		_, err := fromAgents(t, s, version).call("ConfigEntry.Apply", codec.Packed{"http-route", obj{"Entry": route}})
		require.NoError(t, err)
		require.Regexp(t, want, s.must("GET /v1/config/http-route/r", ""))
	}
}
