package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (s *recorded) weigh(cmd Command) *Weight {
	answer, err := Run(s.store, &Weighing{Command: cmd, Origin: Origin{Time: timeOf(1 << 20), Agent: "a1"}})
	require.NoError(s, err)
	return answer.Value.(*Weight)
}

func TestGrowthOfCommands(t *testing.T) {
	t.Parallel()
	const id, otherID = "0b5e55ed-0000-4000-8000-000000000001", "0b5e55ed-0000-4000-8000-000000000002"
	kv := func(op KVOp, key string, size int) *KVWrite {
		return &KVWrite{Op: op, Key: key, Value: make([]byte, size), Session: id}
	}
	op := func(verb TxnVerb, key string, size int) TxnOp {
		return TxnOp{Verb: verb, KV: &DirEntry{Key: key, Value: make([]byte, size), Session: id}}
	}
	txn := func(ops ...TxnOp) Command { return &TxnWrite{Ops: ops} }
	check := func(node, id string) Command {
		return &Register{Node: node, Address: "10.0.0.1", Check: &HealthCheck{Node: node, CheckID: id, Status: HealthPassing}}
	}
	service := func(node string) Command {
		return &Register{Node: node, Address: "10.0.0.1", Service: &NodeService{ID: "web", Service: "web"}}
	}
	failure := func(node string) Command {
		return &Register{Node: node, Address: "10.0.0.1", Service: &NodeService{ID: "web", Service: "web"},
			Check: &HealthCheck{Node: node, CheckID: "web", ServiceID: "web", Status: HealthCritical}}
	}
	session := func(id string) Command {
		return &CreateSession{Session: Session{ID: id, Node: "member", Behavior: "release"}}
	}
	defaults := func(name, protocol string) Command {
		w := &WriteConfigEntry{Entry: ConfigEntry{Kind: "service-defaults", Name: name,
			Text: fmt.Sprintf(`{"Kind":"service-defaults","Name":%q,"Protocol":%q}`, name, protocol)}}
		require.NoError(t, Prepare(w))
		return w
	}
	s := newRecorded(t)
	s.set("old", strings.Repeat("x", 100_000))
	for _, cmd := range []Command{check("member", SerfCheckID), check("external", "ping"), session(id),
		kv(KVLock, "held", 10), defaults("web", "http"), service("Polled")} {
		require.Empty(t, s.do(cmd).Err)
	}
	for want, commands := range map[Growth][]Command{
		Adds: {kv(KVSet, "new", 0), kv(KVCAS, "new", 1), kv(KVSet, "old", 100_001), kv(KVLock, "new", 100_000),
			kv(KVUnlock, "held", 100_000), &WriteWithTTL{*kv(KVSet, "new", 1), time.Hour},
			txn(op(TxnLock, "lock", 1), op(TxnSet, "new", 1)), txn(op(TxnDelete, "held", 0), op(TxnSet, "new", 99)),
			txn(op(TxnDeleteTree, "held", 0), op(TxnSet, "new", 99)), service("external"), check("unknown", "ping"),
			defaults("db", "tcp"), failure("external")},
		Essential: {kv(KVLock, "new", 100), kv(KVUnlock, "held", 100), txn(op(TxnLock, "new", 100)), session(otherID),
			&KVWrite{Op: KVCAS, Key: ".lock", Flags: semaphoreFlags}, service("member"), service("a1"),
			check("external", "http"), failure("Polled")},
		Keeps: {kv(KVSet, "old", 100_000), kv(KVSet, "old", 1), kv(KVLock, "old", 100_000), kv(KVUnlock, "held", 10),
			kv(KVCAS, "old", 200_000), &WriteWithTTL{*kv(KVSet, "old", 100_000), time.Hour}, defaults("web", "grpc"),
			txn(op(TxnSet, "old", 100_000)), kv(KVSet, "", 1)},
		Frees: {kv(KVDelete, "old", 0), kv(KVDeleteTree, "", 0), txn(op(TxnDelete, "old", 0), op(TxnSet, "new", 99)),
			&DestroySession{ID: id}, &Deregister{Node: "member"}, &DeleteConfigEntry{Kind: "service-defaults", Name: "web"},
			&PurgeHistory{Kind: HistoryKinds[kindKey], Names: KeyScope{Prefix: true}}, historyEntry(t, `,"MaxBytes":100000`)},
	} {
		for i, cmd := range commands {
			require.Equal(t, want, s.weigh(cmd).Growth, "command %d, a %T", i, cmd)
		}
	}
	require.InDelta(t, 100_000, s.weigh(kv(KVDeleteTree, "", 0)).Recorded, 1000)
	require.InDelta(t, 50_000, s.weigh(kv(KVSet, "new", 50_000)).Written, 1000)
}

func TestALimitShrinksTheHistoryUntilItIsLifted(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	status := func() *HistoryStatus { return s.run(s, &HistoryStatusQuery{}).Value.(*HistoryStatus) }
	fill := func() {
		for i := range 40 {
			s.set(fmt.Sprint("k/", i%20), strings.Repeat(fmt.Sprint(i/20), 10_000))
		}
	}
	fill()
	s.do(&TendHistory{Limit: 50_000})
	require.InDelta(t, 40_000, status().Budgets[0].Bytes, 10_000)
	s.do(&TendHistory{Elected: true})
	s.do(historyEntry(t, `,"Enabled":true,"MaxBytes":10000000`))
	require.Zero(t, s.do(&KVWrite{Op: KVDeleteTree, Key: "k/"}).Tree.Recorded)

	s.do(&TendHistory{Limit: LargestBudget(status().MaxBytes)})
	fill()
	require.EqualValues(t, 20, s.do(&KVWrite{Op: KVDeleteTree, Key: "k/"}).Tree.Recorded)
	s.do(historyEntry(t, `,"Enabled":true,"MaxBytes":80000000`))
	require.EqualValues(t, 50_000_000, status().Budgets[0].MaxBytes)
}
