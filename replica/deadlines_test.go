package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

type tally struct{ done, unknown, refused int }

func (n *tally) count(err error) {
	switch {
	case err == nil:
		n.done++
	case errors.Is(err, ErrUnknownOutcome):
		n.unknown++
	default:
		n.refused++
	}
}

func (h *timedHost) burst(commands int, timeout time.Duration) (n tally) {
	for range commands {
		h.call(commandOf(1), timeout, n.count)
	}
	h.pass(timeout + ms)
	return n
}

// overload is a load on machines that apply 100 commands a second.
type overload struct {
	kind               timedKind
	at                 []int // the hosts of the callers
	bursts             time.Duration
	timeouts           []time.Duration
	sizes              []int // of the commands, 10 on average
	transaction, delay time.Duration
	bound, wasFast     bool
	unknown            int // how many outcomes may be
}

func TestOverloadKeepsTheCapacity(t *testing.T) {
	all := []int{0, 1, 2}
	for name, o := range map[string]overload{
		"leader":            {},
		"follower":          {at: []int{1}},
		"all":               {at: all},
		"far":               {at: all, delay: 40 * ms, unknown: 30},
		"bursts":            {bursts: 2 * time.Second},
		"bursts at all":     {bursts: 2 * time.Second, at: all},
		"mixed deadlines":   {timeouts: []time.Duration{200 * ms, time.Second, 5 * time.Second}, unknown: 10},
		"varying cost":      {sizes: []int{1, 5, 10, 24}},
		"rare cost":         {sizes: []int{1, 1, 1, 1, 1, 1, 1, 1, 1, 91}, unknown: 10},
		"ApplyIn":           {bound: true},
		"slowdown":          {wasFast: true, unknown: 60},
		"batching":          {kind: timedBatching, transaction: 20 * ms},
		"batching, at all":  {kind: timedBatching, transaction: 20 * ms, at: all},
		"batching, varying": {kind: timedBatching, sizes: []int{1, 5, 10, 24}},
		"durable":           {kind: timedDurable, transaction: 2 * ms},
	} {
		for _, rate := range tier.Size([]int{200}, []int{120, 200, 500, 2000}) {
			t.Run(fmt.Sprint(name, " ", rate), func(t *testing.T) {
				withTimedCluster(t, o.kind, func(c *timedCluster) { o.run(c, rate) })
			})
		}
	}
}

func (o overload) run(c *timedCluster, rate int) {
	for i := 0; o.wasFast && i < 100; i++ {
		c.a.burst(50, 20*ms)
	}
	for _, h := range c.hosts {
		h.cost, h.transaction = ms, o.transaction
	}
	c.net.Quality.Latency += o.delay
	var n tally
	term, before, seconds := c.a.server.view.Term, c.a.server.applied.Commands, 12
	for i := range rate * seconds {
		q, at := commandOf(pickOr(c, o.sizes, 10)), time.Duration(i)*time.Second/time.Duration(rate)
		if o.bound {
			q.term = term
		}
		c.time.After(at.Truncate(o.bursts), "call", 0, func() {
			c.hosts[pickOr(c, o.at, 0)].call(q, pickOr(c, o.timeouts, 2*time.Second), n.count)
		})
	}
	c.pass(time.Duration(seconds+6) * time.Second)
	c.t.Logf("%+v", n)
	require.GreaterOrEqual(c.t, n.done, 85*seconds)
	require.LessOrEqual(c.t, n.unknown, o.unknown)
	require.EqualValues(c.t, n.done+n.unknown, c.a.server.applied.Commands-before, "no refused command is applied")
	require.Equal(c.t, term, c.a.server.view.Term)
}

func pickOr[T any](c *timedCluster, list []T, otherwise T) T {
	if len(list) == 0 {
		return otherwise
	}
	return pick(c.rng, list)
}

func TestTimelyCommandsAreNotRefused(t *testing.T) {
	for name, prepare := range map[string]func(*timedCluster){
		"a burst that just fits": func(c *timedCluster) { c.setCost(10 * ms) },
		"others lag": func(c *timedCluster) {
			c.a.cost, c.c.cost = time.Second, time.Second
			c.b.fill(100)
		},
		"the machine has recovered": func(c *timedCluster) {
			c.setCost(3 * time.Second)
			c.b.fill(10)
			c.pass(31 * time.Second)
			c.setCost(ms)
			c.net.Quality.Latency = 20 * ms
		},
		"the machine is about to recover": func(c *timedCluster) {
			c.setCost(time.Second)
			c.b.fill(100)
			c.pass(5 * time.Second)
			c.setCost(ms)
		},
		"after one slow command": func(c *timedCluster) {
			c.setCost(5 * ms)
			require.NoError(c.t, c.b.ask(commandOf(2000), 0))
		},
		"during one slow command": func(c *timedCluster) {
			c.setCost(ms)
			c.b.fill(20)
			c.b.call(commandOf(5000), 0, func(error) {})
			c.pass(3500 * ms)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTimedCluster(t, timedPlain, func(c *timedCluster) {
				prepare(c)
				require.Equal(t, tally{done: 185}, c.b.burst(185, 2*time.Second))
			})
		})
	}
}

func TestBurstSharesSlowTransactions(t *testing.T) {
	for _, transaction := range []time.Duration{10 * ms, 100 * ms, 300 * ms} {
		t.Run(transaction.String(), func(t *testing.T) {
			withTimedCluster(t, timedBatching, func(c *timedCluster) {
				c.a.transaction = transaction
				for range 2 {
					for range 70 {
						require.NoError(t, c.a.ask(commandOf(1), 2*time.Second))
					}
					require.Equal(t, tally{done: 500}, c.a.burst(500, 2*time.Second))
				}
			})
		})
	}
}

func TestBurstWithoutTimeForSteps(t *testing.T) {
	for _, earlier := range []int{0, 5, 70} {
		for name, o := range map[string]overload{
			"far":      {delay: 40 * ms},
			"batching": {kind: timedBatching, transaction: 100 * ms},
		} {
			t.Run(fmt.Sprint(name, " ", earlier), func(t *testing.T) {
				withTimedCluster(t, o.kind, func(c *timedCluster) {
					c.net.Quality.Latency += o.delay
					c.b.transaction = o.transaction
					for range earlier {
						require.NoError(t, c.b.ask(commandOf(1), time.Second))
					}
					require.Equal(t, tally{done: 1000}, c.b.burst(1000, 450*ms))
				})
			})
		}
	}
}

func TestBurstSharesTheWaitForARead(t *testing.T) {
	for _, concurrent := range []bool{false, true} {
		t.Run(fmt.Sprint(concurrent), func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.options = Options{ConcurrentReads: concurrent}
				c.startVoters("abc")
				b := c.servers["b"]
				var callers sync.WaitGroup
				defer callers.Wait()
				callers.Go(func() {
					for range 100 {
						assert.NoError(t, b.ReadStale(c.ctx(), func() { pass(20 * ms) }))
					}
				})
				for range 40 {
					pass(ms)
					c.add("b", 1)
				}
				for range 500 {
					callers.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 200*ms)
						defer cancel()
						_, err := b.Apply(ctx, nil)
						assert.NoError(t, err)
					})
				}
			})
		})
	}
}

// Each caller waits for its last command, so the lag stays at 1.7 s.
func TestSteadyLagWithinTheDeadlineRefusesNothing(t *testing.T) {
	withTimedCluster(t, timedPlain, func(c *timedCluster) {
		c.setCost(10 * ms)
		var failure error
		var again func(error)
		again = func(err error) {
			failure = cmp.Or(failure, err)
			c.a.call(commandOf(1), 2*time.Second, again)
		}
		for range 170 {
			again(nil)
		}
		c.pass(5 * time.Second)
		require.Equal(t, tally{refused: 200}, c.a.burst(200, time.Second))
		c.pass(5 * time.Second)
		require.NoError(t, failure)
	})
}

func TestHeldCommandsBlockNoOthers(t *testing.T) {
	withTimedCluster(t, timedPlain, func(c *timedCluster) {
		c.setCost(100 * ms)
		c.a.fill(100)
		c.pass(time.Second)
		bound := commandOf(1)
		bound.term = c.a.server.view.Term
		var err error
		c.a.call(bound, 2*time.Second, func(e error) { err = e })
		var n tally
		c.a.call(commandOf(1), 0, n.count)
		c.a.call(commandOf(1), 15*time.Second, n.count)
		c.b.order(transferRequest, "b")
		c.pass(15 * time.Second)
		require.ErrorIs(t, err, ErrNotLeader)
		require.Equal(t, tally{done: 2}, n)
	})
}

func TestDeadlineOfAContextReachesTheServer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.hook("a").delay.Store(int64(time.Second))
		a := c.start("a", "a")
		c.add("a", 2)
		go c.add("a", 1)
		pass(100 * ms)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*ms)
		defer cancel()
		_, err := a.Apply(ctx, nil)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, notInTime)
		require.NotErrorIs(t, err, ErrUnknownOutcome)
		c.requireCount(3, "a")
	})
}
