package forward

import (
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// A server that responds to probes may never have got a write, may have lost the response, or may have passed the write
// on to a leader that is gone. So an agent inquires which of its overdue writes are still under way there, and repeats
// the others. The inquiry takes the connection and the queue of the writes, so it arrives after them.

const (
	// maxInquired bounds the writes in one inquiry, which must stay below Bulk.
	maxInquired = 1024
	// maxLostDoublings bounds the growth of the time for which a write stays after each attempt that was lost. An earlier
	// release confirms no write, so only that growth keeps the retries out of its queue.
	maxLostDoublings = 4
)

// inquiryState keeps an agent to one inquiry at each server.
type inquiryState uint8

const (
	noInquiry    inquiryState = iota
	inquiring                 // one is under way
	inquireAgain              // and more writes have become due meanwhile
)

func (f *Forwarder) inquireIfDue(c *Call) {
	switch k, at := f.contactOf(c.attempt.target), c.attempt.watch.inquireAt; {
	case at == 0 || f.now < at:
	case k.inquiry == noInquiry:
		f.inquire(c.attempt.target, f.probeFor(c).Datacenter)
	default:
		k.inquiry = inquireAgain
	}
}

// inquire also names the writes that will soon be due, which spares them inquiries of their own.
func (f *Forwarder) inquire(server transport.Addr, datacenter string) {
	due := false
	attempts := f.attemptsOf(func(c *Call) bool {
		a := &c.attempt
		if a.target != server || a.watch.inquireAt == 0 || a.lost {
			return false
		}
		due = due || f.now >= a.watch.inquireAt
		return a.watch.inquireAt-f.now <= f.now-a.sent
	})
	if !due {
		return
	}
	attempts = attempts[:min(len(attempts), maxInquired)]
	p := &wire.WhoAreYou{Waiting: []string{datacenter}} // that makes it take the ordinary connection
	for _, id := range attempts {
		p.Writes = append(p.Writes, f.sent[id].Write.ID)
	}
	k, asked := f.contactOf(server), f.now
	k.inquiry = inquiring
	limit := max(maxConnect, f.now-f.sent[attempts[0]].attempt.sent) // it may queue as long as the writes
	f.send(&Call{Req: &wire.Request{Datacenter: datacenter, Procedure: p}, Deadline: f.now + limit, routine: true,
		Done: func(resp *wire.Response) {
			again, told := k.inquiry == inquireAgain, resp.Code == wire.OK && resp.Reply != nil
			if k.inquiry = noInquiry; told {
				f.onInquired(attempts, asked, resp.Reply.Writes)
			}
			if again && told {
				f.inquire(server, datacenter)
			}
		}}, server)
}

// onInquired plans the next inquiry of each attempt that is under way. The longer it lasts, the later that is.
func (f *Forwarder) onInquired(attempts []uint64, asked time.Duration, writes []wire.WriteID) {
	underWay := map[wire.WriteID]bool{}
	for _, id := range writes {
		underWay[id] = true
	}
	for _, id := range attempts {
		switch c := f.sent[id]; {
		case c == nil:
		case underWay[c.Write.ID]:
			c.attempt.watch.inquireAt = f.now + min(2*(f.now-c.attempt.sent), max(f.leeway(), AttemptTimeout<<maxDoublings))
		case asked >= c.attempt.watch.inquireAt:
			f.step(c, missed, input{})
		}
	}
}

func (f *Forwarder) onMissed(c *Call, _ input) {
	c.state, c.attempt.lost, c.attempt.overdue = sent, true, 0
	c.retries.lost++
	f.distrust(c)
}

// noteLoss counts a write as missed if its relay has given it up after an inquiry, so that the retry takes another
// server, and stays there longer.
func (f *Forwarder) noteLoss(c *Call, resp *wire.Response) {
	if resp.Code == wire.Unknown && !resp.Final && !c.relayed && isSmallWrite(c) && f.now-c.attempt.sent >= AttemptTimeout {
		c.retries.lost++
		f.demote(c.attempt.target)
	}
}

// UnderWay responds to wire.WhoAreYou.Writes. It returns the writes that this leader works on, and those that this
// server has sent to a target which seems to have them.
func (f *Forwarder) UnderWay(writes []wire.WriteID) (underWay []wire.WriteID) {
	for _, id := range writes[:min(len(writes), maxInquired)] {
		switch c := f.writes[id]; {
		case c != nil && f.trusts(&c.attempt):
			c.attempt.watch.confirmed, underWay = true, append(underWay, id)
		case c == nil && f.running[id] != nil:
			underWay = append(underWay, id)
		}
	}
	return underWay
}

// trusts reports whether a relay still expects the response to an attempt. The first agent inquires at about the time at
// which the relay's own probe ends, so that gets only half of its time here.
func (f *Forwarder) trusts(a *attempt) bool {
	since := f.contactOf(a.target).doubted
	return !a.lost && (since == 0 || f.now < since+AttemptTimeout/4+f.usualRoundTrip(a.target))
}
