package replica

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/gossip"
	gossiprunner "concord/gossip/runner"
	"concord/protocol"
	"concord/store/files"
	"concord/swim"
	"concord/transport"
)

// The log keeps entries that the snapshot contains, and the machine still has its state.
func TestRestartAppliesNothingTwice(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		for i, name := range abc {
			c.addSlowly(name, 50)
			c.stop(name)
			c.start(name, abc...)
			c.requireCount(50*(i+1), abc...)
			require.Greater(t, c.status(name).Raft.FirstIndex, uint64(10), "the log is compacted")
		}
	})
}

func TestConcurrentCommandsShareEntries(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		var results sync.Map
		var callers sync.WaitGroup
		ctx := c.ctx()
		for i := range 300 { // they wait for the first leader together
			callers.Go(func() {
				result, err := c.servers[abc[i%3]].Apply(ctx, nil)
				_, seen := results.LoadOrStore(string(result), true)
				if err != nil || seen {
					t.Errorf("result %q, seen before: %t, error: %v", result, seen, err)
				}
			})
		}
		callers.Wait()
		c.requireCount(300, abc...)
		require.Less(t, c.status("a").Raft.LastIndex, uint64(20))
	})
}

func TestLostDiskIsReadmitted(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("a", 100)
		for _, name := range abc {
			c.wipe(name)
			c.start(name, abc...)
			c.requireCount(100, name)
			require.NoError(t, c.servers[name].Add(c.ctx(), name))
			pass(10 * time.Second)
			require.Equal(t, abc, c.status(name).Voters)
			require.True(t, c.status(name).Raft.Config.HasVoter(c.status(name).Raft.ID))
		}
	})
}

func TestSolePeerDoesNotFormASecondCluster(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for _, name := range abc {
			require.NoError(t, c.start(name, "a").Add(c.ctx(), name))
		}
		c.add("b", 3)
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		c.wipe("a")
		c.start("a", "a")
		c.requireCount(3, abc...)
	})
}

func TestRemovedServersAreTold(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		d := c.start("d")
		require.NoError(t, c.servers["b"].Add(c.ctx(), "d"))
		c.stop("c")
		require.NoError(t, d.Remove(c.ctx(), "c"))
		require.ErrorIs(t, d.Remove(c.ctx(), "c"), ErrUnknownServer)
		require.ErrorIs(t, c.start("c", abc...).Wait(), ErrRemoved, "it was down at the time")

		require.NoError(t, d.Transfer(c.ctx(), "a"))
		require.NoError(t, c.servers["a"].Remove(c.ctx(), "a"), "the leader removes itself")
		require.ErrorIs(t, c.servers["a"].Wait(), ErrRemoved)
		_, err := c.servers["a"].Apply(c.ctx(), nil)
		require.ErrorIs(t, err, ErrStopped)
		require.NotErrorIs(t, err, ErrUnknownOutcome)

		require.NoError(t, d.Remove(c.ctx(), "b"))
		require.ErrorContains(t, d.Remove(c.ctx(), "d"), "last voter")
		require.ErrorContains(t, d.Transfer(c.ctx(), ""), "no other voter")
		c.add("d", 1)
	})
}

func TestChangesDoNotStopTheCluster(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		a := c.servers["a"]
		require.NoError(t, a.Transfer(c.ctx(), "a"))
		c.stop("c")
		pass(2 * time.Second)
		term := c.status("a").Raft.Term
		require.ErrorContains(t, a.Remove(c.ctx(), "b"), "quorum of the remaining voters")
		require.ErrorContains(t, a.Transfer(c.ctx(), "c"), "c must be a voter that responds")
		require.ErrorContains(t, a.Add(c.ctx(), "nobody"), "nobody is no voter yet")
		c.add("b", 1)
		require.Equal(t, term, c.status("a").Raft.Term)
		require.NoError(t, a.Transfer(c.ctx(), ""))
		require.Equal(t, "b", c.status("a").Leader)
	})
}

func TestRolledBackVoterIsDemotedUntilItHasCaughtUp(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		c.requireCount(0, abc...)
		c.stop("c")
		backup, dir := t.TempDir(), filepath.Join(c.dir, "c")
		require.NoError(t, os.CopyFS(backup, os.DirFS(dir)))
		c.start("c", abc...)
		c.add("c", 5)
		c.wipe("c")
		require.NoError(t, os.CopyFS(dir, os.DirFS(backup)))
		c.start("c", abc...)
		pass(time.Second)
		require.Equal(t, []string{"c"}, c.status("a").Nonvoters)
		require.NoError(t, c.servers["a"].Add(c.ctx(), "c"))
		c.requireCount(5, abc...)
	})
}

func TestOutcomeOfAnInterruptedCall(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		b := c.servers["b"]
		require.NoError(t, b.Transfer(c.ctx(), "a"))
		c.requireCount(0, "b")
		heal := c.net.Isolate("b")
		_, err := b.Apply(c.ctx(), nil)
		require.ErrorIs(t, err, ErrUnknownOutcome)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		_, err = b.Apply(c.ctx(), nil)
		require.NotErrorIs(t, err, ErrUnknownOutcome, "it knew no leader")
		require.ErrorContains(t, err, "there is no leader")
		require.Error(t, b.Read(c.ctx(), func() { t.Error("a read ran after its caller gave up") }))
		require.NoError(t, b.ReadStale(c.ctx(), func() {}))
		heal()
		c.requireCount(0, abc...)
	})
}

// The sender of a command may get its effect in a snapshot.
func TestResultsSurviveInSnapshots(t *testing.T) {
	for away, expired := range map[time.Duration]bool{40 * time.Second: false, 4 * time.Minute: true} {
		t.Run(away.String(), func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.start("a", abc...)
				deaf := &deafEndpoint{}
				cfg := c.config("b", abc...)
				deaf.Endpoint, cfg.Transport = cfg.Transport, deaf
				b, err := Start(cfg)
				require.NoError(t, err)
				defer b.Close()
				c.start("c", abc...)
				require.NoError(t, b.Read(c.ctx(), func() {}))
				require.NoError(t, b.Transfer(c.ctx(), "a"))
				deaf.deaf.Store(true)
				var result []byte
				var caller sync.WaitGroup
				caller.Go(func() { result, err = b.Apply(context.Background(), nil) })
				for range 400 {
					pass(away / 400)
					c.add("a", 1)
				}
				deaf.deaf.Store(false)
				caller.Wait()
				if c.requireCount(401, "a"); expired {
					require.ErrorIs(t, err, ErrUnknownOutcome)
				} else {
					require.NoError(t, err)
					require.Equal(t, "1", string(result))
				}
			})
		})
	}
}

func TestLargeCommandsAndSnapshots(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.counters["a"] = &counter{padding: strings.Repeat("x", 3<<20)}
		c.startAll()
		_, err := c.servers["b"].Apply(c.ctx(), make([]byte, MaxCommandBytes))
		require.NoError(t, err)
		_, err = c.servers["b"].Apply(c.ctx(), make([]byte, MaxCommandBytes+1))
		require.ErrorIs(t, err, ErrTooLarge)
		c.requireCount(1, abc...)
	})
}

func TestDivergenceStopsAServer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.counters["c"] = &counter{suffix: "!"}
		c.startAll()
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		c.add("a", 2)
		require.ErrorIs(t, c.servers["c"].Wait(), ErrDiverged)
		c.options.AllowDivergence = true
		c.start("c", abc...)
		c.add("c", 2)
		c.requireCount(4, abc...)
	})
}

func TestWaitingCallsSayWhy(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("y", "y", "z")
		for why, r := range map[string]*Replica{
			"has no Peers":                  c.start("p"),
			"[w] have not responded":        c.start("q", "q", "w"),
			`include this server's address`: c.start("r", "w"),
			"need the same Peers":           c.start("x", "x", "y"),
		} {
			require.ErrorContains(t, r.Read(c.ctx(), func() {}), why)
		}
	})
}

func TestWrongStartsAreRefused(t *testing.T) {
	flip := func(name string) error {
		p, err := os.ReadFile(name)
		if err == nil {
			p[len(p)/8] ^= 1
			err = os.WriteFile(name, p, 0o600)
		}
		return err
	}
	for want, spoil := range map[string]func(*cluster, *Config) error{
		"no Machine":          func(_ *cluster, cfg *Config) error { cfg.Machine = nil; return nil },
		"no Dir":              func(_ *cluster, cfg *Config) error { cfg.Dir = ""; return nil },
		"leave Raft.ID empty": func(_ *cluster, cfg *Config) error { cfg.Raft.ID = "a"; return nil },
		"LeaseTimeout":        func(_ *cluster, cfg *Config) error { cfg.Raft.ElectionTimeout = 1; return nil },
		"address is empty":    func(_ *cluster, cfg *Config) error { cfg.Peers = []string{""}; return nil },
		"no Transport": func(_ *cluster, cfg *Config) error {
			defer func() { cfg.Transport = nil }()
			return cfg.Transport.Close()
		},
		"another node uses it": func(c *cluster, cfg *Config) error {
			c.start("b")
			cfg.Dir = filepath.Join(c.dir, "b")
			return nil
		},
		`belongs to the server at "a"`: func(c *cluster, cfg *Config) error {
			defer func() { cfg.Transport = c.net.Endpoint("b") }()
			return cfg.Transport.Close()
		},
		"log of another program": func(_ *cluster, cfg *Config) error { cfg.Dir += "/log"; return nil },
		"the log is missing":     func(_ *cluster, cfg *Config) error { return os.RemoveAll(cfg.Dir + "/log") },
		"the state is missing":   func(_ *cluster, cfg *Config) error { return os.Remove(cfg.Dir + "/snapshot") },
		"snapshot is corrupt":    func(_ *cluster, cfg *Config) error { return flip(cfg.Dir + "/snapshot") },
		"start this one with an empty folder": func(_ *cluster, cfg *Config) error {
			return flip(cfg.Dir + "/log/0000000000000001.log")
		},
	} {
		t.Run(want, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.start("a", "a")
				c.add("a", 8)
				c.stop("a")
				cfg := c.config("a", "a")
				require.NoError(t, spoil(c, &cfg))
				_, err := Start(cfg)
				require.ErrorContains(t, err, want)
				require.NoError(t, c.net.Endpoint("a").Close(), "the address is free")
			})
		})
	}
}

func TestMalformedMessagesAreDropped(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", "a")
		c.add("a", 1)
		stranger := c.net.Endpoint("x")
		defer stranger.Close()
		deaf := &deafEndpoint{Endpoint: stranger}
		deaf.deaf.Store(true)
		deaf.Start(nil)
		batch := appendField(newBatch([16]byte{1}, 0), []byte("+1"))
		messages := []string{"", "?", "r", "r\x01\x90", "f", "{", "{}", `{"Type":"hello"}`, `{"From":"x#1","Type":"new"}`,
			`{"From":"x#1","Type":"hello","Cluster":"other"}`, `{"From":"x#1","Type":"removed"}`, "f\x05other" + string(batch)}
		for n := range len(batch) {
			if n != commandsAt {
				messages = append(messages, "f\x00"+string(batch[:n]))
			}
		}
		for _, m := range messages {
			stranger.Send(transport.Envelope{To: "a", Class: transport.Raft, Payload: []byte(m)})
		}
		pass(time.Second)
		c.requireCount(1, "a")
		require.Len(t, c.status("a").Raft.Config.Servers, 1)
	})
}

var update = flag.Bool("update", false, "write testdata/v1, if it is missing")

// Every later release must open this folder.
func TestStoredFolderOpens(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		const stored = "testdata/v1"
		if _, err := os.Stat(stored); err != nil && *update {
			c.start("a", "a")
			c.add("a", 40)
			c.stop("a")
			require.NoError(t, os.CopyFS(stored, os.DirFS(filepath.Join(c.dir, "a"))))
			c.wipe("a")
		}
		require.NoError(t, os.CopyFS(filepath.Join(c.dir, "a"), os.DirFS(stored)))
		c.start("a")
		c.requireCount(40, "a")
		file, err := files.OS.Open(filepath.Join(stored, snapshotName))
		require.NoError(t, err)
		defer file.Close()
		saved, _, err := verify(file)
		require.NoError(t, err)
		require.NotZero(t, saved.Clock)
		require.NotZero(t, saved.Receipts.Young.Time)
		require.NotEmpty(t, saved.Receipts.Young.Data)
		require.Less(t, saved.Commands, uint64(40), "the log has commands, too")
	})
}

// The endpoints have no connections and send no events, which is the least that a user's may do.
func TestOneEndpointCarriesRaftAndSWIM(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		peers := []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"}
		var pools []*gossiprunner.Runner
		for i, name := range peers {
			cfg := c.config(name, peers...)
			var options gossiprunner.Options
			cfg.Transport, options.Transport = transport.Share(&deafEndpoint{Endpoint: cfg.Transport})
			r, err := Start(cfg)
			require.NoError(t, err)
			defer r.Close()
			pool, err := gossiprunner.Start(gossip.Config{Swim: swim.Config{Name: fmt.Sprint(i)}}, options)
			require.NoError(t, err)
			defer pool.Close()
			c.servers[name], pools = r, append(pools, pool)
			require.NoError(t, pool.Call(c.ctx(), func(now time.Duration, p *gossip.Pool) {
				p.Join(now, []netip.AddrPort{netip.MustParseAddrPort(peers[0])})
			}))
		}
		c.add(peers[2], 2)
		c.requireCount(2, peers...)
		pass(10 * time.Second)
		members := 0
		require.NoError(t, pools[1].Call(c.ctx(), func(_ time.Duration, p *gossip.Pool) { members = len(p.Members()) }))
		require.Equal(t, 3, members)
	})
}

type slowCounter struct{ counter }

func (c *slowCounter) Apply(index uint64, command []byte) []byte {
	pass(20 * time.Millisecond)
	return c.counter.Apply(index, command)
}

// One batch takes many election timeouts.
func TestSlowCommandsCauseNoElection(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for _, name := range abc {
			cfg := c.config(name, abc...)
			if name == "a" {
				cfg.Machine = &slowCounter{}
			}
			r, err := Start(cfg)
			require.NoError(t, err)
			defer r.Close()
			c.servers[name] = r
		}
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		term, ctx := c.status("a").Raft.Term, c.ctx()
		var callers sync.WaitGroup
		for range 300 {
			callers.Go(func() {
				if _, err := c.servers["a"].Apply(ctx, nil); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		require.NoError(t, c.servers["b"].Read(ctx, func() {}))
		require.EqualValues(t, 300, c.status("b").Commands)
		require.Equal(t, term, c.status("b").Raft.Term)
	})
}

func TestRemovalWaitsForFreshResponses(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		c.requireCount(0, abc...)
		pass(time.Second)
		c.stop("c")
		require.ErrorIs(t, c.servers["a"].Remove(c.ctx(), "b"), context.DeadlineExceeded)
		c.add("a", 1)
	})
}

// All first servers lose their disks, while the later ones are a quorum.
func TestFirstServersListenBeforeTheyFormACluster(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", "a", "b")
		c.start("b", "a", "b")
		for _, name := range []string{"c", "d", "e"} {
			require.NoError(t, c.start(name, "a").Add(c.ctx(), name))
		}
		c.add("c", 3)
		require.NoError(t, c.servers["c"].Transfer(c.ctx(), "c"))
		c.wipe("a")
		c.wipe("b")
		c.start("b", "a", "b")
		c.start("a", "a", "b")
		c.requireCount(3, "a", "b")
	})
}

func TestAbandonedCommandsAreDropped(t *testing.T) {
	t.Parallel()
	var l callList
	wanted, command := &protocol.Call{Request: &Request{}}, make([]byte, 1<<20)
	l.add(wanted)
	for range 500 {
		c := &protocol.Call{Request: &Request{Command: command}}
		l.add(c)
		c.Abandon()
	}
	require.Less(t, len(l.calls), 20)
	require.Same(t, wanted, l.calls[0])
}
