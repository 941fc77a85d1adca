package replica

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// stopWithDamagedCommand leaves a second command in the logs of a and b only, and damages it in some.
func (c *cluster) stopWithDamagedCommand(damaged ...string) {
	c.options.SnapshotBytes = 1 << 20
	c.startAll()
	require.NoError(c.t, c.servers["a"].Transfer(c.ctx(), "a"))
	c.add("c", 1)
	c.stop("c")
	c.add("a", 1)
	c.stop("b")
	c.stop("a")
	for _, name := range damaged {
		c.damageLast(name, "+1")
	}
}

// damageLast flips a bit in the last occurrence of a text in the log of a stopped server.
func (c *cluster) damageLast(name, text string) {
	path := filepath.Join(c.dir, name, "log", "0000000000000001.log")
	log, err := os.ReadFile(path)
	require.NoError(c.t, err)
	log[bytes.LastIndex(log, []byte(text))] ^= 1
	require.NoError(c.t, os.WriteFile(path, log, 0o600))
}

func (c *cluster) requireNextCount(name, want string) {
	result, err := c.servers[name].Apply(c.ctx(), []byte("+1"))
	require.NoError(c.t, err)
	require.Equal(c.t, want, string(result))
}

func TestDamagedLastBatchLosesNoCommand(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.stopWithDamagedCommand("b")
		c.start("b", abc...)
		require.Error(t, c.start("c", abc...).Read(c.ctx(), func() {}), "only a has the command")
		c.start("a", abc...)
		c.requireNextCount("c", "3")
	})
}

func TestRecoverGivesUpADamagedLastBatch(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.stopWithDamagedCommand("a", "b")
		c.startAll()
		require.Error(t, c.servers["c"].Read(c.ctx(), func() {}))
		for _, name := range abc {
			c.stop(name)
		}
		require.NoError(t, c.offline("a", Recover))
		c.start("a")
		c.requireNextCount("a", "2")
	})
}

func TestRecoverRepairsAnOnlyServerWithoutItsRecords(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("a")
		c.add("a", 2)
		c.stop("a")
		for _, name := range []string{"COMMIT", "COMMIT.copy"} {
			require.NoError(t, os.Remove(filepath.Join(c.dir, "a", "log", name)))
		}
		require.ErrorContains(t, c.offline("a", Move), "its end is unknown")

		// The lost entries may have added servers, so this one must never lead under its old ID.
		c.nonvoters["a"] = true
		require.ErrorContains(t, c.offline("a", Recover), "unset Nonvoter")
		c.nonvoters["a"] = false
		c.damageLast("a", "Unfinished")
		require.ErrorContains(t, c.offline("a", func(cfg Config) error { return offline(cfg, (*folder).checkOwner) }),
			"Recover has not finished")

		require.NoError(t, c.offline("a", Recover))
		c.start("a")
		c.requireNextCount("a", "3")
	})
}
