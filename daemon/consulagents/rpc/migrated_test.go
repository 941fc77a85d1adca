package rpc_test

import (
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
	archive, err := os.ReadFile("../../../conformance/recorded/snapshots/full.snap")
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
	archive, err := os.ReadFile("../../../conformance/recorded/snapshots/empty.snap")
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
