package replica

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/known"
)

// count reads the counter at a server. It is -1 if the server cannot tell.
func (c *cluster) count(name string) int {
	n := -1
	_ = c.servers[name].Read(c.ctx(), func() { n = c.counters[name].n })
	return n
}

// lose deletes a server's folder and its machine, whose state a founder would start from.
func (c *cluster) lose(name string) {
	c.wipe(name)
	delete(c.counters, name)
}

func TestNewClusterAtAnOldMembersAddress(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.add("a", 7)
		c.lose("c")
		c.requireCount(7, "a", "b")
		for _, name := range []string{"c", "d", "e"} {
			c.start(name, "c", "d", "e")
		}
		got := c.count("d")
		known.Bug(t, "replica-reused-address", "actual : 7", func(t require.TestingT) { require.Equal(t, 0, got) })
	})
}

// The founder does what ErrRemoved says.
func TestRemovedFounderStartsEmpty(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", "a")
		c.add("a", 7)
		for _, name := range []string{"b", "c"} {
			c.start(name, "a")
			require.NoError(t, c.servers["a"].Add(c.ctx(), name))
		}
		require.NoError(t, c.servers["b"].Remove(c.ctx(), "a"))
		pass(time.Minute)
		c.lose("a")
		c.start("a", "a")
		c.requireCount(7, "b")
		got := c.count("a")
		known.Bug(t, "replica-removed-founder", "actual : 0", func(t require.TestingT) {
			if got != -1 { // It may wait to be added.
				require.Equal(t, 7, got)
			}
		})
	})
}

func TestFirstServersWithDifferentStates(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.counters["b"] = &counter{n: 7}
		c.startAll()
		got := c.count("b")
		known.Bug(t, "replica-seeded-state", "actual : 0", func(t require.TestingT) {
			if got != -1 { // They may refuse to form a cluster.
				require.Equal(t, 7, got)
			}
		})
	})
}

// busyCounter cannot write its first snapshot after a command.
type busyCounter struct {
	counter
	failed bool
}

type failingSnapshot struct{}

func (failingSnapshot) WriteTo(io.Writer) (int64, error) {
	return 0, errors.New("the database is busy")
}

func (c *busyCounter) Snapshot() io.WriterTo {
	if c.n == 0 || c.failed {
		return c.counter.Snapshot()
	}
	c.failed = true
	return failingSnapshot{}
}

func TestSnapshotFailsOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		config, machine := c.config("a", "a"), &busyCounter{}
		config.Machine = machine
		r, err := Start(config)
		require.NoError(t, err)
		for i := 0; i < 5 && err == nil; i++ {
			_, err = r.Apply(c.ctx(), make([]byte, c.options.SnapshotBytes))
			pass(time.Second)
		}
		_ = r.Close()
		require.True(t, machine.failed)
		known.Bug(t, "replica-snapshot-error", "the database is busy", func(t require.TestingT) { require.NoError(t, err) })
	})
}
