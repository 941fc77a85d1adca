package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog/level"
)

const former = level.Newest - 1

// leader is the gate of the first of three servers, whose data has the former release's level.
func leader(b, c uint8) *Gate {
	g := New(Config{ID: "a", Level: level.Newest})
	g.OnServers([]string{"a", "b", "c"})
	g.OnApplied(former, &wire.Levels{Allowed: former})
	g.OnHeard("b", b)
	g.OnHeard("c", c)
	return g
}

func TestOnlyAFinalRecordPermitsTheNewFormat(t *testing.T) {
	g := leader(level.Newest, level.Newest)
	record, due := g.Record()
	require.True(t, due)
	g.OnProposed(record)
	require.Empty(t, g.Lacking(level.Newest))
	require.True(t, g.Permits(former))
	require.False(t, g.Permits(level.Newest))
	_, due = g.Record()
	require.False(t, due)

	g.OnProposed(wire.Levels{Allowed: level.Newest, Final: true})
	require.True(t, g.Permits(level.Newest))
	require.EqualValues(t, former, g.Committed())
	g.OnStepDown()
	require.False(t, g.Permits(level.Newest), "the record was never applied")
}

func TestTheNextLeaderKnowsAStoppedServer(t *testing.T) {
	record, _ := leader(level.Newest, level.Newest).Record()
	next := New(Config{ID: "b", Level: level.Newest})
	next.OnServers([]string{"a", "b", "c"})
	next.OnApplied(former, &record)
	require.EqualValues(t, level.Newest, next.LevelOf("c"))
	require.Empty(t, next.Lacking(level.Newest))

	next.OnHeard("c", former) // it was rolled back
	record, due := next.Record()
	require.True(t, due)
	next.OnProposed(record)
	require.Equal(t, "c", next.Lacking(level.Newest))
}

func TestStoredDataNeedsNoPermission(t *testing.T) {
	g := New(Config{ID: "a", Level: level.Newest})
	g.OnApplied(level.Concord2+1, &wire.Levels{})
	require.EqualValues(t, level.Concord3, g.Stored(), "the release that knows that number knows more")
}
