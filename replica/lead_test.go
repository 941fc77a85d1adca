package replica

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDutyRunsInEachOwnTerm(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		h := c.hook("b")
		c.startAll()
		c.lead("a")
		b := c.servers["b"]
		counts, causes, ended := make(chan int), make(chan error), make(chan error)
		go func() {
			ended <- b.Lead(context.Background(), func(ctx context.Context, term uint64) {
				n := -1
				_ = b.ReadStale(ctx, func() { n = h.n })
				if _, err := b.ApplyIn(ctx, term, nil); err != nil {
					t.Error(err)
				}
				counts <- n
				<-ctx.Done()
				causes <- context.Cause(ctx)
			})
		}()
		h.delay.Store(int64(time.Second))
		c.add("a", 5)
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "b"))
		require.Equal(t, 5, <-counts, "it has the commands of earlier terms")
		heal := c.net.Isolate("b")
		require.ErrorIs(t, <-causes, ErrNotLeader)
		heal()
		c.requireCount(6, abc...)
		require.NoError(t, b.Transfer(c.ctx(), "b"))
		require.Equal(t, 6, <-counts)
		require.GreaterOrEqual(t, c.status("b").Counters.LeaderChanges, uint64(3))
		c.stop("b")
		require.ErrorIs(t, <-causes, ErrStopped)
		require.ErrorIs(t, <-ended, ErrStopped)
	})
}

func TestDutyThatReturnsRunsOncePerTerm(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		calls := 0
		err := c.start("a", "a").Lead(c.ctx(), func(context.Context, uint64) { calls++ })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 1, calls)
	})
}

func TestCommandOfADeposedLeaderIsNeverApplied(t *testing.T) {
	// With many commands, the old leader learns of the next term from a snapshot.
	for name, meanwhile := range map[string]int{"log": 1, "snapshot": 100} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startAll()
				a, term := c.servers["a"], c.lead("a")
				heal, ctx, failed := c.net.Isolate("a"), c.ctx(), make(chan error)
				go func() {
					_, err := a.ApplyIn(ctx, term, nil)
					failed <- err
				}()
				pass(40 * time.Second)
				c.add("b", meanwhile)
				heal()
				err := <-failed
				require.ErrorIs(t, err, ErrNotLeader)
				require.NotErrorIs(t, err, ErrUnknownOutcome)
				c.requireCount(meanwhile, abc...)

				later := c.lead("a")
				for at, term := range map[string]uint64{"a": term, "b": later} {
					_, err = c.servers[at].ApplyIn(c.ctx(), term, nil)
					require.ErrorIs(t, err, ErrNotLeader)
				}
				_, err = a.ApplyIn(c.ctx(), 0, nil)
				require.ErrorContains(t, err, "no term 0")
				c.requireCount(meanwhile, abc...)
			})
		})
	}
}
