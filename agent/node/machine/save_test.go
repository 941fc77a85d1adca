package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func pageOf(t *testing.T, m *Machine, q *catalog.SnapshotQuery) *catalog.SnapshotPage {
	t.Helper()
	a, _, err := m.Read(q)
	require.NoError(t, err)
	return a.Value.(*catalog.SnapshotPage)
}

func flushTimes(t *testing.T, m *Machine, n int) {
	t.Helper()
	for range n {
		_, err := m.Flush()()
		require.NoError(t, err)
	}
}

// A server discards a read that a commit overlaps, and an agent repeats a read whose response is lost.
func TestPagesOfSaveCanBeReadTwice(t *testing.T) {
	t.Parallel()
	for _, q := range []*catalog.SnapshotQuery{{ID: "a"}, {ID: "a", Keep: true}, {ID: "a", ACLs: true}} {
		m := machineOn(t, newDisks())
		fill(t, m, 8)
		pageOf(t, m, q)
		index := pageOf(t, m, q).Index
		for q.Cursor = []byte{catalog.FirstKey}; q.Cursor != nil; {
			page := pageOf(t, m, q)
			require.Equal(t, index, page.Index)
			do(t, m, &catalog.KVWrite{Op: catalog.KVDeleteTree})
			flushTimes(t, m, 1)
			require.Equal(t, page, pageOf(t, m, q))
			q.Cursor = page.Next
		}
	}
}

func TestFinishedSavesDisplaceNoOther(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	fill(t, m, 8)
	next := pageOf(t, m, &catalog.SnapshotQuery{ID: "slow"}).Next
	for i := range 2 * maxSaves {
		pageOf(t, m, &catalog.SnapshotQuery{ID: fmt.Sprint(i), ACLs: true})
	}
	require.Len(t, m.sending.open, maxSaves)
	require.NotEmpty(t, pageOf(t, m, &catalog.SnapshotQuery{ID: "slow", Cursor: next}).Records)
}

// An open snapshot keeps overwritten data on the disk.
func TestFinishedSaveIsClosed(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *Machine){
		"by its reader": func(t *testing.T, m *Machine) {
			for range 2 {
				require.Empty(t, pageOf(t, m, catalog.ReleaseSnapshot("finished")).Records)
			}
		},
		"by flushes": func(t *testing.T, m *Machine) { flushTimes(t, m, 2) },
		"by time": func(_ *testing.T, m *Machine) {
			for now := time.Duration(0); now < time.Minute; now += time.Second {
				m.ageReaders(now, false)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := machineOn(t, newDisks())
			fill(t, m, 8)
			pageOf(t, m, &catalog.SnapshotQuery{ID: "slow"})
			save(t, m, "finished")
			end(t, m)
			require.Len(t, m.sending.open, 1)
			require.Contains(t, m.sending.open, target{save: "slow"})
		})
	}
}
