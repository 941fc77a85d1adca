package sidecar

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// Requests with the same key go to the same instance.
func TestKeyOf(t *testing.T) {
	t.Parallel()
	key := func(p entry.HashPolicy, from, header, query string) uint64 {
		r := httptest.NewRequest("GET", "/?user="+query, nil)
		r.RemoteAddr = from
		r.Header.Set("X-User", header)
		return keyOf(&entry.LoadBalancer{HashPolicies: []entry.HashPolicy{p}}, httptest.NewRecorder(), r)
	}
	source := entry.HashPolicy{SourceIP: true}
	require.Equal(t, key(source, "10.0.0.1:1", "", ""), key(source, "10.0.0.1:2", "", ""))
	require.NotEqual(t, key(source, "10.0.0.1:1", "", ""), key(source, "10.0.0.2:1", "", ""))
	require.Equal(t, key(source, "[fd00::1]:1", "", ""), key(source, "[fd00::1]:2", "", ""))
	require.NotEqual(t, key(source, "[fd00::1]:1", "", ""), key(source, "[fd00::2]:1", "", ""))
	require.NotEqual(t, key(source, "@", "", ""), key(source, "@", "", ""), "callers over a socket have no address")

	header, query := entry.HashPolicy{Field: "header", FieldValue: "X-User"},
		entry.HashPolicy{Field: "query_parameter", FieldValue: "user"}
	require.Equal(t, key(header, "10.0.0.1:1", "a", ""), key(header, "10.0.0.2:1", "a", "b"))
	require.NotEqual(t, key(header, "10.0.0.1:1", "a", ""), key(header, "10.0.0.1:1", "b", ""))
	require.Equal(t, key(query, "10.0.0.1:1", "", "a"), key(query, "10.0.0.2:1", "b", "a"))
	require.NotEqual(t, key(query, "10.0.0.1:1", "", "a"), key(query, "10.0.0.1:1", "", "b"))
}
