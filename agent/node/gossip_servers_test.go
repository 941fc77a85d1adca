package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/identity"
	"concord/swim"
	"concord/transport"
)

// Of two servers at one address, the one that came last lives there.
func TestOneServerLivesAtAnAddress(t *testing.T) {
	t.Parallel()
	r := newRoster()
	add := func(id, addr string, state swim.State, since time.Duration) {
		r.servers[id] = serverInfo{Server: identity.Server{ID: id, Name: id, Addr: transport.Addr(addr), State: state}, since: since}
	}
	add("a", "1", swim.StateAlive, 5)
	add("b", "1", swim.StateAlive, 7)
	add("c", "2", swim.StateAlive, 7)
	add("d", "2", swim.StateAlive, 5)
	add("e", "3", swim.StateAlive, 5)
	add("f", "3", swim.StateDead, 7)
	r.markReplaced()
	require.Equal(t, map[string]bool{"a": true, "d": true}, r.replaced)
	require.Equal(t, swim.StateDead, r.server("a").State)
	require.Equal(t, swim.StateAlive, r.server("b").State)

	live := func(name string) serverInfo {
		return serverInfo{Server: identity.Server{ID: "a", Name: name, State: swim.StateAlive}}
	}
	dead := serverInfo{Server: identity.Server{ID: "a", Name: "a", State: swim.StateDead}}
	require.True(t, r.prefers(live("a"), live("other")), "it had the ID before")
	require.False(t, r.prefers(live("other"), live("a")))
	require.True(t, r.prefers(live("other"), dead))
	require.False(t, r.prefers(dead, live("other")))
}

// An ID is reported once a minute, and no more IDs than are remembered.
func TestReportsAreRare(t *testing.T) {
	t.Parallel()
	r := reportTimes{}
	require.True(t, r.due(0, "a"))
	require.False(t, r.due(reportEvery-1, "a"))
	require.True(t, r.due(reportEvery, "a"))
	for i := range maxReports - 1 {
		require.True(t, r.due(reportEvery, string(rune('b'+i))))
	}
	require.False(t, r.due(reportEvery, "one more"))
	require.True(t, r.due(2*reportEvery, "one more"))
}
