package node

import (
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// renewSession answers with the session, or none. It reads the catalog as the leader: no other server has led before,
// and the next one will give the session its full time. So a renewal needs no entry in the log.
func (l leadership) renewSession(c *call, p *wire.RenewSession) {
	if p.ID == "" {
		l.n.calls.Respond(c, refused("Missing session"))
		return
	}
	if index, leased := l.raft.LeaseRead(l.n.now); leased && index <= l.applied {
		if x := l.led.Sessions.Cached(p.ID); x != nil { // most renewals need no read
			l.renew(c, &catalog.Answer{Value: []*catalog.Session{x}})
			return
		}
	}
	l.readFor(c, &catalog.SessionsQuery{ID: p.ID}, func(l leadership, a *catalog.Answer) { l.renew(c, a) })
}

// renew restarts the timeout of the session in an answer, but only if the client has the permission. Otherwise a holder
// whose token was revoked could keep its lock by trying.
func (l leadership) renew(c *call, a *catalog.Answer) {
	found := a.Value.([]*catalog.Session)
	if len(found) == 0 {
		l.n.calls.Respond(c, &wire.Response{Answer: a})
		return
	}
	l.permit(c, demand{acl.Session, acl.Write, found[0].Node}, func(l leadership) {
		if !l.led.Sessions.Renew(l.forDuty(), found[0]) {
			a = &catalog.Answer{Value: []*catalog.Session{}}
		}
		l.n.calls.Respond(c, &wire.Response{Answer: a})
	})
}
