package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// relocate gives the folder of a stopped server to another address.
func (c *cluster) relocate(from, to string) {
	require.NoError(c.t, os.Rename(filepath.Join(c.dir, from), filepath.Join(c.dir, to)))
}

func (c *cluster) backup(name string) []byte {
	var b bytes.Buffer
	require.NoError(c.t, c.servers[name].Backup(c.ctx(), &b))
	return b.Bytes()
}

func TestBackupContinuesTheIndex(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("a", 40)
		backup, old := c.backup("c"), c.status("c")

		c.name = "copy"
		c.form("y", bytes.NewReader(backup))
		for _, name := range []string{"x", "y", "z"} {
			c.start(name, "x", "y", "z")
		}
		c.add("x", 2)
		c.requireCount(42, "x", "y", "z")
		c.requireCount(40, abc...)
		st := c.status("z")
		require.EqualValues(t, 42, st.Commands)
		require.Greater(t, st.Raft.Term, old.Raft.Term)
		require.NotEqual(t, old.Raft.Config.Cluster, st.Raft.Config.Cluster)
	})
}

func TestBadBackupsAreRefused(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.start("a", "a")
		c.add("a", 3)
		good := c.backup("a")
		flipped := bytes.Clone(good)
		flipped[len(good)-6] ^= 1
		for _, bad := range [][]byte{nil, []byte("3\n"), good[:30], good[:len(good)-1], flipped, append(good, '\n')} {
			err := c.offline("b", func(cfg Config) error { return Form(cfg, bytes.NewReader(bad)) })
			require.ErrorContains(t, err, "the backup is damaged")
			_, err = Start(c.config("b", "b"))
			require.ErrorContains(t, err, "a call of Form has not finished: repeat it")
		}
		c.form("b", bytes.NewReader(good))
		c.start("b")
		c.requireCount(3, "b")
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestInterruptedBackupsHoldNothing(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		a := c.start("a", "a")
		c.counters["a"].padding = string(make([]byte, 1<<20))
		full := errors.New("no space")
		require.ErrorIs(t, a.Backup(c.ctx(), writerFunc(func([]byte) (int, error) { return 0, full })), full)
		slow := writerFunc(func(p []byte) (int, error) {
			c.add("a", 1)
			<-t.Context().Done()
			return len(p), nil
		})
		require.ErrorIs(t, a.Backup(c.ctx(), slow), context.DeadlineExceeded)
		c.start("b", "a")
		c.requireCount(1, "b")
	})
}

func TestRecoveryFromOneDisk(t *testing.T) {
	for _, to := range []string{"c", "z"} {
		for _, nonvoter := range []bool{false, true} {
			t.Run(to, func(t *testing.T) {
				withBothKinds(t, func(t *testing.T, c *cluster) {
					c.nonvoters["c"] = nonvoter
					c.start("a", "a", "b")
					c.start("b", "a", "b")
					c.start("c", "a")
					c.add("c", 100)
					c.lose("a")
					c.lose("b")
					pass(5 * time.Second)
					require.ErrorContains(t, c.servers["c"].Read(c.ctx(), func() {}), "call Recover")
					c.stop("c")
					if to != "c" {
						c.relocate("c", to)
					}
					c.nonvoters[to] = false
					require.NoError(t, c.offline(to, Recover))
					for _, name := range []string{to, "a", "b"} {
						c.start(name, to)
					}
					c.add("a", 1)
					c.awaitVoters("b", "a", "b", to)
					c.requireCount(101, "a", "b", to)
					require.EqualValues(t, 101, c.status("b").Commands)
				})
			})
		}
	}
}

func TestRecoveryShutsOutTheOldServers(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("a", 5)
		c.requireCount(5, abc...)
		for _, name := range abc {
			c.stop(name)
		}
		require.NoError(t, c.offline("c", Recover))
		c.start("c", abc...)
		c.add("c", 1)
		a, b := c.start("a", abc...), c.start("b", abc...)
		require.ErrorIs(t, a.Wait(), ErrRemoved)
		require.ErrorIs(t, b.Wait(), ErrRemoved)
		c.lose("a")
		c.start("a", "c")
		c.requireCount(6, "a", "c")
	})
}

func TestBlockedBackupIsReported(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.durable = true
		a := c.start("a", "a")
		c.add("a", 1)
		r, w := io.Pipe()
		ended := make(chan error)
		go func() { ended <- a.Backup(context.Background(), w) }()
		pass(time.Second)
		c.start("b", "a")
		require.ErrorContains(t, a.Add(c.ctx(), "b"), backupStuck)
		require.Equal(t, backupStuck, c.status("a").Stalled)
		require.NoError(t, r.Close())
		require.ErrorIs(t, <-ended, io.ErrClosedPipe)
		require.NoError(t, a.Add(c.ctx(), "b"))
		require.Empty(t, c.status("a").Stalled)
	})
}

func TestRecoveredCopyLeavesTheClusterAlone(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.name = "jobs"
		c.form("a", nil)
		c.startAll()
		c.awaitVoters("c", abc...)
		c.add("c", 5)
		c.stop("c")
		require.NoError(t, os.CopyFS(filepath.Join(c.dir, "z"), os.DirFS(filepath.Join(c.dir, "c"))))
		require.NoError(t, c.offline("z", Recover))
		c.start("z", abc...)
		c.add("z", 1)
		for _, name := range abc {
			c.stop(name)
			pass(3 * time.Second)
			c.start(name, abc...)
		}
		c.requireCount(5, abc...)
		c.requireCount(6, "z")
	})
}

func TestOfflineCallsRefuseMisuse(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		require.ErrorContains(t, c.offline("a", Recover), "no cluster's data")
		require.ErrorContains(t, c.offline("a", Move), "belongs to no server")
		require.ErrorContains(t, Form(Config{Machine: &counter{}, Dir: c.dir}, nil), "no Transport")
		c.start("a", "a")
		c.add("a", 1)
		running := func(cfg Config) error {
			cfg.Dir = filepath.Join(c.dir, "a")
			return Recover(cfg)
		}
		require.ErrorContains(t, c.offline("b", running), "another node uses it")
		c.stop("a")
		c.nonvoters["b"] = true
		require.ErrorContains(t, c.offline("b", running), "unset Nonvoter")
		c.start("a")
		c.requireCount(1, "a")
	})
}

func (c *cluster) move(from, to string, peers ...string) {
	c.relocate(from, to)
	_, err := Start(c.config(to, peers...))
	require.ErrorContains(c.t, err, "call Move")
	require.NoError(c.t, c.offline(to, Move))
	c.start(to, peers...)
}

func TestServersMove(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("c", 5) // at c, which finds its cluster after the move only if it has the configuration
		id := c.status("c").Raft.ID
		c.stop("c")
		c.move("c", "d")
		c.add("d", 1)
		require.Equal(t, id, c.status("d").Raft.ID)
		c.awaitVoters("a", "a", "b", "d")

		for _, name := range []string{"a", "b", "d"} {
			c.stop(name)
		}
		all := []string{"c", "x", "y"}
		for from, to := range map[string]string{"a": "x", "b": "y", "d": "c"} {
			c.move(from, to, all...)
		}
		c.add("x", 50)
		c.start("n", "y")
		c.awaitVoters("n", "c", "n", "x", "y")
		for _, name := range all { // the configuration has the addresses by now
			c.stop(name)
		}
		c.stop("n")
		for _, name := range all {
			c.start(name)
		}
		c.requireCount(56, all...)
	})
}

func TestFollowerKnowsASecondMove(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("c", 1)
		c.stop("c")
		c.move("c", "d", "a")
		c.add("d", 1)
		c.stop("d")
		c.stop("b")
		c.move("d", "e", "a")
		c.add("e", 1)
		c.start("b")
		c.add("b", 1)
		require.Equal(t, []string{"a", "b", "e"}, c.status("b").Voters)
		require.NoError(t, c.servers["b"].Remove(c.ctx(), "e"))
	})
}

func TestServerMovesToADeadMembersAddress(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("c", 5)
		c.add("b", 1) // b finds its cluster after the move only if it has the configuration
		dead := c.status("c").Raft.ID
		c.lose("c")
		c.stop("b")
		c.move("b", "c")
		c.add("c", 1)
		require.ErrorContains(t, c.servers["a"].Remove(c.ctx(), "c"), "pass one of these IDs")
		require.NoError(t, c.servers["a"].Remove(c.ctx(), string(dead)))
		c.awaitVoters("a", "a", "c")
	})
}
