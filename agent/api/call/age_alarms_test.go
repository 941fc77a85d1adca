package call

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnAlarmEndsWithItsLastQuery(t *testing.T) {
	t.Parallel()
	var alarms ageAlarms
	_, first := alarms.watch(t.Context(), ageLimit{"dc1", time.Hour}, time.Now(), time.Now)
	_, second := alarms.watch(t.Context(), ageLimit{"dc1", time.Hour}, time.Now(), time.Now)
	first()
	require.Len(t, alarms.all, 1)
	second()
	require.Empty(t, alarms.all)
}
