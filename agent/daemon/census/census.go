// Package census asks the members of a gossip pool for their member lists, without joining the pool. The request has
// no claims, so no member learns of the agent that asks.
package census

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"concord/gossip"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

const (
	// Timeout is how long a census waits for an address that neither responds nor fails.
	Timeout = 3 * time.Second
	// Grace is how long a census still waits once it has the list of a pool. An agent that is away for long loses its sessions.
	Grace = 200 * time.Millisecond
)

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

// ShowsPool tells whether a reply lists more than its sender, who may not have joined yet.
func ShowsPool(reply *swim.Message) bool { return len(reply.Members) > 1 }

// Lists returns the replies of peers. An agent of another cluster may have got a peer's address, so a reply must have
// the peer's name, if that is known.
func (p Pool) Lists(ctx context.Context, peers []swim.Peer) (lists []*swim.Message, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var addrs []netip.AddrPort
	for _, peer := range peers {
		if !slices.Contains(addrs, peer.Addr) {
			addrs = append(addrs, peer.Addr)
		}
	}
	err := p.ask(ctx, addrs, func(from netip.AddrPort, r Result) {
		isSender := func(peer swim.Peer) bool { return peer.Addr == from && (peer.Name == "" || peer.Name == r.Reply.From) }
		if r.Reply == nil || !slices.ContainsFunc(peers, isSender) {
			return
		}
		if lists = append(lists, r.Reply); ShowsPool(r.Reply) {
			time.AfterFunc(Grace, cancel)
		}
	})
	return lists, err
}

// Ask returns what each address has yielded.
func (p Pool) Ask(ctx context.Context, addrs []netip.AddrPort) (map[netip.AddrPort]Result, error) {
	results := map[netip.AddrPort]Result{}
	return results, p.ask(ctx, addrs, func(from netip.AddrPort, r Result) { results[from] = r })
}

// ask asks all addresses side by side, and passes on the results as they arrive.
func (p Pool) ask(ctx context.Context, addrs []netip.AddrPort, yield func(netip.AddrPort, Result)) error {
	waiting := map[transport.Addr]netip.AddrPort{}
	p.Gossip.Admit = func(packet *swim.Packet, _ bool) bool {
		if packet.Message.Type == swim.MsgPushPullReply {
			yield(packet.Addr, Result{Reply: &packet.Message})
		}
		return false
	}
	member, err := gossip.New(p.Gossip, nil, 0)
	if err != nil {
		return err
	}
	streams, err := tcp.New(p.TCP)
	if err != nil {
		return err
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
				yield(from, Result{Stopped: ev.Type == transport.Refused})
				delete(waiting, ev.Peer)
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// inbox is a transport.Handler that hands everything to ask.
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
