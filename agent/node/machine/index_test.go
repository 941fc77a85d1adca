package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/level"
)

func TestAnEmptyListHasTheIndexOfAllKeys(t *testing.T) {
	t.Parallel()
	m := atFormat(t, level.Concord4)
	mine := do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: "hidden/a"}).Index
	last := do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: "other"}).Index
	do(t, m, edge("", ""))
	for prefix, want := range map[string]uint64{"empty/": last, "hidden/": mine} {
		for _, q := range []catalog.Query{&catalog.KVListQuery{Prefix: prefix}, &catalog.KVKeysQuery{Prefix: prefix},
			&catalog.KVListQuery{Prefix: prefix, View: "pages"}} {
			for _, client := range []catalog.Client{{Open: true}, {}} {
				a, _, err := m.ReadFor(client, time.Time{}, q)
				require.NoError(t, err)
				require.Equal(t, want, a.Index, "%+v for %+v", q, client)
				a, _, err = m.evaluateFor(&catalog.RightsQuery{Client: client}, time.Time{}, q)
				require.NoError(t, err)
				require.Equal(t, want, a.Index, "%+v while the rights change", q)
			}
		}
	}
}

// A change that a reader's snapshot lacks must still be news for it, however many have overtaken it.
func TestTheLastKeyChangeIsThatOfTheReadersState(t *testing.T) {
	t.Parallel()
	for _, later := range []uint64{1, maxKeyChanges} {
		m := atFormat(t, level.Concord4)
		want := do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: "other"}).Index
		for i := range later {
			m.keyChanges.note(want+1+i, []catalog.Topic{catalog.AllKeys})
		}
		require.Equal(t, want, answerOf(t, m, &catalog.KVListQuery{Prefix: "empty/"}).Index)
		require.Less(t, len(m.keyChanges.indexes), maxKeyChanges)
	}
}

func TestTheLastKeyChangeIsSearchedOnce(t *testing.T) {
	t.Parallel()
	m, empty := atFormat(t, level.Concord4), &catalog.KVListQuery{Prefix: "empty/"}
	for i := range 100 {
		do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprint(i)})
	}
	m.keyChanges.reset(m.Index()) // as after a restart
	require.Equal(t, m.Index(), answerOf(t, m, empty).Index)
	require.Less(t, readsOf(m, func() { answerOf(t, m, empty) }), 20)
}
