package forward

import (
	"time"

	"concord/agent/wire"
)

// A client's time to find a leader counts from the arrival of its request. A call gets more after an attempt that took
// long or may have been applied, because the cluster may only be slow. To find that out, the first agent polls all
// servers shortly before the client's time is over. The call ends if those that respond have no leader.

// lastChance is the time that a call gets even if its client has used up a timeout before.
const lastChance = 2 * MaxTransit

// holdFrom is when a client's wait for a leader began. Time behind other writes that succeeded does not count, nor does
// a pause of this machine.
func (f *Forwarder) holdFrom(c *Call) time.Duration {
	return max(c.times.asked, c.times.notBefore, f.liveness.written)
}

// deductWait shortens the timeouts of a new call by the time that its client has waited already.
func (f *Forwarder) deductWait(c *Call) {
	if c.Origin.Waited <= 0 || c.BlockUntil != 0 || c.Req.At != "" {
		return
	}
	t, least := &c.times, f.now+lastChance
	if t.asked -= c.Origin.Waited; c.Req.Timeout <= 0 {
		c.Deadline = min(c.Deadline, max(least, t.asked+f.Timeout))
	}
	t.holdUntil = min(t.holdUntil, c.Deadline, max(least, f.holdFrom(c)+f.HoldTimeout))
}

// prolongHold gives a call more time to find a leader, unless a poll shows that there is none. That time begins after
// a pause of the call.
func (f *Forwarder) prolongHold(c *Call, by time.Duration) {
	c.times.holdUntil = min(c.Deadline, max(f.now, c.times.notBefore)+by)
	needsLeader := c.Req.Writes() || c.Req.Read != nil && c.Req.Read.Consistency != wire.Stale && c.BlockUntil == 0
	if needsLeader && c.silence.poll == nil && c.Origin.Token != 0 && !c.Abandoned() && !f.forOtherDatacenter(c.Req) {
		f.planPoll(c, f.now+MaxTransit)
	}
}

func (f *Forwarder) planPoll(c *Call, earliest time.Duration) {
	c.silence.polled = 0
	c.silence.poll = f.liveness.polls.Add(max(earliest, f.pollAt(c)), c)
}

// pollAt leaves the servers time to respond before a call's time is over.
func (f *Forwarder) pollAt(c *Call) time.Duration {
	return f.holdFrom(c) + f.silenceLimit(c) - MaxTransit
}

func (f *Forwarder) checkPolls() {
	l := &f.liveness
	for c, due := l.polls.Due(f.now); due; c, due = l.polls.Due(f.now) {
		w := &c.silence
		switch w.poll = nil; {
		case c.state == serving: // this server is working on it
		case f.now < f.pollAt(c) || f.view().Leads:
			f.planPoll(c, f.now+lastChance)
		case w.polled == 0:
			w.polled, w.poll = f.now, l.polls.Add(f.now+MaxTransit, c)
			f.pollServers()
		case l.leaderless < w.polled || l.led >= w.polled:
			f.planPoll(c, f.now+lastChance)
		case c.retries.unknownOutcome != "" || c.state == held:
			f.step(c, silence, input{})
		default: // the response to its attempt can still show that nothing has changed
			c.times.holdUntil = f.now
		}
	}
}

func (f *Forwarder) pollServers() {
	for _, server := range f.host.Local.All() {
		if server != f.Addr {
			f.probeLiveness(livenessProbe{server: server}, maxConnect)
		}
	}
}

// noteLeader takes the response to a probe of this datacenter. A release without checkups may not say that it has a
// leader.
func (f *Forwarder) noteLeader(resp *wire.Response) {
	if resp.KnownLeader {
		f.liveness.led = f.now
	} else if isCheckup(resp) {
		f.liveness.leaderless = f.now
	}
}
