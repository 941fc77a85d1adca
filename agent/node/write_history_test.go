package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// The history is turned off and on again. A key is proposed when only the first of those commands is applied.
func TestAWriteBehindTheHistorysReturnHasItsOrigin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.boss()
	turn := func(on string) catalog.Command {
		cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "history", Name: "global",
			Text: `{"Kind":"history","Enabled":` + on + `}`}}
		require.NoError(t, catalog.Prepare(cmd))
		return cmd
	}
	leader.writes(turn("true"))
	slow := &stuckState{Env: leader}
	leader.env = slow
	begin := func(cmd catalog.Command) {
		leader.begin(&wire.Request{Command: wire.AppendCommand(nil, cmd)})
		c.pass(50 * time.Millisecond)
	}
	begin(turn("false"))
	begin(turn("true"))
	slow.applyNext(c)
	require.False(t, leader.server.history.on)
	begin(&catalog.KVWrite{Op: catalog.KVSet, Key: "k"})
	for len(slow.tasks) > 0 {
		slow.applyNext(c)
	}
	origin, command := wire.CutOrigin(leader.commands[len(leader.commands)-1])
	require.True(t, wire.IsKVWrite(command))
	require.NotZero(t, origin.Time)
}

func (s *stuckState) applyNext(c *cluster) {
	s.Env.Apply(s.tasks[0])
	s.tasks = s.tasks[1:]
	c.runEvents()
}
