package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTokensOfALostPrimaryAreNoStrays(t *testing.T) {
	t.Parallel()
	primary := sound(t, "a", "/v1/acl/tokens?dc=dc2", `[`, `[{"AccessorID":"kept"},`,
		"/v1/internal/config-replication?dc=dc2", "", `{"LostCluster":"A"}`)
	found := Cluster(t.Context(), map[string]API{"a": primary})
	require.Len(t, found, 1)
	require.Contains(t, fmt.Sprint(found), "dc1 has lost its data, so dc2 keeps")
}
