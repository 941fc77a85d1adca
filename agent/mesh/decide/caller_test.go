package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// ACL rules protect a name in capitals, too, but not one with a long s. So that is another service.
func TestCallersAreNamedAsInACLs(t *testing.T) {
	t.Parallel()
	allowed := state.Intention{Source: entry.Source{Name: "secret", Action: "allow"}}
	r, err := NewRules("db", state.Access{Intentions: []state.Intention{allowed}})
	require.NoError(t, err)
	require.True(t, r.Connect(Caller{Service: "SECRET"}, false).Allowed)
	require.False(t, r.Connect(Caller{Service: "\u017fecret"}, false).Allowed)
}
