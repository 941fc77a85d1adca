package raftfsm_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"concord/replica"
	"concord/replica/raftfsm"
	"concord/sim/lab"
)

func TestFailStopsTheServer(t *testing.T) {
	t.Parallel()
	failed := raftfsm.Fail(errFull)
	for name, m := range map[string]replica.StateMachine{
		"Apply":      raftfsm.New(&stub{response: failed}, raftfsm.Options{SkipEmpty: true, Convert: func(any) any { return nil }}),
		"ApplyBatch": raftfsm.New(&batching{responses: []any{failed}}, raftfsm.Options{SkipEmpty: true}),
		"Convert":    raftfsm.New(&stub{}, raftfsm.Options{SkipEmpty: true, Convert: func(any) any { return failed }}),
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := applyOnce(t, t.TempDir(), m); !errors.Is(err, errFull) || !errors.Is(err, replica.ErrUnknownOutcome) {
				t.Errorf("a failure in %s: %v", name, err)
			}
		})
	}
}

// wrapper is a user's machine around the adapter.
type wrapper struct {
	*raftfsm.Machine[*batching]
	calls int
}

func (w *wrapper) Apply(index uint64, command []byte) []byte {
	w.calls++
	return w.Machine.Apply(index, command)
}

func TestApplyOfAnEmbeddingTypeIsNotBypassed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &wrapper{Machine: raftfsm.New(&batching{}, raftfsm.Options{SkipEmpty: true})}
		check(t, applyOnce(t, t.TempDir(), w))
		equal(t, "calls", w.calls, 1)
	})
}

func TestBatchWithTooFewResponses(t *testing.T) {
	t.Parallel()
	m := raftfsm.New(&batching{}, raftfsm.Options{})
	results, err := m.ApplyBulk(1, make([][]byte, 2))
	check(t, err)
	equal(t, "the results without any response", results, [][]byte{m.Apply(3, nil), m.Apply(4, nil)})
	m.FSM.responses = []any{7}
	_, err = m.ApplyBulk(5, make([][]byte, 2))
	mentions(t, err, "returned 1 for 2")
}

// batchingBank can have the bug that a response tells the size of its batch.
type batchingBank struct {
	*bank
	tellsSize bool
}

func (b batchingBank) ApplyBatch(entries []*raft.Log) []any {
	responses := make([]any, len(entries))
	for i, entry := range entries {
		if responses[i] = b.Apply(entry); b.tellsSize {
			responses[i] = len(entries)
		}
	}
	return responses
}

func TestLabCutsBatches(t *testing.T) {
	t.Parallel()
	type machine = *raftfsm.Machine[batchingBank]
	for _, tt := range []struct {
		tellsSize bool
		maxBatch  int
		want      string
	}{{false, 64, "nothing"}, {true, 64, "determinism: "}, {true, 0, "nothing"}, {true, 1, "nothing"}} {
		system := lab.Machine(func() machine {
			return raftfsm.New(batchingBank{newBank(), tt.tellsSize}, raftfsm.Options{MaxBatch: tt.maxBatch})
		}, lab.Operations[machine]{
			"order": func(c lab.Client[machine]) (any, error) { return c.Replica.Apply(c, drawOrder(c.Rand).bytes()) },
		})
		found := "nothing"
		for seed := uint64(1); seed <= 5 && found == "nothing"; seed++ {
			run, err := system.Run(seed)
			if check(t, err); run.Violation != nil {
				found = run.Violation.Error()
			}
		}
		if !strings.HasPrefix(found, tt.want) {
			t.Errorf("%+v: the lab found %s", tt, found)
		}
	}
}
