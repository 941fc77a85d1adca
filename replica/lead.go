package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"concord/protocol"
)

// Lead calls duty in each term in which this server is the leader, once the state machine has all commands of earlier
// terms. The duty's context is cancelled when the server loses leadership or stops. The duty runs in the caller's
// goroutine, so two calls of it never overlap at this server. A duty that returns early is next called in a later term.
//
// A leader that is cut off notices that only after an election timeout, while another server may already lead. So a
// duty should write with [Replica.ApplyIn], and pass its term to other systems as a fencing token.
//
// Lead returns when ctx is done or the server stops, with an error that says which.
func (r *Replica) Lead(ctx context.Context, duty func(ctx context.Context, term uint64)) error {
	for term := uint64(0); ; {
		var err error
		if term, err = r.leadAfter(ctx, term, duty); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("replica: %w", err)
		}
	}
}

func (r *Replica) leadAfter(ctx context.Context, last uint64, duty func(context.Context, uint64)) (uint64, error) {
	var t tenure
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	defer t.cancel(nil)
	response, err := r.call(ctx, &Request{kind: leadRequest, term: last, tenure: &t})
	status, _ := response.(Status)
	if err == nil {
		duty(t.ctx, status.Raft.Term)
	}
	return status.Raft.Term, err
}

// ApplyIn is like Apply, but works only at the leader of the given term. The command is either applied before all
// commands of later terms, or never applied, in which case the error is [ErrNotLeader]. The command is not forwarded,
// so any other server returns ErrNotLeader at once.
func (r *Replica) ApplyIn(ctx context.Context, term uint64, command []byte) (result []byte, err error) {
	if term == 0 {
		return nil, errors.New("replica: there is no term 0: pass the one that Lead gives to its duty")
	}
	return r.apply(ctx, term, command)
}

// tenure is the context of a duty.
type tenure struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// leadership has the calls of Lead.
type leadership struct {
	waiting callList
	running []*tenure
}

// beginDuties starts the duties that have not run in this leader's term, once it has applied an entry of that.
func (s *server) beginDuties() {
	l, term := &s.leadership, s.applied.Meta.Term
	if !s.leadsIn(term) || s.stalls.disputed {
		return
	}
	l.waiting.calls = slices.DeleteFunc(l.waiting.calls, func(c *protocol.Call) bool {
		q := requestOf(c)
		if q.term >= term {
			return false
		}
		l.running = append(slices.DeleteFunc(l.running, func(t *tenure) bool { return t.ctx.Err() != nil }), q.tenure)
		c.Respond(s.status())
		return true
	})
}

// lagDelaysDuties tells whether this leader has a duty, or could not begin one. Otherwise its lag delays only its own
// callers, and an election would not help them.
func (s *server) lagDelaysDuties() bool {
	l := &s.leadership
	return s.applied.Meta.Term < s.view.Term || len(l.running)+len(l.waiting.calls) > 0
}

func (l *leadership) end(cause error) {
	for _, t := range l.running {
		t.cancel(cause)
	}
	l.running = nil
}

// leadsIn tells whether this server is the leader of a term.
func (s *server) leadsIn(term uint64) bool { return s.leads() && s.view.Term == term }
