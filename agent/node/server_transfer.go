package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
)

// transfer hands leadership to another server for an operator, who waits for the result. Raft blocks writes while
// it hands over, and gives up after an election timeout. So the target first catches up while writes go on, in rounds
// as in section 4.2.1 of the thesis: a round ends when it has what the log had at the beginning.
type transfer struct {
	timer
	s     *server
	call  *call         // nil: no transfer is under way
	to    raft.ID       // empty: no voter responds
	goal  uint64        // the index that ends this round; 0: Raft is handing over
	began time.Duration // this round
}

func newTransfer(s *server) *transfer { return &transfer{timer: timer{never}, s: s} }

// begin hands over leadership. The call is answered when another server leads, or when Raft has given up.
func (t *transfer) begin(l leadership, c *call, p *wire.TransferLeader) {
	s := l.server
	if t.call != nil {
		s.n.calls.Respond(c, refused("a leadership transfer is in progress"))
		return
	}
	t.call, t.to, t.goal, t.began = c, raft.ID(p.ID), s.raft.LastIndex(), s.n.now
	if _, responds := t.progress(); t.to == "" && responds {
		if t.to = s.successor(anyVoter); t.to == "" {
			t.end(refused("leadership transfer failed: the other voters are stuck"))
			return
		}
	}
	t.catchUp()
}

// catchUp hands over once a round was short. It leaves a target that is unknown or silent to Raft.
func (t *transfer) catchUp() {
	s, now, timing := t.s, t.s.n.now, &t.s.n.cfg.Raft
	match, responds := t.progress()
	if responds && match >= t.goal && now-t.began > timing.ElectionTimeout/2 {
		t.goal, t.began = s.raft.LastIndex(), now
	}
	switch {
	case (!responds || match >= t.goal) && !s.n.calls.Expired(t.call):
		t.goal, t.at = 0, now+timing.ElectionTimeout
		if err := s.raft.TransferLeadership(now, t.to); err != nil {
			t.end(refused(s.whyNot(t.to, err)))
		}
	case t.call.Abandoned() || now+timing.HeartbeatInterval >= t.call.Deadline:
		t.end(&wire.Response{Code: wire.Failed, Err: fmt.Sprintf("leadership transfer failed: the other server is "+
			"still %d entries behind; retry when it has caught up", s.raft.LastIndex()-match)})
	default:
		t.at = now + timing.HeartbeatInterval
	}
}

// progress is how far the log of the target matches, and whether it is a voter that responds.
func (t *transfer) progress() (match uint64, responds bool) {
	for _, f := range t.s.raft.Status().Followers {
		if f.Voter && (t.to == "" || t.to == f.ID) && t.s.n.now < f.LastContact+t.s.n.cfg.Raft.ElectionTimeout {
			match, responds = max(match, f.Match), true
		}
	}
	return match, responds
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

// tick looks whether the target has caught up, or whether Raft has given up.
func (t *transfer) tick() {
	s := t.s
	if t.goal != 0 {
		t.catchUp()
		return
	}
	if s.leads() && s.raft.Status().TransferTo != "" {
		t.at = s.n.now + s.n.cfg.Raft.HeartbeatInterval
		return
	}
	// The target may only be paused, and then it still campaigns.
	t.end(forward.Unknown("leadership transfer failed: the other server did not take over in time"))
}

func (t *transfer) lead(leadership) {}

func (t *transfer) follow() {
	if t.goal != 0 {
		t.end(&wire.Response{Code: wire.Failed, Err: "leadership transfer failed: this server lost leadership before"})
	}
	t.end(&wire.Response{})
}

func (t *transfer) end(resp *wire.Response) {
	c := t.call
	t.call, t.goal, t.at = nil, 0, never
	if c != nil {
		t.s.n.calls.Respond(c, resp)
	}
}
