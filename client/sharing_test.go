package client_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/client"
)

func TestRunningWatchesStayWhileOthersComeAndGo(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		endEarly := a.watch("/v1/kv/early")
		running := a.watchAll("running", 100, 0)
		a.pass(time.Second)
		endEarly()
		var late []string
		for i := range 500 {
			time.AfterFunc(2*time.Second, a.watch(fmt.Sprint("/v1/kv/short", i)))
			a.pass(10 * time.Millisecond)
			switch i {
			case 100:
				late = a.watchAll("late", 1, 0)
			case 300:
				a.change()
			}
		}
		a.requireCurrent(append(late, running...)...)
		require.Equal(t, 1, a.requests[running[0]], "the running stream was reopened")
		require.Less(t, a.requests[late[0]], 12)
		require.Less(t, a.peak, 16)

		a.pass(30 * time.Second)
		require.Equal(t, [2]int{1, 101}, [2]int{a.conns, a.reads}, "one stream is left, without the ended reads")
		before := a.requests[running[0]]
		a.change()
		a.pass(time.Minute)
		a.requireCurrent(append(late, running...)...)
		require.Equal(t, before, a.requests[running[0]], "a tidy stream was reopened")
	})
}

func TestWatchesBeyondOneStream(t *testing.T) {
	for name, c := range map[string]struct {
		prefix  string
		n       int
		pause   time.Duration
		streams int
	}{
		"many at once": {"a", 3000, 0, 3},
		"one by one":   {"a", 1100, 20 * time.Millisecond, 2},
		"long paths":   {strings.Repeat("&", 100), 250, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, a *playedAgent) {
				paths := a.watchAll(c.prefix, c.n, c.pause)
				a.change()
				a.pass(time.Second)
				a.requireCurrent(paths...)
				a.pass(30 * time.Second)
				require.Equal(t, c.streams, a.conns)
				require.Less(t, a.peak, 16)
				require.Zero(t, a.gets)
			})
		})
	}
}

func TestLastWatchClosesItsStream(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		end := a.watch("/v1/kv/a")
		a.pass(time.Second)
		require.Equal(t, 1, a.conns)
		end()
		a.pass(0)
		require.Zero(t, a.conns)
	})
}

func TestOnlyTheRefusedReadLeavesItsStream(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		paths := a.watchAll("a", 200, 0)
		a.watch("/v1/query/q/execute")
		paths = append(paths, a.watchAll("b", 300, 0)...)
		a.pass(time.Second)
		a.requireCurrent(paths...)
		require.Equal(t, 1, a.gets)
	})
}

func TestWatchesShareTheOnlyConnectionThatIsAllowed(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		a.maxConns = 1
		a.requireCurrent(a.watchAll("a", 5, time.Second)...)
		require.Zero(t, a.gets)
	})
}

func TestReadsBeyondTheLimitBecomeBlockingQueries(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		a.maxReads = 3
		paths := a.watchAll("a", 5, time.Second)
		a.change()
		a.pass(time.Second)
		a.requireCurrent(paths[:3]...)
		require.Equal(t, 2, a.gets)
	})
}

// A stream that is reopened may come to an agent that lags. Only a rebuilt cluster stays at a lower index.
func TestReopenedStreamWaitsForALaggingAgent(t *testing.T) {
	play(t, func(t *testing.T, a *playedAgent) {
		a.value = 5
		paths := a.watchAll("a", 2, time.Second)
		for a.requests[paths[0]] == 1 {
			a.pass(latency / 2)
		}
		a.value = 4
		a.pass(500 * time.Millisecond)
		require.Equal(t, "5", a.got[paths[0]])
		a.change()
		a.pass(2 * time.Second)
		a.requireCurrent(paths...)

		a.value = 0
		a.change()
		a.pass(2 * time.Second)
		a.requireCurrent(paths...)
	})
}

func TestWatchesShareTheOnlyConnectionOfTheTransport(t *testing.T) {
	t.Parallel()
	agent := start(t)
	put(t, agent, "a", "1")
	c := &client.Client{URL: agent.String(), HTTP: &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}}
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second) // before the periodic merge
	defer cancel()
	seen := make(chan struct{}, 8)
	for _, watches := range []int{1, 1, 3} {
		for range watches {
			go c.Follow(ctx, "/v1/kv/a", func(client.Answer) error {
				seen <- struct{}{}
				return nil
			})
			time.Sleep(20 * time.Millisecond) // so that each opens a stream
		}
		for range watches {
			select {
			case <-seen:
			case <-ctx.Done():
				require.Fail(t, "a watch waits for a connection")
			}
		}
	}
}
