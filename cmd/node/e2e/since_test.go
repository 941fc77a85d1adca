//go:build system

package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// changes follows a list of keys by its changes alone, and asks another agent each time.
func changes(t *testing.T, c *testcluster.Cluster) {
	type answer struct {
		Index, Since uint64
		Changed      []kvPair
		Removed      []map[string]string
	}
	for _, p := range c.All() { // a server notes changes from the first question on
		_, _, _, err := p.Try("GET", "/v1/kv/changes/?recurse&since=0", nil)
		require.NoError(t, err)
	}
	c.Client.Must("PUT", "/v1/kv/changes/old", nil)
	a := testcluster.Get[answer](c.Client, "/v1/kv/changes/?recurse&since=0")
	require.Len(t, a.Changed, 1)
	require.Zero(t, a.Since)
	ask := func(p *testcluster.Agent) {
		known := a.Index
		a = testcluster.Get[answer](p, fmt.Sprintf("/v1/kv/changes/?recurse&since=%d&index=%d&wait=1m", known, known))
		require.Equal(t, known, a.Since, p.Name)
		require.Greater(t, a.Index, known, p.Name)
	}
	for _, p := range c.All() {
		c.Client.Must("PUT", "/v1/kv/changes/"+p.Name, nil)
		ask(p)
		require.Len(t, a.Changed, 1)
		require.Equal(t, "changes/"+p.Name, a.Changed[0].Key)
		require.Empty(t, a.Removed)
	}
	c.Client.Must("DELETE", "/v1/kv/changes/old", nil)
	ask(c.Servers[0])
	require.Equal(t, []map[string]string{{"Key": "changes/old"}}, a.Removed)
	c.Client.Must("DELETE", "/v1/kv/changes/server?recurse", nil)
	ask(c.Client)
	require.Equal(t, []map[string]string{{"Prefix": "changes/server"}}, a.Removed)
}
