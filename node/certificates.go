package node

import "concord/wire"

// CertifyTask is a procedure of the authority that signs certificates. It draws keys and serial numbers from the
// system, so the driver carries it out. So it does with peerings, and with key operations in all pools.
type CertifyTask struct {
	Number    uint64 // the node's own
	Procedure wire.Procedure
	Token     string // the client's fingerprint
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
	s.n.env.Certify(CertifyTask{Number: s.certifying.add(c), Procedure: p, Token: c.Req.Token})
}

func (d *CertifyDone) tell(n *Node) {
	if c := n.server.certifying.take(d.Number); c != nil {
		n.calls.Respond(c, d.Response)
	}
}
