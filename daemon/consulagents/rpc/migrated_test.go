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
	const lastEntry, wait = 90, 50 * time.Millisecond
	l := s.line()
	after := func(seen uint64) uint64 {
		packed, err := l.call("ConfigEntry.ResolveServiceConfig",
			obj{"Name": "web", "MinQueryIndex": seen, "MaxQueryTime": wait})
		require.NoError(t, err)
		var reply struct{ Index uint64 }
		require.NoError(t, msgpack.Unmarshal([]byte(packed.(string)), &reply))
		return reply.Index
	}
	begun := time.Now()
	require.EqualValues(t, lastEntry, after(lastEntry))
	require.GreaterOrEqual(t, time.Since(begun), wait)
	restored := after(0)
	require.Equal(t, restored, after(lastEntry-1), "it has missed a change")
	require.Equal(t, restored, after(lastEntry+1), "it has seen one that the snapshot lacks")
	require.Equal(t, restored, after(restored))

	s.must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http", "Meta": {"a": "b"}}`)
	require.Greater(t, after(lastEntry), restored)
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
