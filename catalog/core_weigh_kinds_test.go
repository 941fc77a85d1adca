package catalog_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/catalogtest"
	"concord/store"
	"concord/store/memstore"
)

// A stage forgets some writes, which must confuse no kind of command.
func TestEveryKindOfCommandIsWeighed(t *testing.T) {
	t.Parallel()
	state, seen := memstore.Open(memstore.NewDisk()), map[string]bool{}
	read := func(q catalog.Query) catalog.Answer {
		answer, err := catalog.Run(state, q)
		require.NoError(t, err)
		return answer
	}
	g := catalogtest.New(rand.New(rand.NewPCG(1, 1)).IntN, read)
	for index := uint64(1); index < 4000; index++ {
		cmd, origin := g.Command(index), catalog.Origin{Time: time.Unix(int64(index), 0).UTC()}
		weight := read(&catalog.Weighing{Command: cmd, Origin: origin}).Value.(*catalog.Weight)
		batch := state.NewBatch()
		result, _, err := catalog.ApplyFrom(batch, index, origin, cmd, nil)
		require.NoError(t, err)
		require.NoError(t, batch.Commit(store.NoSync))
		g.Learn(&result)

		kind := catalogtest.Kind(catalogtest.Unguarded(cmd))
		seen[kind], seen[catalogtest.Kind(cmd)] = true, true
		require.Equal(t, result.IsDenial(), weight.Denial != nil, kind)
		if strings.HasPrefix(kind, "De") || strings.HasPrefix(kind, "End") || kind == "Logout" {
			require.GreaterOrEqual(t, weight.Growth, catalog.Keeps, kind)
		}
	}
	require.Empty(t, catalogtest.Missing(catalog.Commands(), seen))
}
