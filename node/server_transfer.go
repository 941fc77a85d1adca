package node

import (
	"errors"
	"fmt"
	"slices"

	"concord/raft"
	"concord/wire"
)

// transfer hands leadership to another server for an operator, who waits for the result.
type transfer struct {
	timer
	s    *server
	call *call // nil: no transfer is under way
}

func newTransfer(s *server) *transfer { return &transfer{timer: timer{never}, s: s} }

// begin hands over leadership. The call is answered when another server leads, or when Raft has given up.
func (t *transfer) begin(l leadership, c *call, p *wire.TransferLeader) {
	s := l.server
	if t.call != nil {
		s.n.answer(c, refused("a leadership transfer is in progress"))
		return
	}
	if err := s.raft.TransferLeadership(s.n.now, raft.ID(p.ID)); err != nil {
		s.n.answer(c, refused(s.whyNot(raft.ID(p.ID), err)))
		return
	}
	t.call, t.at = c, s.n.now+s.n.cfg.Raft.ElectionTimeout
}

// whyNot says in Consul's words why a server cannot be the next leader.
func (s *server) whyNot(to raft.ID, err error) string {
	known := func(v raft.Server) bool { return v.ID == to }
	switch {
	case errors.Is(err, raft.ErrUnknownServer):
		return "cannot find peer"
	case !errors.Is(err, raft.ErrNotVoter):
		return err.Error()
	case to == raft.ID(s.n.cfg.ID):
		return "cannot transfer leadership to itself"
	case !slices.ContainsFunc(s.raft.Status().Config.Servers, known):
		return fmt.Sprintf("Could not find address for server id %s", to)
	}
	return err.Error()
}

// tick looks whether Raft has given up.
func (t *transfer) tick() {
	s := t.s
	if s.leads() && s.raft.Status().TransferTo != "" {
		t.at = s.n.now + s.n.cfg.Raft.HeartbeatInterval
		return
	}
	t.end(&wire.Response{Code: wire.Failed, Err: "leadership transfer failed: the other server did not take over in time"})
}

func (t *transfer) lead(leadership) {}
func (t *transfer) follow()         { t.end(&wire.Response{}) }

func (t *transfer) end(resp *wire.Response) {
	c := t.call
	t.call, t.at = nil, never
	if c != nil {
		t.s.n.answer(c, resp)
	}
}
