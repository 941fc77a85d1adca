// Package census asks the members of a gossip pool for their member lists, without joining the pool. The request has
// no claims, so no member learns of the agent that asks.
package census

import (
	"context"
	"net/netip"
	"time"

	"concord/gossip"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

// Timeout is how long Ask waits for an address that neither responds nor fails.
const Timeout = 3 * time.Second

// Pool says how to reach the members of a pool.
type Pool struct {
	Gossip gossip.Config
	TCP    tcp.Config // without Listen
	Class  transport.Class
}

// Result is what an address has yielded. Both fields are zero if the address was silent or unreachable.
type Result struct {
	// Reply has the responder's name in From, and its member list in Members.
	Reply *swim.Message
	// Stopped tells that no process listens at the address.
	Stopped bool
}

// Ask asks all addresses side by side.
func (p Pool) Ask(ctx context.Context, addrs []netip.AddrPort) (map[netip.AddrPort]Result, error) {
	results, waiting := map[netip.AddrPort]Result{}, map[transport.Addr]netip.AddrPort{}
	p.Gossip.Admit = func(packet *swim.Packet, _ bool) bool {
		if packet.Message.Type == swim.MsgPushPullReply {
			results[packet.Addr] = Result{Reply: &packet.Message}
		}
		return false
	}
	member, err := gossip.New(p.Gossip, nil, 0)
	if err != nil {
		return nil, err
	}
	streams, err := tcp.New(p.TCP)
	if err != nil {
		return nil, err
	}
	defer streams.Close()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	in := inbox{make(chan transport.Envelope), make(chan transport.Event), ctx.Done()}
	streams.Start(in)

	member.AskFirst(true)
	for _, a := range addrs {
		member.Contact(0, a)
	}
	for _, s := range member.Output().Sends {
		to := transport.Addr(s.To.String())
		waiting[to] = s.To
		streams.Send(transport.Envelope{To: to, Class: p.Class, Payload: s.Payload})
	}
	for len(waiting) > 0 {
		select {
		case e := <-in.envelopes:
			if from, asked := waiting[e.From]; asked {
				_ = member.Receive(0, from, true, e.Payload) // a reply with another key is from a stranger
				delete(waiting, e.From)
			}
		case ev := <-in.events:
			if from, asked := waiting[ev.Peer]; asked {
				results[from] = Result{Stopped: ev.Type == transport.Refused}
				delete(waiting, ev.Peer)
			}
		case <-ctx.Done():
			return results, nil
		}
	}
	return results, nil
}

// inbox is a transport.Handler that hands everything to Ask.
type inbox struct {
	envelopes chan transport.Envelope
	events    chan transport.Event
	done      <-chan struct{}
}

func (in inbox) Deliver(e transport.Envelope) {
	select {
	case in.envelopes <- e:
	case <-in.done:
	}
}

func (in inbox) PeerEvent(ev transport.Event) {
	select {
	case in.events <- ev:
	case <-in.done:
	}
}
