package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// The first intention about two services decides, whatever comes behind it. Those of other clusters do not count.
func TestNeighboursHaveTheirIntention(t *testing.T) {
	t.Parallel()
	all := []*intention{{SourceName: "web", DestinationName: "db", SourcePeer: "other", Action: "allow"},
		{SourceName: "web", DestinationName: "api", Permissions: []*entry.Permission{{}}},
		{SourceName: "*", DestinationName: "db", Action: "deny"}, {SourceName: "*", DestinationName: "*", Action: "allow"}}
	for _, c := range []struct {
		destination             string
		allowed, exact, looksIn bool
	}{{"db", false, false, false}, {"API", false, true, true}, {"cache", true, false, false}} {
		n := &neighbour{}
		n.setIntention(all, "Web", c.destination, false)
		require.Equal(t, c.allowed, n.Intention.Allowed, c.destination)
		require.Equal(t, c.exact, n.Intention.HasExact, c.destination)
		require.Equal(t, c.looksIn, n.Intention.HasPermissions, c.destination)
	}
	n := &neighbour{}
	n.setIntention(nil, "web", "db", true)
	require.True(t, n.Intention.Allowed && n.Intention.DefaultAllow)
}
