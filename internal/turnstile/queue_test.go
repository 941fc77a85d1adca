package turnstile

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// crowd is callers whose work takes some time.
type crowd struct {
	*Queue
	served chan string
}

func newCrowd(places int) crowd { return crowd{NewQueue(places), make(chan string, 1000)} }

// call returns when the caller works or waits.
func (c crowd) call(ctx context.Context, name string, ticket time.Time, work time.Duration) {
	go func() {
		if leave, err := c.Enter(ctx, ticket); err == nil {
			c.served <- name
			time.Sleep(work)
			leave()
		}
	}()
	synctest.Wait()
}

// after returns who has got a place since the last call.
func (c crowd) after(d time.Duration) (names string) {
	time.Sleep(d)
	for synctest.Wait(); len(c.served) > 0; {
		names += <-c.served
	}
	return names
}

func TestAQueueServesTheEarliestTicketsInItsPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, now := newCrowd(1), time.Now()
		for _, name := range "adcbe" {
			c.call(t.Context(), string(name), now.Add(time.Duration(name)), time.Second)
		}
		require.Equal(t, "a", c.after(0))
		require.Equal(t, "bc", c.after(2*time.Second))
		require.Equal(t, 2*time.Second, c.Delay())
		require.Equal(t, "de", c.after(time.Minute))
		require.Zero(t, c.Delay())
	})
}

func TestBlockedWorkLosesItsPlaceOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(1)
		c.call(t.Context(), "a", time.Now(), time.Hour)
		c.call(t.Context(), "b", time.Now(), 0)
		require.Equal(t, "a", c.after(longestStay-1))
		require.Equal(t, "b", c.after(1))
		c.after(time.Hour)
		require.Equal(t, 1, c.free)
	})
}

func TestACallerThatGivesUpIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(1)
		impatient, giveUp := context.WithCancel(t.Context())
		c.call(t.Context(), "a", time.Now(), time.Second)
		c.call(impatient, "b", time.Now(), time.Second)
		c.call(t.Context(), "c", time.Now().Add(1), time.Second)
		giveUp()
		require.Equal(t, "ac", c.after(time.Minute))
		require.Equal(t, 1, c.free)
	})
}

func TestOverdueCallersGetEverySecondPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, early := newCrowd(1), time.Now()
		c.call(t.Context(), "a", early, time.Second)
		c.call(t.Context(), "y", early.Add(2), time.Second)
		c.call(t.Context(), "z", early.Add(1), time.Second)
		for range 2 * overdue / time.Second {
			c.call(t.Context(), "a", early, time.Second)
		}
		require.Empty(t, strings.Trim(c.after(overdue-1), "a"))
		require.Equal(t, "yaza", c.after(4*time.Second))
		c.after(time.Hour)
	})
}
