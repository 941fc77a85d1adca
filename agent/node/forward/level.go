package forward

import (
	"slices"

	"concord/agent/wire"
	"concord/transport"
)

// A call goes only to a server whose release can read it (DESIGN.md). Gossip and Raft say which one that is. They
// may be out of date, so a server that turns out to be older is passed over for the rest of the call.

// isTooOld reports whether the release of a target cannot read a call.
func (f *Forwarder) isTooOld(c *Call, target transport.Addr) bool {
	switch {
	case slices.Contains(c.retries.outdated, target):
		return true
	case c.Req.Command != nil && f.forOtherDatacenter(c.Req) && f.host.Local.Has(target):
		return false // every release passes a command on to another datacenter, whatever is in it
	}
	has := f.levelOf(target)
	return has != 0 && has < c.needs // a server of an unknown level will show it
}

// levelOf returns the level of a server, or 0 if it is not live in gossip.
func (f *Forwarder) levelOf(server transport.Addr) uint8 {
	if f.isServer() && server == f.view().Leader {
		return f.host.Server.LeaderLevel()
	}
	return max(f.host.Local.LevelOf(server), f.host.Remote.LevelOf(server))
}

// ableFor returns the test by which the lists of servers prefer those that can read a call.
func (f *Forwarder) ableFor(c *Call) func(transport.Addr) bool {
	return func(server transport.Addr) bool { return !f.isTooOld(c, server) }
}

// refuseUnreadable responds to a call that cannot be sent to a target, and reports whether it did.
func (f *Forwarder) refuseUnreadable(c *Call, target transport.Addr) bool {
	tooOld := f.isTooOld(c, target)
	if tooOld {
		f.respond(c, f.host.Agent.TooOld(c.Req, target))
	}
	return tooOld
}

// passOver routes a call again, after its target could not read it. That ends once no other server is left.
func (f *Forwarder) passOver(c *Call) {
	c.retries.outdated = append(c.retries.outdated, c.attempt.target)
	f.route(c)
}

// OnUndecodable fails the call of an attempt whose response this release cannot decode. Another attempt would only
// bring the same response.
func (f *Forwarder) OnUndecodable(from transport.Addr, id uint64, why string) {
	resp := &wire.Response{Code: wire.Failed, Err: why}
	if c := f.sent[id]; c != nil && c.Req.Writes() {
		resp = Unknown(why)
		resp.Final = true
	}
	resp.ID = id
	f.OnResponse(from, resp)
}
