package program

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAUnitLimitsTheWaitForAdmission(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "unused")
	for _, none := range []string{"", "0"} {
		t.Setenv(admissionTimeout, none)
		limit, err := unitsLimit()
		require.NoError(t, err)
		require.Nil(t, limit.start())
	}
	for _, wrong := range []string{"90", "-1s"} {
		t.Setenv(admissionTimeout, wrong)
		_, err := unitsLimit()
		require.ErrorContains(t, err, "a duration such as 90s")
	}
}

func TestRepeatedWaitsEndTogether(t *testing.T) {
	t.Setenv(admissionTimeout, "90s")
	var limits [2]waitLimit
	for i := range limits {
		t.Setenv("RUNTIME_DIRECTORY", t.TempDir())
		var err error
		limits[i], err = unitsLimit()
		require.NoError(t, err)
		require.NoError(t, limits[i].noteExpiry())
	}
	synctest.Test(t, func(t *testing.T) {
		first := limits[0].start()
		time.Sleep(7 * time.Second)
		second := limits[1].start()
		require.WithinDuration(t, <-first, <-second, 0)

		time.Sleep(7 * time.Second)
		begun := time.Now()
		require.Equal(t, 90*time.Second, (<-limits[0].start()).Sub(begun), "a wait that follows no expiry is whole")
	})
}
