package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func withSyncSlots(reads, writes int) *ConsulAgents {
	a := newConsulAgents()
	a.SyncReads.SetLimit(reads)
	a.SyncWrites.SetLimit(writes)
	return a
}

// Agents complete their syncs before a watcher gets its list, even if it came before them.
func TestTheOrderOfAStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, begun := withSyncSlots(1, 1), make(chan string, 100)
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
				work("read", a.AdmitSyncRead, ticket)
				work(name, a.AdmitSyncWrite, ticket)
			}
		}
		arrive(agent("a"))
		arrive(func() { work("list", a.AdmitSyncRead, a.AwaitSyncs(t.Context())) })
		for _, name := range []string{"b", "c", "d", "e"} {
			arrive(agent(name))
		}
		time.Sleep(2 * time.Second)
		require.InDelta(t, 2*time.Second, a.SyncDelay(), float64(100*time.Millisecond))
		time.Sleep(time.Minute)
		require.Zero(t, a.SyncDelay())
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
		a, began := withSyncSlots(1, 0), time.Now()
		go a.AdmitSyncWrite(t.Context(), began)
		synctest.Wait()
		done, err := a.AdmitSyncRead(t.Context(), began.Add(time.Hour))
		require.NoError(t, err)
		done()
		require.Zero(t, time.Since(began), "a read does not wait for them")
		a.AwaitSyncs(t.Context())
		require.Equal(t, maxWatcherDelay, time.Since(began), "a watcher does not wait for ever")
	})
}

func TestGossipConnectionsAreBoundedAndShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, began := newConsulAgents(), time.Now()
		for port := range maxGossipConns {
			release, err := a.AdmitGossip(t.Context(), hostAddr(1, port))
			require.NoError(t, err)
			if port < 2 {
				time.AfterFunc(time.Second, release)
			}
		}
		for port := range maxGossipConns {
			go a.AdmitGossip(t.Context(), hostAddr(1, maxGossipConns+port))
		}
		synctest.Wait()
		_, err := a.AdmitGossip(t.Context(), hostAddr(2, 1))
		require.NoError(t, err, "it does not queue behind all connections of the other host")
		_, err = a.AdmitGossip(t.Context(), hostAddr(2, 2))
		require.ErrorIs(t, err, errGossipConns)
		require.Equal(t, time.Second+gossipConnTimeout, time.Since(began))
	})
}
