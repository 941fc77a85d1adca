package admission

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// syncers are callers whose work takes some time.
type syncers struct {
	*ConsulAgents
	served chan string
}

func newSyncers(slots int) syncers { return syncers{withSyncSlots(slots, 0), make(chan string, 1000)} }

// call returns when the caller works or waits.
func (c syncers) call(ctx context.Context, name string, ticket time.Time, work time.Duration) {
	go func() {
		if release, err := c.AdmitSyncRead(ctx, ticket); err == nil {
			c.served <- name
			time.Sleep(work)
			release()
		}
	}()
	synctest.Wait()
}

// after returns who has got a slot since the last call.
func (c syncers) after(d time.Duration) (names string) {
	time.Sleep(d)
	for synctest.Wait(); len(c.served) > 0; {
		names += <-c.served
	}
	return names
}

func TestTheEarliestTicketsAreServedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, now := newSyncers(1), time.Now()
		for _, name := range "adcbe" {
			c.call(t.Context(), string(name), now.Add(time.Duration(name)), time.Second)
		}
		require.Equal(t, "a", c.after(0))
		require.Equal(t, "bc", c.after(2*time.Second))
		require.Equal(t, 2*time.Second, c.SyncDelay())
		require.Equal(t, "de", c.after(time.Minute))
		require.Zero(t, c.SyncDelay())
	})
}

func TestBlockedWorkLosesItsSlotOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSyncers(1)
		c.call(t.Context(), "a", time.Now(), time.Hour)
		c.call(t.Context(), "b", time.Now(), 0)
		require.Equal(t, "a", c.after(syncLease-1))
		require.Equal(t, "b", c.after(1))
		c.after(time.Hour)
		require.Zero(t, c.SyncReads.Used())
	})
}

func TestACallerThatGivesUpIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSyncers(1)
		impatient, giveUp := context.WithCancel(t.Context())
		c.call(t.Context(), "a", time.Now(), time.Second)
		c.call(impatient, "b", time.Now(), time.Second)
		c.call(t.Context(), "c", time.Now().Add(1), time.Second)
		giveUp()
		require.Equal(t, "ac", c.after(time.Minute))
		require.Zero(t, c.SyncReads.Used())
	})
}

func TestOverdueCallersGetEverySecondSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, early := newSyncers(1), time.Now()
		c.call(t.Context(), "a", early, time.Second)
		c.call(t.Context(), "y", early.Add(2), time.Second)
		c.call(t.Context(), "z", early.Add(1), time.Second)
		for range 2 * syncOverdue / time.Second {
			c.call(t.Context(), "a", early, time.Second)
		}
		require.Empty(t, strings.Trim(c.after(syncOverdue-1), "a"))
		require.Equal(t, "yaza", c.after(4*time.Second))
		c.after(time.Hour)
	})
}
