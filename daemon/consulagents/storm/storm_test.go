package storm

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Agents complete their syncs before a watcher gets its list, even if it came before them.
func TestTheOrderOfAStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, begun := New(1, 1), make(chan string, 100)
		work := func(name string, enter func(context.Context, time.Time) (func(), error), ticket time.Time) {
			done, err := enter(t.Context(), ticket)
			require.NoError(t, err)
			begun <- name
			time.Sleep(time.Second)
			done()
		}
		arrive := func(f func()) {
			go f()
			time.Sleep(time.Millisecond)
		}
		agent := func(name string) func() {
			return func() {
				ticket := time.Now()
				work("read", o.Read, ticket)
				work(name, o.Write, ticket)
			}
		}
		arrive(agent("a"))
		arrive(func() { work("list", o.Read, o.Resume(t.Context())) })
		for _, name := range []string{"b", "c", "d", "e"} {
			arrive(agent(name))
		}
		time.Sleep(2 * time.Second)
		require.InDelta(t, 2*time.Second, o.Backlog(), float64(100*time.Millisecond))
		time.Sleep(time.Minute)
		require.Zero(t, o.Backlog())
		var order []string
		for len(begun) > 0 {
			if name := <-begun; name != "read" {
				order = append(order, name)
			}
		}
		require.Equal(t, []string{"a", "b", "c", "d", "e", "list"}, order)
	})
}

func TestWritesThatMakeNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, began := New(1, 0), time.Now()
		go o.Write(t.Context(), began)
		synctest.Wait()
		done, err := o.Read(t.Context(), began.Add(time.Hour))
		require.NoError(t, err)
		done()
		require.Zero(t, time.Since(began), "a read does not wait for them")
		o.Resume(t.Context())
		require.Equal(t, longestResume, time.Since(began), "a watcher does not wait for ever")
	})
}
