package replica

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// image returns a function that gives a stopped server the folder that it has now.
func (c *cluster) image(name string) (revert func()) {
	c.stop(name)
	folder := filepath.Join(c.dir, name)
	require.NoError(c.t, os.CopyFS(folder+".image", os.DirFS(folder)))
	c.start(name, abc...)
	return func() {
		require.NoError(c.t, os.RemoveAll(folder))
		require.NoError(c.t, os.Rename(folder+".image", folder))
	}
}

func TestARolledBackServerIsAdmittedAgain(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		revert := c.image("b")
		c.add("a", 5)
		pass(2 * time.Second)
		c.stop("b")
		revert()
		c.start("b", abc...)
		c.requireCount(5, abc...)
		c.awaitVoters("a", abc...)
		require.False(t, c.status("b").Raft.RolledBack)
	})
}

func TestRolledBackServersElectNobody(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		reverts := []func(){c.image("b"), c.image("c")}
		c.add("a", 5)
		pass(2 * time.Second)
		for _, name := range abc {
			c.stop(name)
		}
		for _, revert := range reverts {
			revert()
		}
		c.startAll()
		_, err := c.servers["b"].Apply(c.ctx(), []byte("+1"))
		require.ErrorContains(t, err, wentBack)
		require.True(t, c.status("c").Raft.RolledBack)

		c.stop("a")
		require.NoError(t, c.offline("a", Recover))
		c.start("a", abc...)
		c.requireCount(5, "a")
	})
}
