package node

import (
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// renewSession answers with the session, or none. A quorum confirms the leader first. The next leader is then elected
// after the request arrived, and gives the session its full time. So a renewal needs no entry in the log.
func (l leadership) renewSession(c *call, p *wire.RenewSession) {
	if p.ID == "" {
		l.n.calls.Respond(c, refused("Missing session"))
		return
	}
	if l.led.Sessions.Cached(p.ID) == nil {
		l.renewFromState(c, p.ID)
		return
	}
	l.reads.readIndex(c, func(c *call) { l.goOn(c, func(l leadership) { l.renewFromCache(c, p.ID) }) })
}

// renewFromCache spares most renewals a read. The session may have changed while the quorum was asked.
func (l leadership) renewFromCache(c *call, id string) {
	if x := l.led.Sessions.Cached(id); x != nil {
		l.renew(c, &catalog.Answer{Value: []*catalog.Session{x}})
		return
	}
	l.renewFromState(c, id)
}

// renewFromState makes a default read, which a quorum confirms.
func (l leadership) renewFromState(c *call, id string) {
	l.readFor(c, &catalog.SessionsQuery{ID: id}, func(l leadership, a *catalog.Answer) { l.renew(c, a) })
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
