package serf

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/serf/ipc"
	"concord/internal/test/freeport"
	"concord/swim"
)

func TestEventBeforeTheJoinIsRefused(t *testing.T) {
	t.Parallel()
	port, err := freeport.Find()
	require.NoError(t, err)
	seed := fmt.Sprint("127.0.0.1:", port)
	b := start(t, "-node", "b", "-retry-join", seed, "-retry-interval", "1s")
	b.awaitLine("Join failed")
	require.ErrorIs(t, b.Event(t.Context(), "early", nil, false), swim.ErrJoining)
	_, err = b.Query(t.Context(), ipc.Query{Name: "early"})
	require.ErrorIs(t, err, swim.ErrJoining)

	a := start(t, "-node", "a", "-bind", seed, "-retry-join", seed)
	a.awaitLine("Join completed")
	require.NoError(t, a.Event(t.Context(), "first", nil, false), "the seed is its own")
	b.awaitLine("Join completed")
	require.NoError(t, b.Event(t.Context(), "ready", nil, false))
	a.await("user-event: ready")
}
