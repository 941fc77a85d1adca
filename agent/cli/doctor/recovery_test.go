package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoRecoveryBesideARunningServer(t *testing.T) {
	t.Parallel()
	faults := faulty(t)
	alone := faults["quorum-lost"].views[0]
	require.Contains(t, fmt.Sprint(Cluster(t.Context(), map[string]API{"1": alone})), "raft recover -data-dir")
	for name, other := range map[string]fake{
		"it has a leader":        sound(t, "b"),
		"it is another survivor": sound(t, "b", "/v1/status/leader", "10.0.0.1:8300", ""),
		"its key is refused":     {"/v1/agent/self": "403", "/v1/agent/ready": "key-refused"},
	} {
		found := fmt.Sprint(Cluster(t.Context(), map[string]API{"1": alone, "2": other}))
		require.NotContains(t, found, "raft recover", name)
		require.Contains(t, found, "Do not recover", name)
	}
}

func TestAnAgentThatCannotCheckTheTokenNamesTheCause(t *testing.T) {
	t.Parallel()
	for told, want := range map[string]string{"credentials-refused": "credentials-refused", "quorum-lost": "quorum-lost",
		"certificate-refused": "certificate-refused", "": "servers-unreachable", "unknown": "servers-unreachable"} {
		found := Cluster(t.Context(), map[string]API{"1": fake{"/v1/agent/self": "403", "/v1/agent/ready": told}})
		require.Len(t, found, 1)
		require.Equal(t, want, found[0].Name)
	}
}
