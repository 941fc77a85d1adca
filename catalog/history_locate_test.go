package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
	"concord/store"
)

// scanned counts the rows of the history that a command scans.
type scanned struct {
	store.Batch
	rows int
}

func (s *scanned) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return s.Batch.Scan(lo, hi, func(k, value []byte) bool {
		if k[0] == tableHistory {
			s.rows++
		}
		return fn(k, value)
	})
}

func (s *recorded) rehearse(cmd Command) *Rehearsed {
	answer, err := Run(s.store, &Rehearsal{Command: cmd, Origin: Origin{Agent: "a1", Address: "10.0.0.9"}})
	require.NoError(s, err)
	return answer.Value.(*Rehearsed)
}

// try applies the next command without keeping it. It returns its result, the state after it, and the rows scanned.
func (s *recorded) try(origin Origin, cmd Command) (result Result, state [][]byte, rows int) {
	b := &scanned{Batch: s.store.NewBatch()}
	defer b.Close()
	result, _, err := ApplyFrom(b, s.index+1, origin, cmd, nil)
	require.NoError(s, err)
	require.NoError(s, b.Batch.Scan([]byte{0}, []byte{LastKey}, func(k, v []byte) bool {
		state = append(state, append(append([]byte(nil), k...), v...))
		return true
	}))
	return result, state, b.rows
}

func TestARehearsedRevertScansOnlyLaterRows(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	at := Moment{Index: s.set("busy/0", "old")}
	for i := range 500 {
		s.set(fmt.Sprint("busy/", i%5), fmt.Sprint(i))
	}
	for _, c := range []*RevertKeys{{Scope: KeyScope{Key: "missing"}, At: at}, {Scope: KeyScope{"busy/", true}, At: at},
		{Scope: KeyScope{Key: "busy/0"}, At: Moment{Time: timeOf(at.Index)}},
		{Scope: KeyScope{Prefix: true}, Undo: at.Index}} {
		located := s.rehearse(c).Rows
		s.set("later", fmt.Sprint(s.index))
		result, _, rows := s.try(Origin{Rows: located}, c)
		require.True(t, result.OK)
		require.Equal(t, 1, rows, "%+v", c)
	}
}

// Servers of concord.3 do not read Origin.Rows. Anything may happen between the rehearsal and the entry.
func TestLocatedRowsChangeNoRevert(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		l := &lavish{newRecorded(t), prng.New(seed)}
		l.do(historyEntry(t, `,"MaxBytes":65536`))
		for range 100 {
			c := &RevertKeys{Scope: []KeyScope{{"t", true}, {l.tree(), true}, {Key: l.key()}}[l.rng.IntN(3)]}
			switch earlier := l.index - l.rng.Uint64N(min(l.index, 20)); l.rng.IntN(3) {
			case 0:
				c.At.Index = earlier
			case 1:
				c.At.Time = timeOf(earlier)
			default:
				c.Undo = earlier
			}
			located := l.rehearse(c).Rows
			for range l.rng.IntN(5) {
				l.do(l.command())
			}
			want, wantState, _ := l.try(Origin{}, c)
			got, state, _ := l.try(Origin{Rows: located}, c)
			require.Equal(t, want, got)
			require.Equal(t, wantState, state)
		}
	}
}

// The last row of the key expires, while an earlier one stays in the reserve of deletions.
func TestALocatedRowHasExpired(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(historyEntry(t, `,"MaxBytes":16384`))
	s.set("a", "first")
	c := &RevertKeys{Scope: KeyScope{Key: "a"}, Undo: s.do(&KVWrite{Op: KVDeleteTree, Key: "a"}).Index}
	s.set("a", "second")
	s.do(&KVWrite{Op: KVDelete, Key: "a"})
	s.do(&WriteWithTTL{KVWrite{Op: KVSet, Key: "a"}, MinKeyTTL})
	s.do(&EndKeys{Keys: []KeyTTL{{Key: "a", RaftIndex: RaftIndex{CreateIndex: s.index}}}})
	located := s.rehearse(c).Rows
	for i := range 200 {
		s.set("busy", fmt.Sprint(i))
	}
	result, _, _ := s.try(Origin{Rows: located}, c)
	require.Equal(t, []RevertedKey{{"a", "skip"}}, result.Record.Value.(*Reverted).Keys)
}
