package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResponsesOfAFormerLifeArriveAndDoNoHarm(t *testing.T) {
	long(t)
	t.Parallel()
	r := presetSeed{"late", 2}.report(t)
	require.NoError(t, r.Err())
	require.Positive(t, r.Stats.Coverage["a response of a former life"])
}
