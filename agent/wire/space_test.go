package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/field"
)

// A server of concord.7 reports its space without the size of its state, in each response to a probe.
func TestSpaceOfAnEarlierReleaseIsRead(t *testing.T) {
	t.Parallel()
	var got Space
	c := field.Reader(field.Wire, []byte{0x97, 9, 0, 0, 0, 0, 0, 0xc3})
	c.Record(&got)
	require.NoError(t, c.End())
	require.True(t, got.Refusing)
}
