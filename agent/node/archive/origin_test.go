package archive

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDatacentersOfConsul(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"dc1"}, restoreFile(t, newCluster(t), consul1_22).Datacenters())
}
