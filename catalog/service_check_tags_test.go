package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/level"
	"concord/store"
)

func withTagsAndChecks(tags, checks int) *Register {
	r := withService("n", "web")
	for i := range tags {
		r.Service.Tags = append(r.Service.Tags, fmt.Sprint("tag-", i))
	}
	for i := range checks {
		r.Checks = append(r.Checks, &HealthCheck{CheckID: fmt.Sprint(i), ServiceID: "web"})
	}
	return r
}

func TestChecksDoNotMultiplyLongTags(t *testing.T) {
	t.Parallel()
	const checks = 100
	s := newScript(t)
	verify := func(m *machine, tags int) {
		t.Helper()
		require.Less(t, len(strings.Join(m.dump(t, tableChecks, tableChecks+1), "")), checks*300)
		list := m.run(t, &StateChecksQuery{State: HealthAny}).Value.([]*HealthCheck)
		require.Len(t, list, checks)
		for _, c := range list {
			require.Len(t, c.ServiceTags, tags)
			require.Same(t, &list[0].ServiceTags[0], &c.ServiceTags[0])
			require.Equal(t, s.index, c.ModifyIndex)
		}
	}
	s.do(withTagsAndChecks(1000, checks))
	verify(s.machine, 1000)
	require.Empty(t, s.do(withTagsAndChecks(1000, checks)))
	s.do(withTagsAndChecks(1001, 0))
	verify(s.machine, 1001)
	restored, needs := s.savedAndRestored(t)
	verify(restored, 1001)
	require.EqualValues(t, level.Concord5, needs)
}

func TestChecksCopyLongTagsUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	m := newMachine()
	m.applyAt(t, level.Concord4, 10, withTagsAndChecks(100, 1))
	restored, needs := m.savedAndRestored(t)
	require.Zero(t, needs)
	for _, m := range []*machine{m, restored} {
		require.Contains(t, m.dump(t, tableChecks, tableChecks+1)[0], "tag-99")
	}
}

func (m *machine) savedAndRestored(t *testing.T) (_ *machine, needs uint8) {
	restored, r := newMachine(), new(Restorer)
	b := restored.store.NewBatch()
	require.NoError(t, m.store.Scan([]byte{FirstKey}, []byte{LastKey}, func(k, value []byte) bool {
		p, err := Export(k, value)
		if require.NoError(t, err); p != nil {
			refusal, err := r.Restore(b, p)
			require.NoError(t, err)
			require.Empty(t, refusal)
		}
		return true
	}))
	require.NoError(t, b.Commit(store.NoSync))
	return restored, r.Needs
}

// One state keeps all copies. The other finishes its upgrade at some time, and so has checks of both forms.
func TestSharedTagsChangeNoResponse(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxCopiedTags)
	rapid.Check(t, func(t *rapid.T) {
		copies, shares := newMachine(), newMachine()
		format, finished := uint8(level.Concord4), rapid.Uint64Range(10, 20).Draw(t, "upgrade")
		for index := uint64(10); index < 30; index++ {
			if index == finished {
				format = level.Concord5
			}
			s := &NodeService{ID: pick(t, []string{"a", "A", "b"}, "ID"), Service: pick(t, []string{"web", "db"}, "name"),
				Tags: pick(t, [][]string{{long}, {long, "v2"}, {"v1"}, nil}, "tags")}
			c := &HealthCheck{Node: "N", CheckID: pick(t, []string{"1", "2"}, "check"), ServiceID: pick(t, []string{"a", "b", ""}, "of"),
				Status: pick(t, []string{HealthPassing, HealthCritical}, "status")}
			cmd := pick(t, []Command{&Register{Node: "N", Address: "x", Service: s, Check: c},
				&Register{Node: "N", Address: "x", Service: s}, &Register{Node: "N", Address: "x", Check: c},
				&TxnWrite{Ops: []TxnOp{{Verb: TxnSet, Check: c}, {Verb: TxnSet, ServiceNode: "N", Service: s}, {Verb: TxnGet, Check: c}}},
				&Deregister{Node: "N", ServiceID: s.ID}, &Deregister{Node: "N"}}, "command")
			want, _ := copies.applyAt(t, level.Concord4, index, cmd)
			got, _ := shares.applyAt(t, format, index, cmd)
			require.Equal(t, want, got)
			for _, q := range []Query{&NodeChecksQuery{"n"}, &ServiceChecksQuery{Service: "db"}, &OverviewQuery{},
				&StateChecksQuery{State: HealthCritical}, &HealthServiceQuery{Service: "web"}} {
				require.Equal(t, copies.run(t, q), shares.run(t, q))
			}
		}
	})
}
