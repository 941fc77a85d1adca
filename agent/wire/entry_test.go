package wire

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/test/cost"
)

// The bytes of each single step are frozen in agent/test/formats.
func TestEntryEqualsItsSteps(t *testing.T) {
	t.Parallel()
	client, now, stamp := &catalog.Client{Token: "t"}, time.Unix(5, 0), &Stamp{ID: WriteID{1}, Key: &Key{}}
	origin := &catalog.Origin{Time: now, Agent: "a", Rows: "rows", Checks: true, Definitions: "definitions"}
	var e Entry
	var got, want [][]byte
	for _, c := range []catalog.Command{&catalog.KVWrite{Key: "k"}, &catalog.KVWrite{Value: make([]byte, 1<<16)},
		&catalog.Register{}, &catalog.DestroySession{ID: "x"}} {
		command := append(AppendCommand(nil, c), "room"...)
		command, before := command[:len(command)-4], bytes.Clone(command)
		for steps := range 8 {
			stepwise := command
			e.Reset(command)
			if steps&1 != 0 {
				e.Guard(client, now)
				stepwise = AppendGuarded(nil, client, now, stepwise)
			}
			if steps&2 != 0 {
				e.Stamp(stamp)
				stepwise = Stamped(stepwise, stamp)
			}
			if steps&4 != 0 {
				e.SetOrigin(origin)
				stepwise = WithOrigin(origin, stepwise)
			}
			got, want = append(got, e.Bytes()), append(want, stepwise)
		}
		require.Equal(t, before, command[:len(before)], "a retry needs the command as it was")
	}
	require.Equal(t, want, got, "later entries leave earlier ones alone")
}

func TestEntryCopiesACommandOnce(t *testing.T) {
	const size = 1 << 20
	command := AppendCommand(nil, &catalog.KVWrite{Value: make([]byte, size)})
	require.InDelta(t, size, cost.Allocated(func() {
		var e Entry
		e.Reset(command)
		e.Guard(&catalog.Client{}, time.Time{})
		e.Stamp(&Stamp{ID: WriteID{1}})
		e.SetOrigin(&catalog.Origin{})
		e.Bytes()
	}), size/10)
}
