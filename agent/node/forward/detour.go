package forward

import (
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// detour is the path to the leader of a follower that is cut off from it: through another server. It is for the calls
// of the follower's own clients. Other agents are redirected, and ask the next server themselves.
type detour struct {
	via     transport.Addr // a server that has contact with the leader
	until   time.Duration  // when that is no longer known
	probeAt time.Duration  // when the servers may be probed again
}

// detourToLeader returns the server that takes a call to the leader, or "" if none is known yet.
func (f *Forwarder) detourToLeader(c *Call) transport.Addr {
	d := &f.detour
	if c.relayed || onlyToLeader(c) {
		return ""
	}
	if f.now >= d.probeAt {
		d.probeAt = f.now + MaxTransit
		for _, server := range f.host.Server.Peers() {
			f.Ask(server, probeOf(""), 2*MaxTransit, f.learnDetour)
		}
	}
	if d.via == "" || f.now >= d.until {
		f.wakeBy(d.probeAt)
		return ""
	}
	return d.via
}

// learnDetour takes the response to a probe. The follower stays with the first server that has a leader.
func (f *Forwarder) learnDetour(resp *wire.Response) {
	d, from := &f.detour, transport.Addr(resp.From)
	if !resp.KnownLeader || !f.view().CutOff {
		return
	}
	if d.via == "" || f.now >= d.until {
		d.via = from
		f.WakeSoon()
	}
	if d.via == from {
		d.until = f.now + 3*MaxTransit
	}
}

// OnCutOff takes the reads back from a leader that has fallen silent. Blocking queries stay until it misses their
// probes too (source.go), so a short pause moves none. The requests of Ask are for that server alone.
func (f *Forwarder) OnCutOff(leader transport.Addr) {
	f.Recall(func(c *Call) bool { return c.attempt.target == leader && c.BlockUntil == 0 && c.times.holdUntil != 0 })
	f.WakeSoon()
}

// OnLeaderBack ends the detour.
func (f *Forwarder) OnLeaderBack() {
	f.detour.via = ""
	f.WakeSoon()
}
