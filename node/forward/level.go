package forward

import (
	"slices"
	"strings"
	"time"

	"concord/catalog/level"
	"concord/transport"
	"concord/wire"
)

// A call goes only to a server whose release can read it (DESIGN.md). Gossip and Raft say which one that is. They
// may be out of date, so a server that turns out to be older is passed over for the rest of the call.

// levelPatience is how long a read waits for its response before it checks the release of its target.
const levelPatience = 250 * time.Millisecond

// obstacle returns the server whose release keeps a call from being sent to a target, or "" if there is none.
func (f *Forwarder) obstacle(c *Call, target transport.Addr) transport.Addr {
	if c.needs <= level.Oldest {
		return ""
	}
	if slices.Contains(c.retries.outdated, target) {
		return target
	}
	has, isLast := f.levelOf(target)
	switch {
	case has == 0:
		return "" // it will show its level
	case c.Req.Command != nil && f.forOtherDatacenter(c.Req) && f.host.Local.Has(target):
		return "" // every release passes a command on to another datacenter, whatever is in it
	case c.Req.Read == nil && c.needs <= level.Concord2 && isLast:
		return "" // Raft's messages do not tell concord.1 from concord.2, and the former refuses this at once
	case has < c.needs:
		return target
	case c.Req.Read == nil || c.Req.At != "" || isLast || has >= level.Concord4:
		return ""
	}
	// An earlier release may pass the read on to a leader that drops it, and this agent would never know.
	for _, server := range f.neighboursOf(target) {
		if has, _ := f.levelOf(server); has < c.needs {
			return server
		}
	}
	return ""
}

// levelOf returns the level of a server, or 0 if it is not live in gossip. isLast tells that it is this one's leader.
func (f *Forwarder) levelOf(server transport.Addr) (has uint8, isLast bool) {
	if f.isServer() && server == f.view().Leader {
		return f.host.Server.LeaderLevel(), true
	}
	return max(f.host.Local.LevelOf(server), f.host.Remote.LevelOf(server)), false
}

// relaysAsRead reports whether the target of a write may pass it on as if it were a read. Such a server does not convert
// the deadline to the next one's clock, so the write would always be late. A leader passes nothing on.
func (f *Forwarder) relaysAsRead(c *Call) bool {
	if !c.Req.FormerlyRead() {
		return false
	}
	has, isLast := f.levelOf(c.attempt.target)
	return has != 0 && has < level.Concord5 && (!isLast || f.crosses(c.Req))
}

// doubtFailure corrects the response of such a server, which reports only the last of its attempts.
func doubtFailure(resp *wire.Response) *wire.Response {
	switch resp.Code {
	case wire.NoLeader, wire.NotLeader, wire.NoPath, wire.Failed:
		// Clients that find the exact text of these failures conclude that nothing was applied.
		return Unknown("a server of an earlier release reports: " + strings.ToLower(resp.Err))
	}
	return resp
}

// neighboursOf lists the live servers in the datacenter of a server.
func (f *Forwarder) neighboursOf(server transport.Addr) []transport.Addr {
	if datacenter := f.host.Remote.DatacenterOf(server); datacenter != "" {
		return f.host.Remote.All(datacenter)
	}
	return f.host.Local.All()
}

// ableFor returns the test by which the lists of servers prefer those that can read a call.
func (f *Forwarder) ableFor(c *Call) func(transport.Addr) bool {
	return func(server transport.Addr) bool { return f.obstacle(c, server) == "" }
}

// refuseUnreadable responds to a call that cannot be sent to a target, and reports whether it did.
func (f *Forwarder) refuseUnreadable(c *Call, target transport.Addr) bool {
	server := f.obstacle(c, target)
	if server != "" {
		f.respond(c, f.host.Agent.TooOld(c.Req, server))
	}
	return server != ""
}

// passOver routes a call again, after its target could not read it. That ends once no other server is left.
func (f *Forwarder) passOver(c *Call) {
	c.retries.outdated = append(c.retries.outdated, c.attempt.target)
	f.route(c)
}

// doubtLevel plans a check of the target of a read. Releases before concord.4 drop a query that they do not know, and
// that looks like a blocking query without news. They do respond to all commands and procedures.
func (f *Forwarder) doubtLevel(c *Call) {
	if c.Req.Read != nil && c.needs > level.Oldest {
		f.doubts.Add(f.now+levelPatience+f.host.Clock.RoundTrip(c.attempt.target), c.attempt.id)
	}
}

// checkLevels asks the targets of the reads that are still under way for their releases.
func (f *Forwarder) checkLevels() {
	for id, due := f.doubts.Due(f.now); due; id, due = f.doubts.Due(f.now) {
		if c := f.sent[id]; c != nil {
			f.Ask(c.attempt.target, f.probeFor(c), maxConnect, func(resp *wire.Response) { f.onLevel(id, resp) })
		}
	}
}

// onLevel takes the response to that question. It stands in for the refusal that an earlier release does not send.
func (f *Forwarder) onLevel(id uint64, resp *wire.Response) {
	switch c := f.sent[id]; {
	case c == nil:
	case resp.Code != wire.OK || resp.Reply == nil:
		f.doubtLevel(c)
	case resp.Reply.SenderLevel() < c.needs:
		f.step(c, response, input{resp: &wire.Response{Code: wire.Refused, Reason: wire.ReasonUnreadable}})
	}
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
