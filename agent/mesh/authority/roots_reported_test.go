package authority

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestReportedSerialNumbers(t *testing.T) {
	t.Parallel()
	stored := []*catalog.Root{{ID: "ours", SerialNumber: math.MaxUint64}, {ID: "consul's", SerialNumber: 7}}
	require.Equal(t, []*catalog.Root{{ID: "ours", SerialNumber: 1<<31 - 1}, {ID: "consul's", SerialNumber: 7}},
		Reported(stored))
	require.Equal(t, uint64(math.MaxUint64), stored[0].SerialNumber)
}
