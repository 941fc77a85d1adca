package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIngressWithoutAnEntryHasNoLimits(t *testing.T) {
	t.Parallel()
	limits, health := new(Ingress).Limits()("web")
	require.Nil(t, limits)
	require.Nil(t, health)
}
