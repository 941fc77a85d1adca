package node

import (
	"concord/agent/node/duty"
	"concord/agent/wire"
	"concord/catalog"
)

// leadership is this server while it leads, in one term. What only a leader may do takes one, and what waits gets
// another one afterwards. So nothing goes on for a leadership that has ended meanwhile.
type leadership struct {
	*server
	term uint64
}

// leadership returns the present one; false if this server does not lead.
func (s *server) leadership() (leadership, bool) { return leadership{s, s.term}, s.leads() }

func (l leadership) Lasts() bool { return l.leadsIn(l.term) }

// forDuty is the same leadership for package duty.
func (l leadership) forDuty() duty.Leadership {
	return duty.Leadership{Server: dutyHost{l.server}, Term: l}
}

// readFor runs a query without any check of permissions, for a call. If it fails, the client gets the error.
func (l leadership) readFor(c *call, q catalog.Query, then func(leadership, *catalog.Answer)) {
	l.n.ask(&wire.Request{Trusted: true, Read: &wire.Read{Query: q}}, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			l.n.calls.Respond(c, resp)
			return
		}
		l.goOn(c, func(l leadership) { then(l, resp.Answer) })
	})
}

// permit calls then if the client of a call has a permission, and refuses the call otherwise.
func (l leadership) permit(c *call, d demand, then func(leadership)) {
	l.server.permit(c, d, func() { l.goOn(c, then) })
}

// goOn goes on with a call that has waited. If the leadership has ended, the next leader gets the call.
func (l leadership) goOn(c *call, then func(leadership)) {
	if !l.Lasts() {
		l.n.calls.Retry(c)
		return
	}
	then(l)
}
