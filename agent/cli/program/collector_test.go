package program

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGarbageFollowsWhatIsScanned(t *testing.T) {
	t.Parallel()
	const MiB = 1 << 20
	require.Equal(t, 200, gcPercent(0, 0), "before the first collection")
	require.Equal(t, 200, gcPercent(6*MiB, 4*MiB), "a client agent")
	require.Equal(t, 50, gcPercent(48*MiB, 4*MiB), "memtables and blocks")
	require.Equal(t, 25, gcPercent(1000*MiB, 4*MiB), "large responses")
	require.Equal(t, 180, gcPercent(100*MiB, 90*MiB), "records and stacks")
}

func TestARushOfAllocationsGetsMoreGarbage(t *testing.T) {
	t.Parallel()
	const MiB = 1 << 20
	require.Zero(t, rushPercent(50*MiB, 60*MiB, 200), "small writes")
	require.Equal(t, 200, rushPercent(50*MiB, 200*MiB, 8000), "large values")
	require.Less(t, rushPercent(50*MiB, 300*MiB, 300), gcPercent(50*MiB, 0), "a bulk load of small keys")
	require.Equal(t, 320, rushPercent(50*MiB, 5000*MiB, 8000), "it is bounded")
}
