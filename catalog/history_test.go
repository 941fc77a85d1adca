package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
	"concord/catalog/level"
	"concord/store"
)

// recorded is a state with a history. The command at index i has the time dawn + i seconds.
type recorded struct {
	require.TestingT
	*machine
	index  uint64
	format uint8 // 0: the newest
}

var dawn = time.Date(2026, 1, 31, 3, 0, 0, 0, time.UTC)

func timeOf(index uint64) time.Time { return dawn.Add(time.Duration(index) * time.Second) }

func newRecorded(t require.TestingT) *recorded {
	s := &recorded{TestingT: t, machine: newMachine()}
	s.do(&TendHistory{Found: true})
	return s
}

func (s *recorded) do(cmd Command) Result {
	s.index++
	return s.from(s.machine, &s.known, Origin{Time: timeOf(s.index), Agent: "a1", Address: "10.0.0.9"}, cmd)
}

func (s *recorded) from(m *machine, known *CommandCache, origin Origin, cmd Command) Result {
	b := m.store.NewBatch()
	result, _, err := ApplyAt(cmp.Or(s.format, level.Newest), b, s.index, origin, cmd, known)
	require.NoError(s, err)
	require.NoError(s, b.Commit(store.NoSync))
	return result
}

func historyEntry(t require.TestingT, fields string) Command {
	w := &WriteConfigEntry{Entry: ConfigEntry{Kind: "history", Name: "global", Text: `{"Kind":"history"` + fields + `}`}}
	require.NoError(t, Prepare(w))
	return w
}

func (s *recorded) set(name, value string) uint64 {
	return s.do(&KVWrite{Op: KVSet, Key: name, Value: []byte(value)}).Index
}

func (s *recorded) page(q HistoryQuery) *HistoryPage { return s.run(s, &q).Value.(*HistoryPage) }

// lines are the records as "kind op name".
func lines(p *HistoryPage) (all []string) {
	for _, r := range p.Records {
		all = append(all, strings.TrimSpace(r.Kind+" "+r.Op+" "+r.Name))
	}
	return all
}

func (s *recorded) past(prefix string, at Moment) *PastKeys {
	return s.run(s, &PastQuery{Scope: KeyScope{prefix, true}, At: at}).Value.(*PastKeys)
}

func (s *recorded) keys(prefix string) []*DirEntry {
	return s.run(s, &KVListQuery{Prefix: prefix}).Value.([]*DirEntry)
}

func (s *recorded) revert(c RevertKeys) *Reverted {
	dry := s.run(s, &RevertQuery{c}).Value.(*Reverted)
	done := s.do(&c).Record.Value.(*Reverted)
	dry.At, dry.Seen = done.At, 0 // the test's view does not know its index
	require.Equal(s, dry, done)
	return done
}

func values(list []*DirEntry) (all []string) {
	for _, e := range list {
		all = append(all, fmt.Sprintf("%s=%s/%d", e.Key, e.Value, e.Flags))
	}
	return all
}

func TestThePastIsWhatWasReadThen(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, uncached, o := newRecorded(t), newRecorded(t), newOracle()
		was := map[uint64][]*DirEntry{1: {}}
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			cmd := drawCommand(t, o, s.index+1)
			switch rapid.IntRange(0, 9).Draw(t, "of the history") {
			case 0:
				cmd = historyEntry(t, fmt.Sprintf(`,"MaxAge":"%ds"`, rapid.IntRange(5, 60).Draw(t, "age")))
			case 1:
				cmd = &RevertKeys{Scope: KeyScope{pick(t, some.Prefixes, "prefix"), true},
					At: Moment{Index: rapid.Uint64Range(1, s.index).Draw(t, "at")}}
			}
			result := s.do(cmd)
			s.from(uncached.machine, nil, Origin{Time: timeOf(s.index), Agent: "a1", Address: "10.0.0.9"}, cmd)
			was[s.index] = s.keys("")
			if c, ok := cmd.(*RevertKeys); ok && result.OK {
				then := slices.DeleteFunc(slices.Clone(was[c.At.Index]), func(e *DirEntry) bool { return !c.Scope.has([]byte(e.Key)) })
				require.Equal(t, values(then), values(s.keys(c.Scope.Key)))
			}
		}
		require.Equal(t, uncached.dump(t, 0, LastKey), s.dump(t, 0, LastKey), "a server that restarted has the same state")
		horizon := s.run(t, &HistoryStatusQuery{}).Value.(*HistoryStatus).Horizon
		for index, want := range was {
			for _, at := range []Moment{{Index: index}, {Time: timeOf(index)}} {
				if got := s.past("", at); index < horizon.Index {
					require.Equal(t, HistoryGone, got.Error.Reason)
				} else {
					require.Nil(t, got.Error)
					require.Equal(t, want, got.Entries)
				}
			}
		}
	})
}

func TestPagesHaveEveryRecordOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, o := newRecorded(t), newOracle()
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			s.do(drawCommand(t, o, s.index+1))
		}
		q := HistoryQuery{Names: KeyScope{pick(t, []string{"", "a", "n"}, "prefix"), true}, Limit: MaxHistoryLimit}
		all := s.page(q).Records
		q.Limit = rapid.IntRange(1, 5).Draw(t, "limit")
		forward, backward := []*HistoryRecord{}, []*HistoryRecord{}
		for next, more := q, true; more; {
			next.From.Index = 1
			p := s.page(next)
			forward, next.After, more = append(forward, p.Records...), p.Last, p.More
		}
		for next, more := q, true; more; {
			p := s.page(next)
			if backward, more = append(p.Records, backward...), p.More; more {
				next.To.Index = p.Records[0].Index - 1
			}
		}
		require.Equal(t, all, forward)
		require.Equal(t, all, backward)
	})
}

func TestUndoBringsBackATreeAndKeepsLaterWrites(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	for i := range 300 {
		s.set(fmt.Sprintf("shop/%03d", i), "old")
	}
	s.do(&WriteWithTTL{KVWrite{Op: KVSet, Key: "shop/lease"}, time.Hour})
	before := values(s.keys("shop/"))
	deleted := s.do(&KVWrite{Op: KVDeleteTree, Key: "shop/"})
	require.Equal(t, &TreeDeletion{Keys: 301, Recorded: 301}, deleted.Tree)
	record := s.page(HistoryQuery{Limit: 1}).Records[0]
	require.Equal(t, []any{"delete-tree", uint64(301), maxKeysBelow, "a1", "10.0.0.9", timeOf(deleted.Index)},
		[]any{record.Op, record.Count, len(record.Keys), record.Agent, record.Address, record.Time})
	s.set("shop/000", "new")
	s.set("shop/other", "new")

	undone := s.revert(RevertKeys{Scope: KeyScope{"shop/", true}, Undo: deleted.Index})
	require.Equal(t, []uint64{300, 0, 1}, []uint64{undone.Created, undone.Deleted, undone.Skipped})
	require.Equal(t, slices.Concat([]string{"shop/000=new/0"}, before[1:], []string{"shop/other=new/0"}), values(s.keys("shop/")))
	require.Len(t, s.run(t, &KeyTTLsQuery{}).Value, 1, "a key that was to expire does not stay for ever")
	one := s.page(HistoryQuery{Names: KeyScope{Key: "shop/007"}})
	require.Equal(t, []string{"key create shop/007", "key delete-tree shop/", "key revert shop/"}, lines(one))
	require.Contains(t, string(one.Records[1].Keys[0].Old), `"Value":"b2xk"`)

	s.revert(RevertKeys{Scope: KeyScope{"shop/", true}, At: Moment{Time: timeOf(deleted.Index).Add(-time.Millisecond)}})
	require.Equal(t, before, values(s.keys("shop/")))
	require.Equal(t, HistoryInvalid, s.revert(RevertKeys{Scope: KeyScope{"else/", true}, Undo: deleted.Index}).Error.Reason)
}

func TestRevertChangesNothingIfAKeyIsLocked(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(node("n"))
	s.do(&CreateSession{Session{ID: idA, Node: "n", Behavior: BehaviorDelete}})
	at := s.set("a", "old")
	s.set("a", "new")
	s.do(&KVWrite{Op: KVLock, Key: "b", Session: idA})
	c := RevertKeys{Scope: KeyScope{Prefix: true}, At: Moment{Index: at}}
	require.Equal(t, HistoryLocked, s.revert(c).Error.Reason)
	require.Equal(t, []string{"a=new/0", "b=/0"}, values(s.keys("")))
	s.do(&DestroySession{idA})
	require.Equal(t, "session ended", s.page(HistoryQuery{Limit: 1}).Records[0].Cause)
	require.Equal(t, uint64(1), s.revert(c).Updated)
}

func TestFlappingChecksKeepToTheirBudget(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(historyEntry(t, `,"MaxBytes":16384`))
	at := s.set("a", "old")
	s.set("a", "new")
	for i := range 500 {
		s.do(withCheck("n", HealthCheck{CheckID: "c", Status: []string{HealthCritical, HealthPassing}[i%2]}))
	}
	flapped := s.index
	s.do(withCheck("n", HealthCheck{CheckID: "c", Status: HealthPassing, Output: "another output"}))
	require.Equal(t, timeOf(flapped), s.run(t, &NodeChecksQuery{"n"}).Value.([]*HealthCheck)[0].StatusSince)
	require.Equal(t, flapped, s.page(HistoryQuery{}).Last, "only a new status is a change")
	require.Equal(t, []string{"a=old/0"}, values(s.past("", Moment{Index: at}).Entries))
	require.Equal(t, HistoryGone, s.page(HistoryQuery{After: at}).Error.Reason, "a follower must hear of the gap")
	require.Nil(t, s.page(HistoryQuery{After: at, Kinds: []string{"key"}}).Error)

	for i := range 500 {
		s.set("a", fmt.Sprint(i))
		size := 0
		require.NoError(t, s.store.Scan(key(tableHistory), key(tableHistory+1), func(k, v []byte) bool {
			size += len(k) + len(v)
			return true
		}))
		require.LessOrEqual(t, size, 16384)
	}
	require.Equal(t, HistoryGone, s.past("", Moment{Index: at}).Error.Reason)
}

func TestATreeThatIsTooLargeCostsOnlyItsOwnPast(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(historyEntry(t, `,"MaxBytes":16384`))
	s.set("big/a", strings.Repeat("x", 16384))
	at := s.set("small", "old")
	s.set("small", "new")
	require.Equal(t, &TreeDeletion{Keys: 1}, s.do(&KVWrite{Op: KVDeleteTree, Key: "big/"}).Tree)
	require.Equal(t, []string{"small=old/0"}, values(s.past("small", Moment{Index: at}).Entries))
	for _, prefix := range []string{"", "big/", "big/a"} {
		require.Contains(t, s.past(prefix, Moment{Index: at}).Error.Text, "too large")
	}
	require.Equal(t, "too large", s.page(HistoryQuery{Names: KeyScope{Key: "big/a"}}).Records[1].Omitted)
}

func TestSecretsStayOut(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	stored := func() string { return strings.Join(s.dump(t, tableHistoryHead, tableHistory+1), "") }
	first := s.set("vault/a", "SECRET")
	s.set("db/a", "SECRET")
	leaked := s.set("leak", "SECRET")
	s.set("leak", "fine")
	s.do(&KVWrite{Op: KVDeleteTree})
	s.do(&WriteToken{Token: Token{AccessorID: idA, SecretID: idB}, Create: true})
	s.do(&DeleteToken{idA})
	require.Contains(t, lines(s.page(HistoryQuery{})), "token delete "+idA)
	require.Equal(t, 2, strings.Count(stored(), "SECRET"))
	require.NotContains(t, stored(), idB)

	require.Equal(t, &Purged{2}, s.do(&PurgeHistory{"key", KeyScope{Key: "leak"}}).Record.Value)
	rest := s.past("", Moment{Index: leaked})
	require.Equal(t, [][]string{{"db/a=SECRET/0"}, {"leak"}}, [][]string{values(rest.Entries), rest.Purged})
	dry := s.run(t, &RevertQuery{RevertKeys{Scope: KeyScope{Prefix: true}, At: Moment{Index: leaked}}}).Value.(*Reverted)
	require.Equal(t, []RevertedKey{{"db/a", "create"}, {"leak", "purged"}}, dry.Keys, "the other keys come back")
	require.Equal(t, HistoryGone, s.revert(RevertKeys{Scope: KeyScope{Key: "leak"}, At: Moment{Index: leaked}}).Error.Reason)
	s.do(historyEntry(t, `,"ExcludePrefixes":["db/"]`))
	require.NotContains(t, stored(), "SECRET")

	require.Equal(t, HistoryGone, s.past("vault/", Moment{Index: first}).Error.Reason, "it was excluded then")
	require.ElementsMatch(t, []string{"vault/", "db/"}, s.past("", Moment{Index: first}).Excluded)
	s.do(historyEntry(t, `,"Enabled":false`))
	require.Empty(t, stored())
	require.Equal(t, ErrHistoryOff, s.page(HistoryQuery{}).Error)
	s.set("later", "")
	require.Zero(t, s.keys("later")[0].ModifyTime)
}

func TestARecordNeedsThePermissionForItsSubject(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.set("mine/a", "1")
	s.set("theirs/a", "1")
	s.do(withService("n", "web"))
	s.do(&Register{Node: "n", SkipNodeUpdate: true, Service: &NodeService{ID: "web", Service: "db"}})
	s.do(&WriteToken{Token: Token{AccessorID: idA, SecretID: idB}, Create: true})
	at := s.do(&KVWrite{Op: KVDeleteTree}).Index - 1
	rules := acl.NewRules()
	for kind, name := range map[acl.Resource]string{acl.Key: "mine/", acl.Node: "n", acl.Service: "db"} {
		rules.AddPrefix(kind, name, acl.Rule{Policy: acl.MayRead})
	}
	rules.AddPrefix(acl.Key, "mine/a", acl.Rule{Policy: acl.MayWrite})
	rights := NewRights(idA, false, rules)
	seen := func(q Personal) (Answer, error) {
		own := q.AsSeenBy(rights)
		return Redact(rights, dawn, own, s.run(t, own))
	}
	a, err := seen(&HistoryQuery{})
	require.NoError(t, err)
	require.True(t, a.Filtered)
	require.Equal(t, []string{"key create mine/a", "node create n", "service create db", "key delete-tree"}, lines(a.Value.(*HistoryPage)))
	text, _ := json.Marshal(a.Value)
	for _, hidden := range []string{"theirs", "a1", "10.0.0.9"} {
		require.NotContains(t, string(text), hidden)
	}
	a, err = seen(&PastQuery{Scope: KeyScope{Prefix: true}, At: Moment{Index: at}})
	require.NoError(t, err)
	require.Equal(t, &PastKeys{Index: at, Entries: s.past("mine/", Moment{Index: at}).Entries}, a.Value)

	_, err = seen(&HistoryQuery{Accessor: idA})
	require.ErrorContains(t, err, "operator:read")
	_, err = seen(&PastQuery{Scope: KeyScope{Key: "theirs/a"}, At: Moment{Index: at}})
	require.ErrorContains(t, err, "key:read")
	_, err = Redact(rights, dawn, &HistoryQuery{}, s.run(t, &HistoryQuery{}))
	require.Error(t, err, "an answer that was made for nobody has everything")
}

func TestTimeDoesNotGoBack(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	at := s.set("a", "1")
	s.index++
	s.from(s.machine, nil, Origin{Time: dawn.Add(-time.Hour)}, &KVWrite{Op: KVSet, Key: "b"})
	require.Equal(t, timeOf(at), s.keys("b")[0].ModifyTime)
}

func TestRevertChecksWhatItsDryRunSaw(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]*KVWrite{
		"updated": {Op: KVSet, Key: "shop/a", Value: []byte("3")},
		"deleted": {Op: KVDelete, Key: "shop/a"},
		"tree":    {Op: KVDeleteTree, Key: "sh"},
		"created": {Op: KVSet, Key: "shop/new"},
	} {
		s, shop := newRecorded(t), KeyScope{"shop/", true}
		at := Moment{Index: s.set("shop/a", "1")}
		seen := s.set("shop/a", "2")
		s.set("other", "1")
		s.do(change)
		before := s.keys("")
		require.Equal(t, HistoryChanged, s.revert(RevertKeys{Scope: shop, At: at, UnchangedSince: seen}).Error.Reason, name)
		require.Equal(t, HistoryInvalid, s.revert(RevertKeys{Scope: shop, At: at, UnchangedSince: 1}).Error.Reason)
		require.False(t, s.do(&RevertKeys{Scope: shop, At: at, UnchangedSince: s.index + 1}).OK, "it is in the future")
		require.Equal(t, before, s.keys(""))

		undone := s.revert(RevertKeys{Scope: shop, Undo: seen, UnchangedSince: seen})
		require.Equal(t, name == "created", undone.Error == nil, "%s: an undo minds only its own keys", name)
		seen = s.index
		s.set("other", "2")
		require.Nil(t, s.revert(RevertKeys{Scope: shop, At: at, UnchangedSince: seen}).Error)
		require.Equal(t, []string{"shop/a=1/0"}, values(s.keys("shop/")))
	}
}
