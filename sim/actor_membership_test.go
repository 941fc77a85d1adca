package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNobodyMustNoticeTheCrashOfTheOnlyHost(t *testing.T) {
	t.Parallel()
	o, err := readOptions(`"servers": 1, "seed": 1200`)
	require.NoError(t, err)
	require.Nil(t, Run(o, nil).Failure)
}
