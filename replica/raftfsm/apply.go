package raftfsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"concord/replica"
)

// Fail returns a response that stops this server, and no other. Return it, not wrapped, from the FSM or from
// [Options.Convert] for a failure that the other servers do not share, such as a full disk. [replica.Replica.Wait] then
// returns an error that wraps err, and no caller gets a response of that batch from this server.
func Fail(err error) error { return failure{cmp.Or(err, errNoReason)} }

var errNoReason = errors.New("raftfsm: Fail was called without an error")

type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

// Apply passes a command to the FSM, and encodes its response for [Response]. It cannot stop the server, so it encodes
// the response of [Fail] like any error.
func (m *Machine[F]) Apply(index uint64, command []byte) []byte {
	results, err := m.ApplyBulk(index, [][]byte{command})
	if err != nil {
		return encode(err)
	}
	return results[0]
}

// BulkSize implements [replica.Bulk]. It returns 0 if configured is a type that embeds the Machine, so that the server
// does not bypass that type's own Apply.
func (m *Machine[F]) BulkSize(configured replica.StateMachine) int {
	if configured != replica.StateMachine(m) {
		return 0
	}
	if _, batches := any(m.FSM).(raft.BatchingFSM); !batches {
		return 1
	}
	return max(1, m.options.MaxBatch)
}

// ApplyBulk passes commands to the FSM, in one batch if the FSM is a [raft.BatchingFSM]. If a response came from
// [Fail], ApplyBulk returns that error.
func (m *Machine[F]) ApplyBulk(first uint64, commands [][]byte) (results [][]byte, err error) {
	m.used = true
	entries, results := make([]*raft.Log, len(commands)), make([][]byte, len(commands))
	for i, command := range commands {
		entries[i] = &raft.Log{Index: m.origin.Index + first + uint64(i), Term: m.origin.Term, Type: raft.LogCommand,
			Data: command}
	}
	respond := func(i int) any { return m.FSM.Apply(entries[i]) }
	if batching, ok := any(m.FSM).(raft.BatchingFSM); ok {
		responses := batching.ApplyBatch(entries)
		if len(responses) != len(entries) {
			return miscounted(len(responses), results)
		}
		respond = func(i int) any { return responses[i] }
	}
	for i := range results {
		if results[i], err = m.result(respond(i)); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// result converts and encodes a response. Convert does not see a failure, so it cannot hide one.
func (m *Machine[F]) result(response any) ([]byte, error) {
	if _, failed := response.(failure); !failed && m.options.Convert != nil {
		response = m.options.Convert(response)
	}
	if f, failed := response.(failure); failed {
		return nil, f.error
	}
	return encode(response), nil
}

// miscounted deals with a batch that has the wrong number of responses. An FSM that never returns any gets the same
// results however its batches are cut. Any other may have left out commands.
func miscounted(responses int, results [][]byte) ([][]byte, error) {
	const rule = "ApplyBatch must return one response for each entry"
	if responses > 0 && len(results) > 1 {
		return nil, fmt.Errorf("raftfsm: %s, and returned %d for %d: correct it, or set Options.MaxBatch to 1", rule,
			responses, len(results))
	}
	for i := range results {
		results[i] = fmt.Appendf([]byte{lostResult}, "%s, and returned %d for one", rule, responses)
	}
	return results, nil
}
