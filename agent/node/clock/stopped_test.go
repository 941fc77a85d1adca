package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
)

const year = 365 * 24 * time.Hour

// hear gives a clock the Date of a server, and returns by how much Elapsed has jumped.
func hear(c *Clock, date, now time.Duration) time.Duration {
	before := c.Elapsed(now)
	c.LearnDate(date, now)
	return c.Elapsed(now) - before
}

func TestAStopCountsOnce(t *testing.T) {
	t.Parallel()
	c := New(prng.New(1))
	c.Learn("a", time.Hour, 0)
	require.Zero(t, hear(&c, year, 0))
	require.Zero(t, hear(&c, 0, 0), "an earlier release tells none")
	require.Equal(t, time.Minute, hear(&c, year+time.Minute, 0))
	require.Equal(t, time.Hour, c.Of("a", 0), "an estimate is never too late")
	require.Equal(t, year+time.Minute, c.Date(0, year))
	require.Zero(t, hear(&c, year+time.Minute, 0))
}

func TestALongSilenceHidesNoStop(t *testing.T) {
	t.Parallel()
	c, day := New(prng.New(1)), 24*time.Hour
	hear(&c, year, 0)
	require.Zero(t, hear(&c, year+day+5*time.Second, day), "drift")
	require.Equal(t, 55*time.Second, hear(&c, year+2*day+time.Minute, 2*day))
}

func TestDatesThatDifferCountOnce(t *testing.T) {
	t.Parallel()
	c, jumped := New(prng.New(1)), time.Duration(0)
	for now := time.Duration(0); now < 5*time.Minute; now += time.Second {
		jumped += hear(&c, time.Hour+now, now) + hear(&c, 57*year+now, now)
	}
	require.Equal(t, mostStop, jumped)
}

func TestAWrongDateHidesNoLaterStop(t *testing.T) {
	t.Parallel()
	c := New(prng.New(1))
	hear(&c, 57*year, 0)
	require.Zero(t, hear(&c, year, dateKeptFor))
	require.Equal(t, time.Minute, hear(&c, year+time.Minute, dateKeptFor))
}

// Servers pass the date of another datacenter on to each other, and seldom hear from there.
func TestADateThatIsPassedOnDoesNotFallBehind(t *testing.T) {
	t.Parallel()
	a, b, jumped := New(prng.New(1)), New(prng.New(2)), time.Duration(0)
	for now := time.Duration(0); now < 10*time.Minute; now += time.Second {
		jumped += hear(&a, b.Date(now, year+now), now)
		hear(&b, a.Date(now, year+now), now)
		if now%(30*time.Second) == 0 {
			jumped += hear(&a, year+time.Minute+now, now)
		}
	}
	require.Equal(t, time.Minute, jumped)
}
