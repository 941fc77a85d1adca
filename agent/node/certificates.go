package node

import (
	"time"

	"concord/agent/wire"
)

// CertifyTask is a procedure of the authority that signs certificates. It draws keys and serial numbers from the
// system, so the driver carries it out. So it does with peerings, and with key operations in all pools.
type CertifyTask struct {
	Number    uint64 // the node's own; each command of the task has it as wire.Request.Task
	Procedure wire.Procedure
	Token     string        // the client's fingerprint
	Timeout   time.Duration // after which a write must begin no further step; 0: it is a read
}

// CertifyDone is the result of a CertifyTask.
type CertifyDone struct {
	Number   uint64
	Response *wire.Response
}

// maxCertify bounds the clients that wait for the authority at once.
const maxCertify = 1024

// certify has the authority carry out a procedure at the leader.
func certify[P wire.Procedure](need func(wire.Procedure) demand) procedure {
	return lead(need, func(l leadership, c *call, p P) { l.passToDriver(c, p) })
}

// delegate has the driver carry out a procedure at any server, in the same way.
func delegate[P wire.Procedure](need func(wire.Procedure) demand) procedure {
	return handle(atAnyServer, need, func(s *server, c *call, p P) { s.passToDriver(c, p) })
}

func (s *server) passToDriver(c *call, p wire.Procedure) {
	if len(s.certifying.waiting) >= maxCertify {
		s.n.calls.Respond(c, busy())
		return
	}
	t := CertifyTask{Number: s.certifying.add(c), Procedure: p, Token: c.Req.Token}
	if c.Req.Once() {
		t.Timeout, writeOf(c).begunIn = c.Deadline-s.n.now, s.term
	}
	s.n.env.Certify(t)
}

// bindToTask lets a command of the driver commit only in the term in which its procedure began, and while that has not
// expired. Otherwise a leader that resumes from a pause would forward it to its successor, as if it were new.
func (s *server) bindToTask(c *call) {
	if procedure := s.certifying.waiting[c.Req.Task]; procedure != nil {
		c.Term, writeOf(c).onBehalf = writeOf(procedure).begunIn, procedure
	}
}

func (d *CertifyDone) tell(n *Node) {
	if c := n.server.certifying.take(d.Number); c != nil {
		n.calls.Respond(c, d.Response)
	}
}
