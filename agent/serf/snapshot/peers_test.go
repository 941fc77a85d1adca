package snapshot

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/swim"
)

func TestKeepsIDsAndTheLastFailures(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "snapshot")
	f, _ := open(t, path, false)
	set := func(i int, states ...swim.State) swim.Peer {
		p := swim.Peer{Name: fmt.Sprint("member ", i), ID: fmt.Sprint("id-", i), Addr: addr(i)}
		for _, s := range states {
			p.Lost = s == swim.StateDead
			require.NoError(t, f.SetMember(swim.Member{Update: swim.Update{State: s, Name: p.Name, ID: p.ID, Addr: p.Addr}}))
		}
		return p
	}
	for i := range 2 * maxFailed {
		set(10+i, swim.StateAlive, swim.StateDead)
	}
	back := set(1, swim.StateAlive, swim.StateDead, swim.StateAlive)
	failed := set(2, swim.StateAlive, swim.StateDead)
	set(3, swim.StateAlive, swim.StateDead, swim.StateLeft)
	for range 2 { // the second time from a compacted file
		require.NoError(t, f.Close())
		var s State
		f, s = open(t, path, false)
		require.Len(t, s.Peers("own"), maxFailed)
		require.Equal(t, []swim.Peer{back, failed}, s.Peers("own")[:2])
	}
	require.NoError(t, f.SetLeft())
	require.NoError(t, f.Close())
	f, s := open(t, path, false)
	require.Empty(t, s.Peers("own"))
	require.NoError(t, f.Close())
}
