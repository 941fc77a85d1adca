package node

import (
	"concord/acl"
	"concord/catalog"
	"concord/wire"
)

// renewSession answers with the session, or none. It reads the catalog as the leader: no other server has led before,
// and the next one will give the session its full time. So a renewal needs no entry in the log.
func (l leadership) renewSession(c *call, p *wire.RenewSession) {
	if p.ID == "" {
		l.n.calls.Respond(c, refused("Missing session"))
		return
	}
	if index, leased := l.raft.LeaseRead(l.n.now); leased && index <= l.applied {
		if x := l.led.Sessions.RenewCached(l.forDuty(), p.ID); x != nil { // most renewals need no read
			l.permit(c, writesSession(x), func(l leadership) {
				l.n.calls.Respond(c, &wire.Response{Answer: &catalog.Answer{Value: []*catalog.Session{x}}})
			})
			return
		}
	}
	l.readFor(c, &catalog.SessionsQuery{ID: p.ID}, func(l leadership, a *catalog.Answer) {
		found := a.Value.([]*catalog.Session)
		if len(found) == 0 {
			l.n.calls.Respond(c, &wire.Response{Answer: a})
			return
		}
		l.permit(c, writesSession(found[0]), func(l leadership) {
			for _, x := range found {
				if !l.led.Sessions.Renew(l.forDuty(), x) {
					a = &catalog.Answer{Value: []*catalog.Session{}}
				}
			}
			l.n.calls.Respond(c, &wire.Response{Answer: a})
		})
	})
}

func writesSession(x *catalog.Session) demand { return demand{acl.Session, acl.Write, x.Node} }
