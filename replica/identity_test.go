package replica

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lose deletes a server's folder and its machine, whose state a founder would start from.
func (c *cluster) lose(name string) {
	c.wipe(name)
	delete(c.counters, name)
	delete(c.machines, name)
}

// requireWaits demands that a server has no cluster, and gives a reason.
func (c *cluster) requireWaits(name, why string) {
	c.t.Helper()
	require.ErrorContains(c.t, c.servers[name].Read(c.ctx(), func() {}), why)
	require.Empty(c.t, c.status(name).Voters)
}

// grow starts a cluster without a name at a, and adds b and c.
func (c *cluster) grow() {
	c.start("a", "a")
	c.add("a", 7)
	for _, name := range []string{"b", "c"} {
		c.start(name, "a")
		require.NoError(c.t, c.servers["a"].Add(c.ctx(), name))
	}
}

func TestNewClusterAtAnOldMembersAddress(t *testing.T) {
	for _, fresh := range [][]string{{"c", "d", "e"}, {"0", "1", "c"}, {"c", "d"}, {"c"}} {
		for _, name := range []string{"", "old"} {
			t.Run(fmt.Sprint(fresh, name), func(t *testing.T) {
				withCluster(t, func(t *testing.T, c *cluster) {
					if c.name = name; name != "" {
						c.form("a", nil)
					}
					c.startAll()
					c.awaitVoters("a", abc...)
					c.add("a", 7)
					c.lose("c")
					c.requireCount(7, "a", "b")
					c.name = ""
					for _, name := range fresh {
						c.start(name, fresh...)
					}
					c.add("c", 2)
					require.Error(t, c.servers["a"].Add(c.ctx(), "d"))
					c.requireCount(2, fresh...)
					c.requireCount(7, "a", "b")
					require.Len(t, c.status("a").Raft.Config.Servers, 3)
				})
			})
		}
	}
}

// The server at the reused address waits for other Peers, so it hears only from the old cluster.
func TestJoinsOnlyWhatItsPeersConfirm(t *testing.T) {
	for why, peers := range map[string][]string{"have not responded": {"c", "d"}, "none of the Peers": {"d"}} {
		t.Run(why, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startAll()
				c.add("a", 7)
				c.lose("c")
				c.start("c", peers...)
				require.ErrorContains(t, c.servers["a"].Add(c.ctx(), "c"), "no other cluster's Peers")
				c.requireWaits("c", why)
			})
		})
	}
}

func TestClusterFormedWithoutPeersAbsorbsNoOthersServer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.form("a", nil)
		a := c.start("a")
		c.start("b", "c")
		require.ErrorContains(t, a.Add(c.ctx(), "b"), "no other cluster's Peers")
		c.requireWaits("b", "none of the Peers")
	})
}

func TestServerWithoutPeersWaitsForAdd(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("a", 7)
		c.lose("c")
		c.start("c")
		c.requireWaits("c", "call Add")
		require.NoError(t, c.servers["a"].Add(c.ctx(), "c"))
		require.True(t, c.status("a").Raft.Config.HasVoter(c.status("c").Raft.ID), "not its predecessor")
		c.requireCount(7, "c")
		c.stop("c")
		require.NoError(t, c.servers["a"].Add(c.ctx(), "c"), "a voter that is down")
	})
}

func TestAddReturnsAServerWhosePeersAreGone(t *testing.T) {
	for name, test := range map[string]struct{ peers, removed []string }{
		"a removed founder":       {[]string{"a"}, []string{"a"}},
		"a removed later member":  {[]string{"e"}, []string{"e"}},
		"a dead member":           {[]string{"e"}, nil},
		"itself and another":      {[]string{"d", "e"}, []string{"e"}},
		"it was removed, too":     {[]string{"a"}, []string{"a", "d"}},
		"one that has never come": {[]string{"a", "z"}, []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startAll()
				c.start("e", "a")
				c.start("d", test.peers...)
				c.awaitVoters("b", "a", "b", "c", "d", "e")
				c.add("b", 7)
				for _, name := range test.removed {
					require.NoError(t, c.servers["b"].Remove(c.ctx(), name))
				}
				for _, peer := range test.peers {
					if c.servers[peer] != nil {
						c.stop(peer)
					}
				}
				c.lose("d")
				c.start("d", test.peers...)
				require.NoError(t, c.servers["b"].Add(c.ctx(), "d"))
				c.requireCount(7, "d")
			})
		})
	}
}

// The peer's address is reused by a server that is in no cluster yet.
func TestPeerThatRespondsOutweighsAnInvitation(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		require.NoError(t, c.servers["b"].Remove(c.ctx(), "a"))
		c.lose("a")
		c.start("a")
		c.start("d", "a")
		require.ErrorContains(t, c.servers["b"].Add(c.ctx(), "d"), "no other cluster's Peers")
		c.requireWaits("d", "none of the Peers")
	})
}

func TestRemovedFounderStartsEmpty(t *testing.T) {
	for remedy, carryOut := range map[string]func(*cluster){
		"call Add there": func(c *cluster) {
			require.NoError(c.t, c.servers["b"].Add(c.ctx(), "a"))
			c.requireCount(7, "a")
		},
		"make that server the only peer": func(c *cluster) {
			c.stop("a")
			c.start("a", "b")
			c.requireCount(7, "a")
		},
		"for a new cluster, call Form": func(c *cluster) {
			c.stop("a")
			c.form("a", nil)
			c.start("a", "a")
			c.requireCount(0, "a")
		},
	} {
		t.Run(remedy, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.grow()
				require.NoError(t, c.servers["b"].Remove(c.ctx(), "a"))
				require.ErrorContains(t, c.servers["a"].Wait(), "present members as its Peers")
				pass(time.Minute)
				c.lose("a")
				c.start("a", "a")
				c.requireWaits("a", remedy)
				carryOut(c)
				c.requireCount(7, "b", "c")
			})
		})
	}
}

// The followers notice the loss of their leader later than the founder would form a cluster.
func TestFounderLosesItsDiskWhileItLeads(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.deaf = true
		c.grow()
		for range 5 {
			require.NoError(t, c.servers["b"].Transfer(c.ctx(), "a"))
			pass(time.Second)
			c.lose("a")
			c.start("a", "a")
			c.requireCount(7, abc...)
			require.NoError(t, c.servers["b"].Add(c.ctx(), "a"))
		}
	})
}

// concord.3 did not keep the founders, so nobody can tell whether these Peers have formed the cluster.
func TestFounderOfAStoredClusterLosesItsDisk(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		require.NoError(t, os.CopyFS(filepath.Join(c.dir, "a"), os.DirFS("testdata/v1")))
		c.grow()
		c.lose("a")
		c.start("a", "a")
		c.requireWaits("a", "call Add there")
		require.NoError(t, c.servers["b"].Add(c.ctx(), "a"))
		c.requireCount(47, abc...)

		c.lose("c")
		c.start("c", "c", "d")
		c.start("d", "c", "d")
		c.requireCount(0, "c", "d")
	})
}

func TestFirstServersWithDifferentStates(t *testing.T) {
	for _, states := range [][]int{{0, 7, 0}, {0, 0, 1000}, {0, 1000, 1000}, {0, 7}, {1000, 7, 0}, {7, 0, 0}} {
		t.Run(fmt.Sprint(states), func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				names, right := abc[:len(states)], 0
				for i, n := range states {
					if c.counters[names[i]] = (&counter{n: n}); n > states[right] {
						right = i
					}
				}
				for _, name := range names {
					c.start(name, names...)
				}
				c.requireWaits("b", "call Form at the server whose state is right")
				c.stop(names[right])
				c.form(names[right], nil)
				c.start(names[right], names...)
				c.requireCount(states[right], names...)
			})
		})
	}
}

// variedCounter writes the same state in another way each time.
type variedCounter struct {
	counter
	vary func() string
}

func (c *variedCounter) Snapshot() io.WriterTo {
	return strings.NewReader(fmt.Sprintln(c.n) + c.vary())
}

func TestFirstServersWithEqualStates(t *testing.T) {
	for name, vary := range map[string]func() string{
		"the order of a map": func() string { return fmt.Sprint(rand.Perm(20)) },
		"a timestamp":        func() string { return time.Now().Format(time.Stamp) },
		"a nonce":            func() string { return fmt.Sprint(rand.Uint64()) },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				for _, name := range abc {
					m := &variedCounter{counter{n: 7}, vary}
					c.machines[name], c.counters[name] = m, &m.counter
					c.start(name, abc...)
					pass(time.Second)
				}
				c.requireCount(7, abc...)
			})
		})
	}
}

func TestFirstServersWhoseSnapshotsNameThem(t *testing.T) {
	for _, test := range []struct {
		states []int
		forms  bool
	}{
		{[]int{0, 0, 0}, true}, {[]int{0, 0}, true}, {[]int{7, 7, 7}, true}, {[]int{1000, 0, 0}, true},
		{[]int{0, 7, 0}, false}, {[]int{0, 7}, false},
	} {
		for _, longest := range []int{1, maxShownBytes - 10} {
			t.Run(fmt.Sprint(test.states, longest), func(t *testing.T) {
				withCluster(t, func(t *testing.T, c *cluster) {
					names := abc[:len(test.states)]
					for i, name := range names {
						c.counters[name] = &counter{n: test.states[i], padding: strings.Repeat(name, 1+longest*i/2)}
						c.start(name, names...)
						pass(time.Second)
					}
					if test.forms {
						c.requireCount(test.states[0], names...)
						return
					}
					c.requireWaits("a", "different states")
					for i, name := range names {
						c.stop(name)
						require.Equal(t, test.states[i], c.counters[name].n, "the machine has its own state again")
					}
				})
			})
		}
	}
}

func TestLargerStateShowsDespiteANonce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for name, state := range map[string]string{"a": "", "b": "", "c": strings.Repeat("job", 100)} {
			c.machines[name] = &variedCounter{vary: func() string { return fmt.Sprint(state, rand.Uint64()) }}
		}
		c.startAll()
		c.requireWaits("a", "different states")
	})
}

func TestFirstPeersStateSeedsTheCluster(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.counters["a"] = &counter{n: 1000}
		c.startAll()
		c.requireCount(1000, abc...)
	})
}

func TestNamedClusterIsFormedOnlyByForm(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.name = "jobs"
		c.startAll()
		c.requireWaits("a", "call Form at one server")
		c.stop("b")
		c.form("b", nil)
		require.ErrorIs(t, c.offline("b", func(cfg Config) error { return Form(cfg, nil) }), os.ErrExist)
		c.start("b", abc...)
		c.awaitVoters("a", abc...)
		c.add("a", 3)
		require.Equal(t, "jobs", c.status("c").Cluster)

		c.lose("b")
		c.start("b", "b")
		c.requireCount(3, "b")
		require.NoError(t, c.servers["a"].Remove(c.ctx(), "b"))
		c.lose("b")
		c.start("b", "b")
		c.requireWaits("b", "or call Add")
		require.NoError(t, c.servers["a"].Add(c.ctx(), "b"))
	})
}

func TestNamesMustAgree(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.name = "jobs"
		c.form("a", nil)
		c.start("a")
		for _, c.name = range []string{"mail", ""} {
			c.start("b", "a")
			require.Error(t, c.servers["a"].Add(c.ctx(), "b"))
			c.requireWaits("b", `a has the Cluster "jobs"`)
			c.stop("b")
		}
		require.Len(t, c.status("a").Raft.Config.Servers, 1)
		c.stop("a")
		c.name = "mail"
		_, err := Start(c.config("a"))
		require.ErrorContains(t, err, `belongs to the cluster "jobs"`)
	})
}

func TestRunningClusterGetsAName(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.name = "jobs"
		for _, name := range abc {
			c.add(name, 30)
			c.stop(name)
			c.start(name, abc...)
		}
		c.lose("a")
		c.start("a", abc...)
		c.requireCount(90, abc...)
		require.Equal(t, "jobs", c.status("a").Cluster)
	})
}

func TestFormAtTwoServersIsReported(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var log bytes.Buffer
		c.name, c.log = "jobs", &log
		for _, name := range []string{"a", "b"} {
			c.form(name, nil)
			c.start(name, "a", "b")
		}
		c.add("a", 2)
		pass(time.Second)
		require.NotZero(t, c.status("b").Counters.DroppedMessages)
		c.lose("b")
		c.start("b", "a", "b")
		c.requireCount(2, "b")
		c.stop("a")
		c.stop("b")
		require.Contains(t, log.String(), "start the other's servers with empty folders")
	})
}

func TestReadReplicaStaysANonvoter(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.nonvoters["d"] = true
		d := c.start("d", "a")
		require.NoError(t, d.Add(c.ctx(), "d"))
		c.add("d", 3)
		require.NoError(t, d.Transfer(c.ctx(), ""))
		require.ErrorContains(t, d.Transfer(c.ctx(), "d"), "cannot lead")
		require.NoError(t, d.Remove(c.ctx(), "c"), "it waits for no promotion")
		pass(time.Minute)
		require.Equal(t, []string{"d"}, c.status("a").Nonvoters)

		c.stop("d")
		c.nonvoters["d"] = false
		_, err := Start(c.config("d", "a"))
		require.ErrorContains(t, err, "to change the role, start with an empty folder")
		c.lose("d")
		c.start("d", "a")
		c.awaitVoters("a", "a", "b", "d")
	})
}

func TestRemovalWaitsForAPromotion(t *testing.T) {
	for leaving, voters := range map[string][]string{"a": {"b", "c", "d"}, "b": {"a", "c", "d"}} {
		t.Run(leaving, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startAll()
				d := c.start("d", "b")
				c.requireCount(0, "d")
				require.NoError(t, d.Remove(c.ctx(), leaving))
				require.Equal(t, voters, c.status("d").Voters)
			})
		})
	}
}

func TestRemovalWaitsForNoEndlessStabilization(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.options.StabilizationTime = 1000 * time.Hour
		c.startAll()
		d := c.start("d", "b")
		c.requireCount(0, "d")
		require.NoError(t, d.Remove(c.ctx(), "c"))
	})
}
