package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
)

// lead applies a command as a leader has it applied, and tells whether it has lost its old values to the limit.
func (s *recorded) lead(cmd Command, maxBytes uint64) (r Result, limited bool) {
	_, revert := cmd.(*RevertKeys)
	limited = MayExceed(cmd, maxBytes) || revert && s.rehearse(cmd).Exceeds
	s.index++
	origin := Origin{Time: timeOf(s.index), Agent: "a1", Address: "10.0.0.9", Limited: limited}
	r = s.from(s.machine, &s.known, origin, cmd)
	return r, limited && r.TooLarge
}

// The limit is exact: a command loses its old values if it would expire its own records, and then it does not.
func TestNoCommandExpiresItsOwnRecords(t *testing.T) {
	t.Parallel()
	const maxBytes = 32 << 10
	limits := 0
	for seed := range uint64(20) {
		l := &lavish{newRecorded(t), prng.New(seed)}
		l.do(historyEntry(t, fmt.Sprint(`,"MaxBytes":`, maxBytes)))
		expired := func(s *recorded) bool {
			for _, e := range s.known.history.expired {
				if e.Index == s.index {
					return true
				}
			}
			return false
		}
		for range 200 {
			cmd := l.command()
			if _, settings := cmd.(*WriteConfigEntry); settings {
				continue
			}
			b := l.store.NewBatch()
			unlimited := &recorded{machine: &machine{}, index: l.index + 1}
			r, _, err := ApplyFrom(b, unlimited.index, Origin{Agent: "a1", Address: "10.0.0.9"}, cmd, &unlimited.known)
			require.NoError(t, err)
			require.NoError(t, b.Close())
			require.Equal(t, expired(unlimited), r.TooLarge, "seed %d: %T", seed, cmd)
			require.Equal(t, r.TooLarge, l.rehearse(cmd).Exceeds, "seed %d: %T", seed, cmd)
			_, limited := l.lead(cmd, maxBytes)
			if require.Equal(t, r.TooLarge, limited, "seed %d: %T", seed, cmd); limited {
				limits++
			}
			require.False(t, expired(l.recorded), "seed %d: %T", seed, cmd)
		}
	}
	require.Greater(t, limits, 10)
}

func TestChangesThatAreTooManyToName(t *testing.T) {
	t.Parallel()
	const maxBytes, many = 16 << 10, 300
	s := newRecorded(t)
	s.do(node("n"))
	s.do(&CreateSession{Session{ID: idA, Node: "n", Behavior: BehaviorDelete}})
	ending, copied := &EndKeys{}, &CopyACL{}
	for i := range many {
		s.do(withService("n", fmt.Sprint("web", i)))
		s.do(&KVWrite{Op: KVLock, Key: fmt.Sprint("locks/", i), Session: idA})
		s.do(&WriteWithTTL{KVWrite{Op: KVSet, Key: fmt.Sprint("ttl/", i)}, MinKeyTTL})
		ending.Keys = append(ending.Keys, KeyTTL{Key: fmt.Sprint("ttl/", i), RaftIndex: RaftIndex{CreateIndex: s.index}})
		id := fmt.Sprintf("%08d%s", i, idA[8:])
		copied.Policies = append(copied.Policies, Policy{ID: id, Name: fmt.Sprint("p", i)})
	}
	s.do(historyEntry(t, fmt.Sprint(`,"MaxBytes":`, maxBytes)))
	at := Moment{Index: s.set("other", "old")}
	s.set("other", "new")
	for _, c := range []struct {
		cmd   Command
		kinds string
	}{{&Deregister{Node: "n"}, "key service"}, {ending, "key"}, {copied, "policy"}} {
		result, limited := s.lead(c.cmd, maxBytes)
		require.True(t, limited, "%T", c.cmd)
		for kind := range strings.FieldsSeq(c.kinds) {
			changes := uint64(0)
			for _, r := range s.page(HistoryQuery{Kinds: []string{kind}, From: Moment{Index: result.Index}}).Records {
				changes += max(1, r.Count)
			}
			require.EqualValues(t, many, changes, "%T: %s", c.cmd, kind)
		}
	}
	require.Equal(t, []string{"other=old/0"}, values(s.past("other", at).Entries))
	for _, prefix := range []string{"locks/", "ttl/"} {
		require.Contains(t, s.past(prefix, at).Error.Text, "too large")
	}
}

// Few large values fit the rows for names. The command still leaves a gap, in which a deletion can be undone.
func TestTheGapOfALimitedCommand(t *testing.T) {
	t.Parallel()
	const maxBytes = 64 << 10
	s := newRecorded(t)
	s.do(node("n"))
	s.do(&CreateSession{Session{ID: idA, Node: "n", Behavior: BehaviorDelete}})
	for _, name := range []string{"a/1", "a/2", "z/1"} {
		s.do(&KVWrite{Op: KVLock, Key: name, Session: idA, Value: make([]byte, maxBytes/2)})
	}
	s.do(historyEntry(t, fmt.Sprint(`,"MaxBytes":`, maxBytes)))
	at := Moment{Index: s.set("shop/x", "old")}
	deletion := s.do(&KVWrite{Op: KVDeleteTree, Key: "shop/"}).Index
	ended, limited := s.lead(&DestroySession{ID: idA}, maxBytes)
	require.True(t, limited)

	require.Contains(t, s.past("a/", at).Error.Text, "too large")
	for _, c := range []RevertKeys{{At: at}, {Undo: ended.Index}} {
		c.Scope = KeyScope{Key: "a/", Prefix: true}
		require.Contains(t, s.revert(c).Error.Text, "too large")
	}
	require.Nil(t, s.revert(RevertKeys{Scope: KeyScope{Key: "shop/", Prefix: true}, Undo: deletion}).Error)
	require.Equal(t, []string{"shop/x=old/0"}, values(s.keys("shop/")))
}
