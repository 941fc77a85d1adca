package replica

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/replica/receipts"
)

// A server that was away sends a batch with an old time. In the replay, longer results let the receipts of that
// time expire before it.
func TestReplayWithLongerResultsLosesNothing(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.options = Options{AllowDivergence: true}
		start := func(name, suffix string) {
			c.counters[name] = &counter{suffix: suffix}
			if c.durable {
				c.onDisk(name).forgetful = true
			}
			c.start(name, abc...)
		}
		for _, name := range abc {
			start(name, "")
		}
		c.lead("a")
		c.requireCount(0, abc...)
		c.stop("c")
		for range 24 {
			pass(receipts.MinRetention / 6)
			c.add("a", 1)
		}
		start("c", "")
		c.add("c", 1)
		for _, name := range abc {
			c.stop(name)
			start(name, strings.Repeat("x", receipts.GenerationBytes/8))
			c.requireCount(25, abc...)
		}
	})
}

func TestEntriesOfEarlierReleasesAreNotReplayedAgain(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.options = Options{}
		require.NoError(t, os.CopyFS(filepath.Join(c.dir, "a"), os.DirFS("testdata/v1")))
		for _, snapshots := range []uint64{1, 0} {
			c.start("a")
			c.addSlowly("a", 3)
			synctest.Wait()
			require.Equal(t, snapshots, c.status("a").Counters.Snapshots)
			c.stop("a")
		}
	})
}

// copyOf is a copy of the nth batch of a sender.
func copyOf(n uint64, notBefore time.Duration) []byte {
	var id receipts.ID
	binary.BigEndian.PutUint64(id[8:], n)
	batch := newBatch(id, 0)
	setNotBefore(batch, notBefore)
	return batch
}

func entryOf(index uint64, batch []byte, tick time.Duration) raft.Entry {
	return raft.Entry{Index: index, Type: raft.EntryCommand, Data: stamp{tick: tick}.append(batch)}
}

func TestLeaderDecidesByItsLog(t *testing.T) {
	t.Parallel()
	state := ledger{summary: summary{Meta: raft.SnapshotMeta{Index: 1}, Clock: 10, Expired: 5}}
	inState := batchID(copyOf(1, 0))
	state.keep(1, inState[:])
	c := newCopies(&state)
	c.add(entryOf(2, copyOf(2, applyBatch), 10), entryOf(3, copyOf(3, skipBatch), 10), entryOf(4, copyOf(4, 3), 10),
		entryOf(5, copyOf(5, applyBatch), 10))
	c.add(raft.Entry{Index: 5})
	require.EqualValues(t, 40, c.clock())
	for why, test := range map[string]struct {
		batch []byte
		want  time.Duration
	}{
		"it is new":                               {copyOf(9, 6), applyBatch},
		"a copy may be forgotten":                 {copyOf(9, 5), skipBatch},
		"the state has it":                        {copyOf(1, 6), skipBatch},
		"the log has it":                          {copyOf(2, 20), skipBatch},
		"a leader has skipped it":                 {copyOf(3, 6), applyBatch},
		"an earlier release may have applied it":  {copyOf(4, 40), skipBatch},
		"its sender has seen that it was skipped": {copyOf(4, 41), applyBatch},
		"its entry was replaced":                  {copyOf(5, 6), applyBatch},
	} {
		require.Equal(t, test.want, c.decide(test.batch), why)
	}
}

func TestCopiesAreBounded(t *testing.T) {
	t.Parallel()
	for tick, kept := range map[time.Duration]int{1: maxCopies, time.Second: int(copyRetention/time.Second) + 1} {
		t.Run(fmt.Sprint(tick), func(t *testing.T) {
			c := newCopies(&ledger{})
			last := uint64(kept + 10)
			for i := uint64(1); i <= last; i++ {
				c.add(entryOf(i, copyOf(i, applyBatch), tick))
			}
			c.trim(4)
			require.Len(t, c.list, kept+6, "only committed ones are forgotten")
			c.trim(last)
			require.Equal(t, []int{kept, kept}, []int{len(c.list), len(c.count)})
			require.Equal(t, skipBatch, c.decide(copyOf(10, 10*tick)))
			require.Equal(t, applyBatch, c.decide(copyOf(last+1, 10*tick+1)))
		})
	}
}
