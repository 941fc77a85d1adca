package lab

import (
	"context"
	"errors"
	"slices"
	"time"

	lin "concord/linearizability"
	"concord/protocol"
	"concord/raft"
	"concord/replica"
)

// checkOperations checks what the operations with exchanges have returned, and marks those that it cannot check. It
// returns the first one that is wrong.
func (s *script) checkOperations(records []record, thorough bool) (*record, *Violation) {
	for i := range records {
		if r := &records[i]; r.exchanges != nil {
			if v := s.checkOperation(r, thorough); v != nil {
				return r, v
			}
		}
	}
	return nil, nil
}

func (s *script) checkOperation(r *record, thorough bool) *Violation {
	want, sameCalls := s.replay(r)
	// A lone command that differs in each run, such as one with the time, may explain any error.
	if r.erred && (sameCalls || len(r.exchanges) > 1) && !s.errsAlone(r) {
		return violated("error", "%s at %s returned the %s. That is no error of the server, and the operation does not "+
			"return it when it runs alone on a single machine. If other clients may cause it, as with a failed "+
			"compare-and-set, let the operation return it as its value.", r.input, nameOf(r.node), printable(r.response))
	}
	if sameCalls && want == r.response {
		return nil
	}
	r.unchecked = !sameCalls || countKind(r.exchanges, otherExchange) > 0
	for range s.replays(thorough) {
		if !r.unchecked {
			again, _ := s.replay(r)
			r.unchecked = again != want
		}
	}
	if r.unchecked {
		return nil
	}
	return violated("linearizability", "%s at %s returned %s. With the same results of its commands, and a machine that "+
		"has every acknowledged command, it returns %s.%s", r.input, nameOf(r.node), printable(r.response),
		printable(want), readHint)
}

// acknowledged is the index of the newest command whose result a client had before a time.
func (s *script) acknowledged(before time.Duration) (index int) {
	for i := range s.records {
		if r := &s.records[i]; !r.read && r.outcome == lin.Done && r.ret < before {
			index = max(index, s.index[r.id()])
		}
	}
	return index
}

// follower is a single machine that applies the log on demand.
type follower struct {
	log []application
	*specimen
}

func (f *follower) advance(to int) {
	for f.commands < to {
		f.apply([]byte(f.log[f.commands].command))
	}
}

// replayer responds to an operation as its server did. Its machine has the commands that the server's had at each
// moment, but at least those that were acknowledged by then. So only an operation that has seen a stale state notices
// a difference.
type replayer struct {
	follower
	s      *script
	op     *record
	left   []exchange
	cancel context.CancelFunc
}

func (p *replayer) Call(_ context.Context, request any) (any, error) {
	q := request.(*replica.Request)
	if len(p.left) == 0 || p.left[0].kind != kindOfExchange(q) || p.left[0].command != string(q.Command) {
		panic(errCutShort)
	}
	e := p.left[0]
	p.left = p.left[1:]
	p.advance(max(e.read, p.s.acknowledged(max(e.at, p.op.call)))) // in the explorer only operations have times
	if e.kind == readExchange && e.err == nil {
		q.Read()
	}
	if p.advance(e.after); e.gaveUp {
		p.cancel()
	}
	if e.result != "" {
		return []byte(e.result), e.err
	}
	return e.response, e.err
}

// replay runs an operation again. If it makes other calls this time, there are no responses for it.
func (s *script) replay(r *record) (output string, sameCalls bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p := &replayer{follower: follower{s.log, s.m.open()}, s: s, op: r, left: r.exchanges, cancel: cancel}
	defer p.close()
	p.advance(max(r.from, s.acknowledged(r.call)))
	output, ended := s.rerun(ctx, r, p, p.machine)
	return output, ended && len(p.left) == 0
}

// errsAlone tells whether an operation returns its error without other clients, in any state that it may have seen.
func (s *script) errsAlone(r *record) bool {
	errsAt := func(commands int) bool {
		f := &follower{s.log, s.m.open()}
		defer f.close()
		f.advance(commands)
		got, _ := s.rerun(context.Background(), r, &single{apply: f.apply}, f.machine)
		return got == r.response
	}
	for at := r.exchanges[len(r.exchanges)-1].after; at >= r.from; at-- {
		if errsAt(at) {
			return true
		}
	}
	return false
}

// errCutShort is the panic that ends an operation for which a stand-in of the server has no response. An error would
// not end one that retries.
var errCutShort = errors.New("the lab has ended the operation")

// rerun runs an operation at a stand-in for its server.
func (s *script) rerun(ctx context.Context, r *record, server protocol.Caller, machine any) (got string, ended bool) {
	defer func() {
		if p := recover(); p == errCutShort {
			got = output(nil, errCutShort)
		} else if p != nil {
			panic(p)
		}
	}()
	return output(s.m.run(ctx, r.request, server, machine)), true
}

// single is the server of a machine that nothing else touches.
type single struct {
	apply func(command []byte) []byte // nil: the machine must not change
	calls int
}

// maxCalls ends an operation that waits at a single machine for what only another client can do.
const maxCalls = 1000

func (s *single) Call(_ context.Context, request any) (any, error) {
	q := request.(*replica.Request)
	switch s.calls++; {
	case s.calls > maxCalls || q.Command != nil && s.apply == nil:
		panic(errCutShort)
	case q.Command != nil:
		return append([]byte(nil), s.apply(slices.Clone(q.Command))...), nil
	case q.Read != nil:
		q.Read()
	}
	return replica.Status{Address: "a", Leader: "a", Voters: []string{"a"},
		Raft: raft.Status{ID: "a", Leader: "a", Role: raft.Leader, Term: 1, Ready: true}}, nil
}
