package forward

import (
	"maps"
	"math"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// A blocking query holds memory at each server on its path, for minutes. So an agent tells the next hop which of its
// attempts it has given up (DESIGN.md). This file has both sides of that.

const (
	// cancelDelay is how long a cancellation waits for others, so that they share a message.
	cancelDelay = 500 * time.Millisecond
	// maxUntold bounds the cancellations that wait for one server. Further queries stay there until their wait ends.
	maxUntold = 64 * wire.MaxCanceled
)

// outbound names the connection that this agent's blocking queries take to a server.
type outbound struct {
	server     transport.Addr
	datacenter string // empty: this one
}

// cancellations are those for one server. Only one message is under way, because each canceled query gets a response,
// and those would hold up the responses to other reads.
type cancellations struct {
	outbound
	untold []uint64      // the attempts, the oldest first
	id     uint64        // of the message that is under way; 0: none is
	at     time.Duration // when to send the next one, or to forget the server
}

// inbound names a connection that another agent has opened.
type inbound struct {
	peer transport.Addr
	conn uint64
}

// canceling is the state of both sides.
type canceling struct {
	to   []*cancellations
	at   time.Duration                // the earliest of their times
	from map[inbound]map[uint64]*Call // the blocking queries of other agents, by Origin.ID
}

// cancelAttempt takes a call that leaves its target.
func (f *Forwarder) cancelAttempt(c *Call) {
	if c.attempt.lost || c.BlockUntil <= f.now+cancelDelay {
		return
	}
	to := outbound{server: c.attempt.target}
	if c.attempt.abroad {
		to.datacenter = c.Req.Datacenter
	}
	all := &f.canceling
	i := slices.IndexFunc(all.to, func(k *cancellations) bool { return k.outbound == to })
	if i < 0 {
		i, all.to = len(all.to), append(all.to, &cancellations{outbound: to, at: f.now + cancelDelay})
	}
	k := all.to[i]
	if len(k.untold) < maxUntold {
		k.untold = append(k.untold, c.attempt.id)
	}
	f.planCancellations(k)
}

// planCancellations sets the timer. A full message has no others to wait for.
func (f *Forwarder) planCancellations(k *cancellations) {
	if k.id == 0 && len(k.untold) >= wire.MaxCanceled {
		k.at = f.now
	}
	f.canceling.at = min(f.canceling.at, k.at)
}

func (f *Forwarder) sendCancellations() {
	all := &f.canceling
	if f.now < all.at {
		return
	}
	all.to = slices.DeleteFunc(all.to, func(k *cancellations) bool { return k.at <= f.now && len(k.untold) == 0 })
	all.at = never
	for _, k := range all.to {
		if k.at <= f.now {
			f.lastID++
			n := min(len(k.untold), wire.MaxCanceled)
			req := wire.Request{ID: f.lastID, Hops: math.MaxUint8, Datacenter: k.datacenter, Canceled: k.untold[:n]}
			k.untold, k.id, k.at = k.untold[n:], f.lastID, f.now+maxConnect
			f.host.Agent.Send(k.server, req, false)
		}
		all.at = min(all.at, k.at)
	}
}

// onCanceled takes any response. If it is that to a cancellation, the next one may follow, whatever its code.
func (f *Forwarder) onCanceled(from transport.Addr, id uint64) {
	for _, k := range f.canceling.to {
		if k.id == id && k.server == from {
			k.id, k.at = 0, f.now+cancelDelay
			f.planCancellations(k)
		}
	}
}

func inboundOf(o *Origin) inbound { return inbound{o.Peer, o.Conn} }

// noteCancelable takes a new call of another agent.
func (f *Forwarder) noteCancelable(c *Call) {
	if c.BlockUntil == 0 || c.Req.Writes() {
		return
	}
	all, from := f.canceling.from, inboundOf(&c.Origin)
	if all[from] == nil {
		all[from] = map[uint64]*Call{}
	}
	all[from][c.Origin.ID] = c
}

// Delivered tells that the server delivers the response to a read itself, so it is too late to cancel that.
func (f *Forwarder) Delivered(c *Call) {
	if c.BlockUntil == 0 {
		return
	}
	all, from := f.canceling.from, inboundOf(&c.Origin)
	if calls := all[from]; calls[c.Origin.ID] == c {
		if delete(calls, c.Origin.ID); len(calls) == 0 {
			delete(all, from)
		}
	}
}

// Withdraw ends those blocking queries that came over the connection of an origin and have one of some IDs. It returns
// them, because those that the server is serving are the server's to drop.
//
// Each gets a response, because the sender's transport counts responses to know when it may close the connection.
func (f *Forwarder) Withdraw(from Origin, ids []uint64) (ended []*Call) {
	calls := f.canceling.from[inboundOf(&from)]
	for _, id := range ids {
		if c := calls[id]; c != nil {
			f.abandon(c, answered)
			f.reply(c, &wire.Response{Code: wire.Failed, Err: "canceled"})
			ended = append(ended, c)
		}
	}
	return ended
}

// WithdrawAll is Withdraw for a connection that has closed.
func (f *Forwarder) WithdrawAll(from Origin) []*Call {
	return f.Withdraw(from, slices.Sorted(maps.Keys(f.canceling.from[inboundOf(&from)])))
}
