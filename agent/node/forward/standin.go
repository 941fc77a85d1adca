package forward

import (
	"slices"
	"time"

	"concord/transport"
)

// standIn is the fresher server to which a server relays stale reads while its own state is old. It relays them, and
// does not refuse them, because their agents may reach no other server.
type standIn struct {
	suspicion
	server    transport.Addr // empty: there is none
	compareAt time.Duration  // when the next comparison may begin
}

func (f *Forwarder) ownAge() time.Duration { return AgeAt(f.now, f.host.Server.Fresh()) }

// StandIn is the server that serves stale reads in the place of this one, or "" if there is none.
func (f *Forwarder) StandIn() transport.Addr { return f.standIn.server }

// FoundNoStandIn reports whether this server's state is old, and it knows no fresher one although it has asked.
func (f *Forwarder) FoundNoStandIn() bool {
	return f.standIn.old && f.standIn.server == "" && f.now >= f.standIn.holdUntil
}

// CheckOwnAge looks for a stand-in if this server needs one, and gives it up once this server has caught up. It returns
// the age. A server calls it a few times a second.
func (f *Forwarder) CheckOwnAge() time.Duration {
	s, age := &f.standIn, f.ownAge()
	switch {
	case age <= CurrentAge:
		s.old, s.server = false, ""
	case age >= MaxAge && s.server == "" && f.now >= s.compareAt:
		s.begin(f.now + comparisonHold)
		s.compareAt = never
		f.compare(age, "", f.peersBeforeLeader(), f.onOwnAgeCompared)
	}
	return age
}

// peersBeforeLeader lists the other servers. The leader comes last, because it has the most work.
func (f *Forwarder) peersBeforeLeader() []transport.Addr {
	peers, leader := f.host.Server.Peers(), f.view().Leader
	if i := slices.Index(peers, leader); i >= 0 {
		peers = append(slices.Delete(peers, i, i+1), leader)
	}
	return peers
}

func (f *Forwarder) onOwnAgeCompared(fresher []transport.Addr) {
	s := &f.standIn
	f.endHold(&s.suspicion)
	if s.compareAt = f.now + comparisonInterval; len(fresher) > 0 && f.ownAge() >= MaxAge {
		s.server, s.compareAt = fresher[0], f.now+comparisonHold
		f.sweepBy(f.now)
		f.host.Server.OnStandIn()
	}
}

// dropStandIn gives up a server if it is the stand-in. Reads then wait for a new comparison, as they did for the first.
func (f *Forwarder) dropStandIn(server transport.Addr) {
	if s := &f.standIn; s.server == server && server != "" {
		s.old, s.server = false, ""
	}
}

// mayRelay reports whether a call could go to a stand-in. One that another server has sent stays, so there are no loops.
func (f *Forwarder) mayRelay(c *Call) bool {
	return MayMove(c.Req) && !c.Req.Forwarded && hopsLeft(c.Req) && f.host.Agent.Scope(c.Req) == Anywhere
}

// GoesToStandIn reports whether this server would relay a call now.
func (f *Forwarder) GoesToStandIn(c *Call) bool { return f.standIn.server != "" && f.mayRelay(c) }

// relayStale keeps a stale read from this server's state if a fresher one may be in reach, and reports whether it did.
func (f *Forwarder) relayStale(c *Call) bool {
	if !f.mayRelay(c) {
		return false
	}
	age, s := f.CheckOwnAge(), &f.standIn
	if s.server == "" {
		return f.holdForComparison(c, &s.suspicion, age)
	}
	if c.needs = c.Req.Level(); f.isTooOld(c, s.server) {
		return false
	}
	f.renewHold(c)
	f.send(c, s.server)
	return true
}
