package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
	"concord/wire"
)

// leader is the gate of the first of three servers, whose data any release can read.
func leader(former uint8) *Gate {
	g := New(Config{ID: "a", Level: level.Newest, Former: former})
	g.OnServers([]string{"a", "b", "c"})
	return g
}

func (g *Gate) hears(b, c uint8) *Gate {
	g.OnHeard("b", b)
	g.OnHeard("c", c)
	return g
}

func (g *Gate) records() *Gate {
	if record, due := g.Record(); due {
		g.OnProposed(record)
	}
	return g
}

func TestWhatAClusterMayWrite(t *testing.T) {
	const unknown, c1, c2, c3, own = 0, level.Concord1, level.Concord2, level.Concord3, level.Newest
	for name, x := range map[string]struct{ former, b, c, level, allowed uint8 }{
		"upgraded from concord.4":               {level.Concord4, own, own, level.Concord4, level.Concord4},
		"upgraded from concord.3":               {c3, own, own, c3, c3},
		"upgraded from concord.2":               {c2, own, own, c2, c2},
		"half upgraded":                         {c3, c3, own, c3, c3},
		"a server has told nothing":             {c3, own, unknown, c1, c3},
		"a server is older than the former one": {c3, own, c2, c2, c2},
		"the leader has replaced a server":      {unknown, c3, own, c3, c3},
		"nobody knows the former release":       {unknown, own, own, c1, c1},
	} {
		g := leader(x.former).hears(x.b, x.c).records()
		require.Equal(t, []uint8{x.level, x.allowed}, []uint8{g.Level(), g.Allowed()}, name)
	}
}

func TestOnlyTheLogPermits(t *testing.T) {
	g := leader(level.Concord3).hears(level.Newest, level.Newest)
	require.False(t, g.Permits(level.Concord3))
	require.True(t, g.records().Permits(level.Concord3))
	_, due := g.Record()
	require.False(t, due)
	g.OnStepDown()
	require.False(t, g.Permits(level.Concord3), "the record was never applied")
}

func TestTheNextLeaderKnowsAStoppedServer(t *testing.T) {
	record, _ := leader(level.Concord2).hears(level.Newest, level.Newest).Record()
	next := New(Config{ID: "b", Level: level.Newest, Former: level.Concord3})
	next.OnServers([]string{"a", "b", "c"})
	require.True(t, next.Awaits())
	next.OnApplied(level.Oldest, &record)
	require.False(t, next.Awaits())
	require.Empty(t, next.Lacking(level.Newest))
	require.EqualValues(t, level.Concord2, next.records().Level(), "the record has an older release than its own former one")

	next.OnHeard("c", 0) // it was rolled back, and gossip has not told to which release
	require.Equal(t, "c", next.records().Lacking(level.Concord2))
}

func TestTheRollbackOutlivesTheLastOldServer(t *testing.T) {
	g := leader(0).hears(level.Concord3, level.Newest)
	g.OnServers([]string{"a", "c"})
	require.EqualValues(t, level.Concord3, g.records().Level())
	require.EqualValues(t, level.Concord3, g.Former())
}

func TestAProposedEntryCountsAsStored(t *testing.T) {
	g := leader(level.Concord3)
	g.OnWritten(level.Concord2 + 1)
	require.Equal(t, []uint8{level.Concord3, level.Oldest}, []uint8{g.Stored(), g.Committed()})
	g.OnStepDown()
	require.EqualValues(t, level.Oldest, g.Stored())
}

func TestStoredDataNeedsNoPermission(t *testing.T) {
	g := leader(level.Concord3)
	g.OnApplied(level.Concord2+1, &wire.Levels{})
	require.False(t, g.Awaits())
	require.EqualValues(t, level.Concord3, g.Level(), "only concord.3 knows that number, and it knows more")
}
