package authority

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"concord/agent/wire"
	"concord/catalog"
)

// allAtOnce makes requests at the same time, and returns how many have failed, and how long all took in a bubble's time.
func allAtOnce(t *testing.T, count int, ask func() error) (failed int64, took time.Duration) {
	var all sync.WaitGroup
	var failures atomic.Int64
	queue, began := newTurns(), time.Now()
	for range count {
		all.Go(func() {
			if queue.take(t.Context(), ask) != nil {
				failures.Add(1)
			}
		})
	}
	all.Wait()
	return failures.Load(), time.Since(began)
}

func TestManyLeafsComeAtTheRateOfTheAuthority(t *testing.T) {
	t.Parallel()
	for perSecond, s := range map[int]Settings{50: {CSRMaxPerSecond: 50}, 5: {CSRMaxPerSecond: 5},
		100: {CSRMaxConcurrent: 1}} {
		t.Run(fmt.Sprint(perSecond), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &Keeper{rate: rate.NewLimiter(rate.Inf, 1)}
				failed, took := allAtOnce(t, 1000, func() error {
					done, err := k.admit(t.Context(), &s)
					if err != nil {
						return &Refusal{&wire.Response{Code: wire.Busy}}
					}
					defer done()
					time.Sleep(10 * time.Millisecond)
					return nil
				})
				require.LessOrEqual(t, failed, int64(maxAsking), "only the last requests may see no other succeed")
				require.Less(t, took, 1000*time.Second/time.Duration(perSecond)+3*time.Second)
			})
		})
	}
}

func TestLeafsDoNotQueueInAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		failed, took := allAtOnce(t, 1000, func() error {
			time.Sleep(signTimeout)
			return &Refusal{&wire.Response{Code: wire.NoLeader}}
		})
		require.EqualValues(t, 1000, failed)
		require.Equal(t, 2*signTimeout, took)
	})
}

// A CA that signs nothing gets each request once, and slowly.
func TestRefusedLeafsAreNotRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		refuse := func() error {
			asked.Add(1)
			time.Sleep(time.Millisecond)
			return &Refusal{&wire.Response{Code: wire.Busy}}
		}
		_, took := allAtOnce(t, 10*maxAsking, refuse)
		require.EqualValues(t, 10*maxAsking, asked.Load())
		require.GreaterOrEqual(t, took, 9*longestQueue)
		_, took = allAtOnce(t, 1, refuse)
		require.Equal(t, time.Millisecond, took, "a single request holds up no other")
	})
}

// Callers share a request. It leaves the queue with the caller that made it, and the next caller makes another.
func TestACallerLeavesTheQueueOfLeafs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := NewLeafs(signer(func(req *wire.Request) *wire.Response {
			return &wire.Response{Code: wire.Denied, Err: req.Token}
		}), nil)
		for range maxAsking {
			l.turns.asking <- struct{}{}
		}
		ctx, leave := context.WithCancel(t.Context())
		ask := func(ctx context.Context, token string, old held) <-chan error {
			result := make(chan error, 1)
			go func() {
				_, err := l.replace(ctx, token, "web", &catalog.Root{}, old)
				result <- err
			}()
			synctest.Wait()
			return result
		}
		first, second := ask(ctx, "first", held{}), ask(t.Context(), "second", held{})
		leave()
		require.ErrorIs(t, <-first, context.Canceled)
		synctest.Wait()
		valid := held{leaf: &Leaf{ValidBefore: time.Now().Add(time.Hour)}}
		require.NoError(t, <-ask(t.Context(), "third", valid), "an old certificate stands in")
		<-l.turns.asking
		require.EqualError(t, <-second, "second")
	})
}
