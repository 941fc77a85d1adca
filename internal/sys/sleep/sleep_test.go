package sleep

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// skewed moves only the monotonic reading of a time. Package time has no way to do so.
func skewed(moment time.Time, by time.Duration) time.Time {
	(*[2]int64)(unsafe.Pointer(&moment))[1] += int64(by)
	return moment
}

func TestEitherClockEndsTheWait(t *testing.T) {
	t.Parallel()
	now := time.Now()
	suspended, setBack := skewed(now, time.Hour), skewed(now.Add(time.Hour), -time.Hour)
	require.Positive(t, time.Until(suspended))
	require.LessOrEqual(t, Left(suspended), time.Duration(0))
	require.LessOrEqual(t, Left(setBack), time.Duration(0))
	require.Greater(t, Left(now.Add(time.Hour)), 30*time.Minute)
	require.Positive(t, Toward(now.Add(time.Hour)))
	require.LessOrEqual(t, Toward(now.Add(time.Hour)), time.Second)
}
