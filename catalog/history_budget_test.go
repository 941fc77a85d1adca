package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

func TestAFloodOfWritesLeavesTheUndoOfADeletion(t *testing.T) {
	t.Parallel()
	shop, large := KeyScope{"shop/", true}, strings.Repeat("x", 500)
	for name, flood := range map[string]func(s *recorded, i int){
		"one key":   func(s *recorded, i int) { s.set("busy", fmt.Sprint(large, i)) },
		"many keys": func(s *recorded, i int) { s.set(fmt.Sprint("busy/", large, i), "") },
		"deletions": func(s *recorded, _ int) { s.set("busy", large); s.do(&KVWrite{Op: KVDelete, Key: "busy"}) },
	} {
		s := newRecorded(t)
		s.do(historyEntry(t, `,"MaxBytes":16384`))
		for _, key := range []string{"shop/a", "shop/b", "shop/c", "single"} {
			s.set(key, "old")
		}
		tree, single := s.do(&KVWrite{Op: KVDeleteTree, Key: "shop/"}).Index, s.do(&KVWrite{Op: KVDelete, Key: "single"}).Index
		written := s.set("shop/b", "new")
		for i := range 100 {
			flood(s, i)
			keys := s.run(t, &HistoryStatusQuery{}).Value.(*HistoryStatus).Budgets[0]
			require.LessOrEqual(t, keys.Bytes, keys.MaxBytes)
		}
		require.Equal(t, HistoryGone, s.past("shop/", Moment{Index: written}).Error.Reason, name)
		require.Equal(t, HistoryGone, s.revert(RevertKeys{Scope: shop, At: Moment{Index: tree - 1}}).Error.Reason)
		require.Equal(t, HistoryGone, s.revert(RevertKeys{Scope: shop, Undo: written}).Error.Reason)
		require.Equal(t, HistoryGone, s.page(HistoryQuery{Kinds: []string{"key"}, To: Moment{Index: tree - 1}}).Error.Reason)
		require.Equal(t, []string{"key delete-tree shop/"}, lines(s.page(HistoryQuery{Names: shop})))
		require.Equal(t, "key delete-tree shop/", lines(s.page(HistoryQuery{Deletions: true}))[0])

		s.do(&PurgeHistory{"key", KeyScope{Key: "shop/c"}})
		require.Equal(t, []RevertedKey{{"shop/a", "create"}, {"shop/b", "skip"}, {"shop/c", "purged"}},
			s.revert(RevertKeys{Scope: shop, Undo: tree}).Keys)
		require.Equal(t, []string{"shop/a=old/0", "shop/b=new/0"}, values(s.keys("shop/")))
		require.Equal(t, name != "deletions", s.revert(RevertKeys{Scope: KeyScope{Key: "single"}, Undo: single}).Created == 1, name)
	}
}

// The reserves are full, or have one small tree.
func TestADeletionThatIsLargerThanItsReserve(t *testing.T) {
	t.Parallel()
	for size, earlier := range map[int]int{7000: 100, 5000: 0} {
		s := newRecorded(t)
		s.do(historyEntry(t, `,"MaxBytes":16384`))
		s.set("big/a", strings.Repeat("x", size))
		for i := range earlier {
			s.set("other", fmt.Sprint(i))
			s.do(&KVWrite{Op: []KVOp{KVDelete, KVDeleteTree}[i%2], Key: "other"})
		}
		s.set("small/a", "old")
		small, big := s.do(&KVWrite{Op: KVDeleteTree, Key: "small/"}).Index, s.do(&KVWrite{Op: KVDeleteTree, Key: "big/"}).Index
		require.Equal(t, []string{"key delete-tree big/"}, lines(s.page(HistoryQuery{Deletions: true, Limit: 1})))
		require.Equal(t, uint64(1), s.revert(RevertKeys{Scope: KeyScope{"big/", true}, Undo: big}).Created)
		for i := range 200 {
			s.set("busy", fmt.Sprint(i))
		}
		require.Equal(t, uint64(1), s.revert(RevertKeys{Scope: KeyScope{"small/", true}, Undo: small}).Created,
			"the large one does not take others with it")
	}
}

func TestTheHistoryOfAServiceHasTheChecksOfItsNodes(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(withService("N", "web"))
	for _, node := range []string{"N", "other"} {
		s.do(withCheck(node, HealthCheck{CheckID: "disk of " + node, Status: HealthCritical}))
	}
	require.Equal(t, []string{"service create web", "check create disk of N"}, lines(s.page(HistoryQuery{Service: "Web"})))

	rules := acl.NewRules()
	rules.AddPrefix(acl.Node, "", acl.Rule{Policy: acl.MayRead})
	q := HistoryQuery{Service: "web"}.AsSeenBy(NewRights(idA, false, rules))
	require.Empty(t, s.run(t, q).Value.(*HistoryPage).Records, "they would tell where the service runs")
}

func TestAPurgeNeedsThePermissionForWhatItNames(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	for _, p := range []PurgeHistory{{"key", KeyScope{Key: "mine/a"}}, {"key", KeyScope{Key: "hidden"}},
		{"service", KeyScope{Key: "hidden"}}, {"node", KeyScope{Key: "hidden"}}, {"check", KeyScope{Key: "hidden"}},
		{"policy", KeyScope{Key: "hidden"}}, {"entry", KeyScope{Key: "service-defaults/hidden"}}} {
		s.do(&p)
	}
	rules := acl.NewRules()
	rules.AddPrefix(acl.Key, "mine/", acl.Rule{Policy: acl.MayRead})
	rules.AddScalar(acl.Operator, acl.MayRead)
	q := HistoryQuery{Kinds: []string{"history"}}.AsSeenBy(NewRights(idA, false, rules))
	require.Equal(t, []string{"history enable", "history purge key mine/a"}, lines(s.run(t, q).Value.(*HistoryPage)))
}
