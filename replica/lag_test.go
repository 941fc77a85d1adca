package replica

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// All machines are behind, so no change of the leader can help.
func TestNoOrderWaitsForTheMachine(t *testing.T) {
	for cost, why := range map[time.Duration]string{time.Second: machineBehind, time.Hour: machineStuck} {
		t.Run(cost.String(), func(t *testing.T) {
			withTimedCluster(t, timedPlain, func(c *timedCluster) {
				c.setCost(cost)
				c.a.fill(200)
				c.pass(4 * time.Second)
				for range maxReadRounds + 1 {
					require.ErrorContains(t, c.b.ask(&Request{kind: readRequest}, 10*ms), why)
				}
				require.Equal(t, why, c.b.server.status().Stalled)
				require.Contains(t, c.b.log.String(), why)
				require.ErrorContains(t, c.b.ask(&Request{kind: addRequest, address: "d"}, time.Second), "d is no voter yet")
				c.b.order(transferRequest, "c")
				c.c.order(transferRequest, "")
				c.a.order(transferRequest, "a")

				d := c.join("d")
				d.cost = cost
				c.b.order(addRequest, "d")
				d.kill()
				d.disk = emptyDisk()
				d.start()
				c.a.order(addRequest, "d")
				id := d.server.self.ID
				require.True(t, c.a.server.members().HasVoter(id))

				c.a.input(func() { c.a.server.onLost(id) })
				c.await(time.Second, "a demotion", func() bool { return !c.b.server.members().HasVoter(id) })

				d.kill()
				d.address = "e"
				env, cfg := d.environment()
				require.NoError(t, withFolder(env, cfg, (*folder).move))
				d.start()
				c.b.order(addRequest, "e")

				c.c.kill()
				c.b.order(removeRequest, "c")
				c.a.order(removeRequest, "a")
				c.c.start()
				c.pass(2 * time.Second)
				require.ErrorIs(t, c.a.failure, ErrRemoved)
				require.ErrorIs(t, c.c.failure, ErrRemoved)
				require.Equal(t, []string{"b", "e"}, c.b.server.status().Voters)
			})
		})
	}
}

func TestLeaderThatLagsHandsOver(t *testing.T) {
	for name, lag := range map[string]func(*timedCluster){
		"in its term": func(c *timedCluster) {
			c.a.order(transferRequest, "c")
			c.b.fill(300)
		},
		"before its election": func(c *timedCluster) { c.b.fill(300) },
		"beside another that lags": func(c *timedCluster) {
			c.a.order(transferRequest, "b")
			c.a.cost = c.c.cost
			c.b.fill(300)
		},
		"in a replay": func(c *timedCluster) {
			c.options.Raft.CacheBytes = 256 // the commit index is saved, so Raft does not hand out the backlog again
			c.c.kill()
			c.c.start()
			c.b.fill(300)
			c.pass(time.Minute)
			c.c.kill()
			c.c.start()
		},
		"behind a Restore": func(c *timedCluster) {
			c.b.fill(300)
			c.c.kill()
			c.c.disk = emptyDisk()
			c.c.start()
			c.a.order(addRequest, "c")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTimedCluster(t, timedPlain, func(c *timedCluster) {
				c.c.cost = 100 * ms
				lag(c)
				c.b.order(transferRequest, "c")
				term, duties := c.b.server.view.Term, 0
				for _, h := range c.hosts {
					ctx, cancel := context.WithCancelCause(t.Context())
					h.call(&Request{kind: leadRequest, term: term, tenure: &tenure{ctx, cancel}}, 0, func(error) { duties++ })
				}
				c.await(2*time.Second, "a duty runs", func() bool { return duties > 0 })
				require.Equal(t, machineBehind, c.c.server.status().Stalled)
				require.Contains(t, c.c.log.String(), "transferring leadership")
				c.pass(40 * time.Second)
				require.Equal(t, term+1, c.b.server.view.Term)
				require.Empty(t, c.c.server.status().Stalled)
			})
		})
	}
}

func TestLeaderStaysIfAllLag(t *testing.T) {
	for name, kind := range map[string]timedKind{"plain": timedPlain, "batching": timedBatching} {
		t.Run(name, func(t *testing.T) {
			withTimedCluster(t, kind, func(c *timedCluster) {
				term := c.a.server.view.Term
				c.setCost(100 * ms)
				c.a.cost = 110 * ms
				c.b.fill(200)
				c.pass(30 * time.Second)
				for size := 20; size < 200; size += 15 {
					require.NoError(t, c.a.ask(commandOf(size), 0))
				}
				require.Equal(t, term, c.a.server.view.Term)
			})
		})
	}
}
