package forward

import (
	"cmp"
	"time"

	"concord/agent/wire"
	"concord/internal/tick"
	"concord/transport"
)

// The holder of a lock steps down only when its release or renewal returns. So a write or a renewal fails once no
// server has been heard for HoldTimeout, even if it could be retried. A server that is only slow still responds to
// probes, and the call then has its whole timeout, unless a server has reported that it has no path (noteNoPath).

// liveness says when servers were last heard.
type liveness struct {
	watches tick.Queue[*Call]
	local   time.Duration                   // a server of this datacenter
	remote  map[string]time.Duration        // a server of each other datacenter; only servers have these
	probing map[livenessProbe]time.Duration // when the probes under way were sent

	polls           tick.Queue[*Call] // see leaderless.go
	led, leaderless time.Duration     // when a probe last found a server with a leader, and one without
	written         time.Duration     // when a write last succeeded
}

type livenessProbe struct {
	server     transport.Addr
	datacenter string
}

// silenceWatch is the part of a call that measures the silence.
type silenceWatch struct {
	timer  *tick.Item[*Call]
	since  time.Duration // when the watch began, or a server was last heard
	probed time.Duration // when it first probed after that; 0: it has not
	noPath bool          // see noteNoPath

	poll   *tick.Item[*Call] // see leaderless.go
	polled time.Duration     // when the servers were asked for their leader; 0: that comes next
}

// checksPerSilence is how often a call looks for signs of life before it fails.
const checksPerSilence = 4

// hear notes a response, also one that no call waits for.
func (f *Forwarder) hear(from transport.Addr) {
	f.contactOf(from).hear(f.now)
	if !f.isServer() || f.host.Local.Has(from) {
		f.liveness.local = f.now
	} else if dc := f.host.Remote.DatacenterOf(from); dc != "" {
		f.liveness.remote[dc] = f.now
	}
}

// HasHeardServer reports whether a server of this datacenter has responded since this agent started.
func (f *Forwarder) HasHeardServer() bool { return f.liveness.local != 0 }

// OnRaftMessage notes that a server of this datacenter is alive.
func (f *Forwarder) OnRaftMessage() { f.liveness.local = f.now }

// watchSilence begins to watch a write or a renewal of a client. The first agent does so. A server also watches those
// that it relays to another datacenter, because their first agents hear only this datacenter.
func (f *Forwarder) watchSilence(c *Call) {
	w := &c.silence
	if w.timer == nil && (isRenewal(c.Req) || c.Req.Once()) &&
		(c.Origin.Token != 0 || c.relayed && f.forOtherDatacenter(c.Req)) {
		w.since = f.now - max(0, c.Write.Age, c.Origin.Waited) // a retry has waited that long already
		w.timer = f.liveness.watches.Add(max(f.now, w.since+f.silenceLimit(c)/checksPerSilence), c)
	}
}

// silenceLimit is HoldTimeout, unless a healthy server could not be heard within that.
func (f *Forwarder) silenceLimit(c *Call) time.Duration {
	limit := max(f.HoldTimeout, 2*MaxTransit, 3*f.host.Clock.RoundTrip(c.attempt.target))
	if f.isServer() {
		limit = max(limit, 2*f.Heartbeat)
	}
	if c.relayed {
		limit -= limit / hopShare
	}
	return limit
}

// noteNoPath notes that a server has found no path to the datacenter of a write. That server responds, so there is no
// silence here. The write fails at the same time as if there were.
func (f *Forwarder) noteNoPath(c *Call) {
	w := &c.silence
	if left := c.times.arrived + f.silenceLimit(c) - f.elapsed(); w.timer != nil && left > 0 {
		f.liveness.watches.Remove(w.timer)
		w.noPath, w.timer = true, f.liveness.watches.Add(f.now+left, c)
	}
}

func (f *Forwarder) checkSilences() {
	for c, due := f.liveness.watches.Due(f.now); due; c, due = f.liveness.watches.Due(f.now) {
		if c.silence.timer = nil; c.silence.noPath || f.silentTooLong(c) {
			f.step(c, silence, input{})
		}
	}
}

// silentTooLong reports whether a call must fail now. Otherwise it plans the next check, and probes if that is due.
func (f *Forwarder) silentTooLong(c *Call) bool {
	w, limit := &c.silence, f.silenceLimit(c)
	datacenter, heard, servers := "", f.liveness.local, f.host.Local.All()
	if f.crosses(c.Req) {
		datacenter = c.Req.Datacenter
		if heard = f.liveness.remote[datacenter]; !f.isDetour(c.attempt.target, c.Req) {
			servers = f.host.Remote.All(datacenter)
		}
	} else if f.view().SoleVoter {
		heard = f.now
	}
	if heard > w.since {
		w.since, w.probed = heard, 0
	}
	interval, first := limit/checksPerSilence, w.probed == 0
	if f.now < w.since+interval {
		w.timer = f.liveness.watches.Add(w.since+interval, c)
		return false
	}
	// The servers get time to respond to a probe, also if this machine was paused until now.
	w.probed = cmp.Or(w.probed, f.now)
	end := max(w.since+limit, w.probed+interval)
	justSent := (c.state == sent || c.state == probing) && c.attempt.sent+retryInterval > end
	if justSent && c.retries.unknownOutcome == "" {
		end += retryInterval // its connection may be refused, and then the write has failed for certain
	}
	if f.now >= end {
		return true
	}
	w.timer = f.liveness.watches.Add(min(f.now+interval, end), c)
	for _, server := range servers {
		// At first only the call's own target is probed, so that a slow cluster gets few new connections.
		if (server == c.attempt.target || !first) && server != f.Addr {
			f.probeLiveness(livenessProbe{server, datacenter}, maxConnect)
		}
	}
	return false
}

// probeLiveness sends a probe, unless the same one has been under way for less than some time. So one probe serves all
// calls. On a detour, it passes through the server to the other datacenter.
func (f *Forwarder) probeLiveness(p livenessProbe, trusted time.Duration) {
	sent := f.now
	if at, underWay := f.liveness.probing[p]; underWay && sent < at+trusted {
		return
	}
	f.liveness.probing[p] = sent
	f.Probe(p.server, p.datacenter, func(resp *wire.Response) {
		if f.liveness.probing[p] == sent {
			delete(f.liveness.probing, p)
		}
		if p.datacenter == "" {
			f.noteLeader(resp)
		} else if resp.Code == wire.OK {
			f.liveness.remote[p.datacenter] = f.now
		}
	})
}

// onSilenceHere fails a call that this leader cannot complete without the other servers.
func (f *Forwarder) onSilenceHere(c *Call, _ input) {
	if c.Req.Writes() {
		f.failForGood(c, Unknown("no response from the other servers in time"))
		return
	}
	f.failForGood(c, NoLeader())
}

func (f *Forwarder) onSilenceWhileHeld(c *Call, _ input) {
	switch {
	case c.retries.unknownOutcome != "":
		f.failForGood(c, &wire.Response{Code: wire.Unknown, Err: c.retries.unknownOutcome})
	case c.silence.noPath:
		f.failForGood(c, noPath())
	default:
		f.failForGood(c, f.noServer(c))
	}
}

func (f *Forwarder) onSilenceWhileSent(c *Call, _ input) {
	f.demote(c.attempt.target)
	f.failForGood(c, noResponse(c))
}

// failForGood responds without any further retry. An unknown outcome is marked as final, so that the first agent of a
// relayed write does not retry it either.
func (f *Forwarder) failForGood(c *Call, failure *wire.Response) {
	resp := keepUnknown(c, failure)
	resp.Final = resp.Code == wire.Unknown
	f.abandon(c, answered)
	f.reply(c, resp)
}
