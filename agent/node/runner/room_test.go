package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
)

func readFor(conn uint64) *deferredRead {
	return &deferredRead{ReadTask: node.ReadTask{To: node.Origin{Conn: conn}}}
}

// Slow connections leave room for the first response of any other, and take turns when memory is freed.
func TestConnectionsShareARoom(t *testing.T) {
	t.Parallel()
	m := newRoom(roomBounds{conn: 10, shared: 20, all: 30})
	require.True(t, m.claim(1, 15), "a single response may be larger")
	require.False(t, m.claim(1, 1))
	require.True(t, m.claim(2, 5))
	require.False(t, m.claim(2, 1), "the shared part is full")
	require.True(t, m.claim(3, 10))
	require.False(t, m.claim(4, 1), "all is full")
	for _, conn := range []uint64{2, 2, 1, 1, 4} {
		require.True(t, m.add(readFor(conn)))
	}
	require.Nil(t, m.next())

	m.charge(3, -10)
	require.False(t, m.claim(5, 1), "another connection has waited for longer")
	require.EqualValues(t, 4, m.next().To.Conn)
	require.Nil(t, m.next())
	m.charge(1, -14)
	for _, conn := range []uint64{2, 1, 2} {
		require.Equal(t, conn, m.next().To.Conn)
	}

	m.forget(1)
	m.charge(1, -1)
	m.charge(2, -5)
	require.Nil(t, m.next())
	require.Empty(t, m.lines)
	require.Zero(t, m.held+m.deferred)
}

// A new read does not wait for a long line, and new reads do not starve the old ones.
func TestALineIsServedFromBothEnds(t *testing.T) {
	t.Parallel()
	m := newRoom(roomBounds{conn: 1, shared: 1, all: 1})
	for id := range uint64(5) {
		d := readFor(1)
		d.To.ID = id
		m.add(d)
	}
	for _, id := range []uint64{0, 4, 1, 3, 2} {
		require.Equal(t, id, m.next().To.ID)
	}
	require.Empty(t, m.lines)
}

func TestDeferredReadsAreBounded(t *testing.T) {
	t.Parallel()
	m := newRoom(roomBounds{})
	for conn := range uint64(maxDeferred / maxLine) {
		d := readFor(conn)
		for m.add(d) {
		}
		require.Len(t, m.lines[conn].reads, maxLine)
	}
	require.False(t, m.add(readFor(99)))
}
