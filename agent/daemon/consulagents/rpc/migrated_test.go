package rpc_test

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// An agent registers its sidecars again if the defaults get a higher index, and that resets their checks.
func TestDefaultsKeepConsulsIndex(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	archive, err := os.ReadFile("../../../test/conformance/recorded/snapshots/full.snap")
	require.NoError(t, err)
	s.must("PUT /v1/snapshot", string(archive))
	const lastEntry = 90
	after := defaultsAfter(t, s)
	begun := time.Now()
	require.EqualValues(t, lastEntry, after(lastEntry))
	require.GreaterOrEqual(t, time.Since(begun), defaultsWait)
	require.EqualValues(t, lastEntry, after(lastEntry-1), "it has missed a change")

	s.must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http", "Meta": {"a": "b"}}`)
	require.Greater(t, after(lastEntry), uint64(100_000_000))
}

// Without any entry, Consul has given its agents the index 1.
func TestNoDefaultsKeepConsulsIndex(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	archive, err := os.ReadFile("../../../test/conformance/recorded/snapshots/empty.snap")
	require.NoError(t, err)
	s.must("PUT /v1/snapshot", string(archive))
	after := defaultsAfter(t, s)
	require.EqualValues(t, 1, after(1))
	s.must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
	require.Greater(t, after(1), uint64(1))
}

const defaultsWait = 50 * time.Millisecond

// defaultsAfter returns a function that tells the index of a sidecar's defaults, for an agent that has seen one.
func defaultsAfter(t *testing.T, s *site) func(seen uint64) uint64 {
	l := s.line()
	return func(seen uint64) uint64 {
		packed, err := l.call("ConfigEntry.ResolveServiceConfig",
			obj{"Name": "web", "MinQueryIndex": seen, "MaxQueryTime": defaultsWait})
		require.NoError(t, err)
		var reply struct{ Index uint64 }
		require.NoError(t, msgpack.Unmarshal([]byte(packed.(string)), &reply))
		return reply.Index
	}
}

// Consul accepts such a sidecar with its service's token, and its agent does not tell the client of a denial.
func TestDeniedRegistrationIsReported(t *testing.T) {
	t.Parallel()
	s := newSite(t, withACLs)
	token := s.made("PUT /v1/acl/token", `{"ServiceIdentities": [{"ServiceName": "web"}],
		"NodeIdentities": [{"NodeName": "host", "Datacenter": "dc1"}]}`, "SecretID")
	register := func(token string, config obj) (denied string) {
		s.line().call("Catalog.Register", obj{"Token": token, "Node": "host", "Address": "10.0.0.1",
			"ID": "11111111-2222-3333-4444-555555555555", "NodeMeta": obj{"consul-network-segment": ""},
			"Service": obj{"Kind": "connect-proxy", "ID": "proxy", "Service": "web-sidecar-proxy", "Port": 1,
				"Proxy": obj{"DestinationServiceName": "web", "Config": config}}})
		var self struct{ Stats map[string]map[string]string }
		require.NoError(t, json.Unmarshal([]byte(s.must("GET /v1/agent/self", "")), &self))
		return self.Stats["consul"]["consul_agents_denied"]
	}
	raw := obj{"envoy_local_cluster_json": "{}"}
	require.Empty(t, register(token, nil))
	denied := register(token, raw)
	require.Regexp(t, `^"proxy" on "host": .*mesh:write`, denied)
	require.NotContains(t, denied, token)
	require.Empty(t, register(rootToken, raw))
}

// A destination has a method of its own. As a service, it would give proxies a cluster without instances.
func TestDestinationsAreNoServices(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "outside",
		"Destination": {"Addresses": ["example.com"], "Port": 443}}`)
	s.must("PUT /v1/config", `{"Kind": "terminating-gateway", "Name": "out",
		"Services": [{"Name": "outside"}, {"Name": "legacy"}]}`)
	for method, want := range map[string]string{"Internal.IntentionUpstreams": "legacy",
		"Internal.IntentionUpstreamsDestination": "outside"} {
		got := read[struct{ Services []struct{ Name string } }](t, s.line(), method, obj{"ServiceName": "web"})
		require.Equal(t, []struct{ Name string }{{want}}, got.Services, method)
	}
}

// Consul's agents send the qualifiers of an intention as fields of their own.
func TestQualifiersOfIntentions(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must("PUT /v1/config", `{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Action": "deny"},
		{"Name": "web", "Peer": "east", "Action": "allow"}]}`)
	l := s.line()
	for _, op := range []string{"create", "upsert", "delete"} {
		for _, field := range []string{"SourcePeer", "SourceNS", "SourcePartition", "DestinationNS", "DestinationPartition"} {
			_, err := l.call("Intention.Apply", obj{"Op": op,
				"Intention": obj{"SourceName": "web", "DestinationName": "db", "Action": "allow", field: "east"}})
			require.Regexp(t, "(?i)peer|enterprise", err, "%s %s", op, field)
		}
	}
	_, err := l.call("Intention.Apply", obj{"Op": "upsert", "Intention": obj{"SourceName": "web", "DestinationName": "db",
		"Action": "allow", "JWT": obj{"Providers": []obj{{"Name": "j"}}}}})
	require.Regexp(t, "JWT applies to all sources", err)
	for peer, want := range map[string]string{"": "deny", "east": "allow"} {
		got := read[struct{ Intentions []struct{ Action string } }](t, l, "Intention.Get",
			obj{"Exact": obj{"SourcePeer": peer, "SourceNS": "default", "SourceName": "web", "DestinationName": "db"}})
		require.Equal(t, want, got.Intentions[0].Action)
	}
}
