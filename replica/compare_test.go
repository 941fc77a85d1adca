package replica

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

// startVoters starts a server for each letter, of which a leads. None takes a snapshot.
func (c *cluster) startVoters(letters string) {
	c.options.SnapshotBytes = 1 << 20
	names := strings.Split(letters, "")
	for _, name := range names {
		c.start(name, names...)
	}
	c.lead("a")
	c.requireCount(0, names...)
}

// differ applies a command whose result has a suffix at some servers, and then one whose stamp shows that.
func (c *cluster) differ(suffixes map[string]string) {
	for _, wrong := range []int{1, 0} {
		for name, suffix := range suffixes {
			require.NoError(c.t, c.servers[name].Read(c.ctx(), func() { c.counters[name].suffix = strings.Repeat(suffix, wrong) }))
		}
		_, _ = c.servers["a"].Apply(c.ctx(), nil) // it may stop before it responds
	}
	pass(time.Second / 2)
}

func (c *cluster) requireDiverged(names ...string) {
	c.t.Helper()
	for _, name := range names {
		_, err := c.servers[name].Status(c.ctx())
		require.ErrorIs(c.t, err, ErrStopped, name)
		require.ErrorIs(c.t, c.servers[name].Wait(), ErrDiverged, name)
	}
}

func (c *cluster) restartAll(names ...string) {
	for _, name := range names {
		c.stop(name)
	}
	for _, name := range names {
		c.start(name, abc...)
	}
}

func TestWhoStopsAtADifference(t *testing.T) {
	t.Parallel()
	type suffixes = map[string]string
	for name, tt := range map[string]struct {
		voters string
		wrong  suffixes
		stop   string
	}{
		"the leader":                  {"abc", suffixes{"a": "!"}, "a"},
		"a follower":                  {"abc", suffixes{"b": "!"}, "b"},
		"the nonvoter":                {"abc", suffixes{"n": "!"}, "n"},
		"the leader and the nonvoter": {"abc", suffixes{"a": "!", "n": "!"}, "an"},
		"two of five alike":           {"abcde", suffixes{"a": "!", "b": "!"}, "ab"},
		"two of five differently":     {"abcde", suffixes{"a": "!", "b": "?"}, "ab"},
		"all three":                   {"abc", suffixes{"a": "!", "b": "?"}, "bcn"},
		"one of two":                  {"ab", suffixes{"a": "!"}, "bn"},
		"a sole voter":                {"a", suffixes{"a": "!"}, "n"},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startVoters(tt.voters)
				c.nonvoters["n"] = true
				c.start("n", "a")
				c.requireCount(0, "n")
				c.differ(tt.wrong)
				pass((doubtTimeouts + 3) * time.Second)
				for name := range c.servers {
					if strings.Contains(tt.stop, name) {
						c.requireDiverged(name)
					} else {
						require.Empty(t, c.status(name).Stalled, name)
						require.EqualValues(t, 2, c.status(name).Commands, name)
					}
				}
			})
		})
	}
}

// A replay repairs a machine in memory. A durable one keeps what it has done.
func TestRestartAfterAVerdict(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.differ(map[string]string{"a": "!"})
		c.requireDiverged("a")
		c.restartAll(abc...)
		c.add("b", 2)
		c.requireCount(4, "b", "c")
		if pass(2 * time.Second); c.durable {
			c.requireDiverged("a")
			c.wipe("a")
			c.start("a", abc...)
		}
		c.requireCount(4, "a")
	})
}

func TestReplaysOverruleNoVerdict(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.differ(map[string]string{"b": "!", "c": "!"})
		c.requireDiverged("a")
		c.requireStopsAgain(abc...)
		c.options.AllowDivergence = true
		c.restartAll(abc...)
		c.add("a", 2)
		pass(3 * time.Second)
		c.requireCount(4, abc...)
	})
}

func TestVerdictOutlivesTheVotersResults(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.differ(map[string]string{"a": "!"})
		c.options.SnapshotBytes = 1 << 10
		c.restartAll("c")
		c.addSlowly("c", 30)
		require.NotZero(t, c.status("c").Counters.Snapshots)
		c.restartAll("b", "c")
		c.requireCount(32, "b", "c")
	})
}

func TestRemovalDoesNotCountOnAServerInDoubt(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		slow := c.hook("c")
		c.startVoters("abc")
		slow.delay.Store(int64(4 * time.Second))
		c.differ(map[string]string{"b": "!"})
		require.Error(t, c.servers["a"].Remove(c.ctx(), "c"))
		c.requireDiverged("b")
		c.requireCount(2, "a", "c")
	})
}

// No stamp covers the last command, so nobody knows of the difference when the removal begins.
func TestRemovalComparesTheLastResults(t *testing.T) {
	for _, roles := range []string{"bca", "bac", "abc"} {
		wrong, leaving, third := roles[:1], roles[1:2], roles[2:]
		t.Run(wrong+" differs and "+leaving+" is to leave", func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startVoters("abc")
				require.NoError(t, c.servers[wrong].Read(c.ctx(), func() { c.counters[wrong].suffix = "!" }))
				_, err := c.servers["a"].Apply(c.ctx(), nil)
				require.NoError(t, err)
				pass(time.Minute)

				require.ErrorContains(t, c.servers[third].Remove(c.ctx(), leaving), "a quorum of the remaining voters")
				c.requireDiverged(wrong)
				require.NoError(t, c.servers[third].Remove(c.ctx(), wrong))
				_, err = c.servers[third].Apply(c.ctx(), nil)
				require.NoError(t, err)
				c.requireCount(2, leaving, third)
			})
		})
	}
}

func TestDoubtWhileTheThirdServerIsDown(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*cluster){
		"it returns": func(c *cluster) {
			c.start("c", abc...)
			c.requireCount(2, "b", "c")
			pass(time.Second)
			c.requireDiverged("a")
		},
		"it stays down": func(c *cluster) {
			pass(doubtTimeouts * time.Second)
			c.requireDiverged("b")
			c.requireStopsAgain("a", "b")
			require.ErrorContains(c.t, c.servers["a"].Wait(), "AllowDivergence")
			c.options.AllowDivergence = true
			c.restartAll("a", "b")
			c.requireCount(2, "a", "b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startVoters("abc")
				c.stop("c")
				pass(2 * time.Second)
				c.differ(map[string]string{"a": "!"})
				for _, r := range []*Replica{c.servers["a"], c.servers["b"]} {
					for _, call := range []func(context.Context) error{
						func(ctx context.Context) error { _, err := r.Apply(ctx, nil); return err },
						func(ctx context.Context) error { return r.Read(ctx, func() {}) },
						func(ctx context.Context) error { return r.ReadStale(ctx, func() {}) },
						func(ctx context.Context) error { return r.Backup(ctx, io.Discard) },
					} {
						ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
						require.ErrorContains(t, call(ctx), resultsDisputed)
						cancel()
					}
				}
				end(c)
			})
		})
	}
}

func TestDoubtWaitsForAVoterThatCatchesUp(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.hook("c").delay.Store(int64(time.Second))
		c.startVoters("abc")
		c.add("a", 2*doubtTimeouts)
		c.differ(map[string]string{"a": "!"})
		c.requireCount(2*doubtTimeouts+2, "b", "c")
		pass(time.Second)
		c.requireDiverged("a")
	})
}

// The third server does not vote, so the doubt lasts.
func TestLeaderGoesOnBesideADoubt(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.restartWithoutPolls("c")
		c.differ(map[string]string{"b": "!"})
		require.Equal(t, resultsDisputed, c.status("b").Stalled)
		c.add("a", 1)
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "b"))
		pass(2 * time.Second)
		require.Contains(t, []string{"a", "c"}, c.status("a").Leader, "a leader in doubt hands over")
		require.NoError(t, c.servers["a"].Remove(c.ctx(), "b"))
		c.requireCount(3, "a", "c")
	})
}

func TestSnapshotInDoubtIsNotSent(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.lead("a")
		c.requireCount(0, abc...)
		c.stop("c")
		c.addSlowly("b", 60)
		require.NoError(t, c.servers["b"].Read(c.ctx(), func() { c.counters["b"].suffix = "!" }))
		for range 2 {
			_, err := c.servers["a"].Apply(c.ctx(), make([]byte, 2*c.options.SnapshotBytes))
			require.NoError(t, err)
			pass(time.Second / 2)
		}
		c.stop("a")
		c.start("c", abc...)
		pass(5 * time.Second)
		require.Equal(t, "b", c.status("c").Leader)
		require.Zero(t, c.status("c").Commands)
	})
}

// abstainer is the endpoint of a server that ignores the controls about results, as concord.4 does.
type abstainer struct {
	deafEndpoint
	ignored atomic.Int64
}

func (p *abstainer) Start(h transport.Handler) {
	p.handler = h
	p.Endpoint.Start(p)
}

func (p *abstainer) Deliver(e transport.Envelope) {
	if bytes.Contains(e.Payload, []byte(`"Vote"`)) || bytes.Contains(e.Payload, []byte(`"Verdicts"`)) {
		p.ignored.Add(1)
	} else {
		p.deafEndpoint.Deliver(e)
	}
}

func (c *cluster) restartWithoutPolls(name string) *abstainer {
	c.stop(name)
	cfg := c.config(name, abc...)
	endpoint := &abstainer{deafEndpoint: deafEndpoint{Endpoint: cfg.Transport}}
	cfg.Transport = endpoint
	r, err := Start(cfg)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, r.Close()) })
	c.servers[name] = r
	c.requireCount(0, name)
	return endpoint
}

func TestLeaderThatIgnoresAVerdictIsDeposed(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		endpoint := c.restartWithoutPolls("a")
		c.lead("a")
		c.differ(map[string]string{"a": "!"})
		pass(2 * time.Second)
		require.NotZero(t, endpoint.ignored.Load())
		require.Contains(t, []string{"b", "c"}, c.status("a").Leader)
	})
}

// In a rollout of new results, the last server with the old ones may be the leader.
func TestServersThatAllowDivergenceOutvoteNobody(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.options.AllowDivergence = true
		c.restartAll("b", "c")
		c.lead("a")
		c.differ(map[string]string{"b": "!", "c": "!"})
		c.requireCount(2, abc...)
	})
}
