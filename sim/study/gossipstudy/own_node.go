package gossipstudy

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"concord/gossip"
	"concord/protocol"
	"concord/sim/pool"
	"concord/sim/study/ownnode"
	"concord/swim"
	"concord/transport"
)

// maxUnderWay ends a run before its messages have filled the memory.
const maxUnderWay = 10_000_000

var errFlood = errors.New("10 million messages are under way: look for a message that is forwarded more than once, " +
	"or for members that all send to all at the same moment")

// ownNode runs a user's protocol on a host. It is the pool.Process of that host, and the ownnode.Machine of the node.
type ownNode struct {
	k    *ownKind
	h    *pool.Host
	addr netip.AddrPort
	node *ownnode.Node

	view     view
	waiting  []func()               // inputs that do not come over the network
	arrivals map[flow]time.Duration // of the last message over TCP, which the next message must not overtake
}

type flow struct {
	to   int32
	lane transport.Lane
}

func (n *ownNode) start() error {
	if !n.k.r.members[n.h.Index()].killed {
		n.node.LosePower(n.Now())
	}
	n.view, n.waiting, n.arrivals = n.k.first, nil, map[flow]time.Duration{}
	n.view.set(n.h.Index(), swim.StateAlive)
	return n.node.Start(n.k.r.Starter(protocol.Timeouts{}), n.h.Launch(n))
}

func (n *ownNode) request(text string, r protocol.Responder) {
	n.node.Running().OnRequest(&protocol.Call{Request: text, Responder: r})
}

// input passes something to the node after its present input, or when its host is no longer held up.
func (n *ownNode) input(f func()) {
	if n.waiting = append(n.waiting, f); len(n.waiting) == 1 {
		n.h.At(n.Now(), n.h.Ring)
	}
}

func (n *ownNode) Receive(m pool.Message) {
	n.node.Receive(m.From, m.Payload)
	n.node.Flush()
}

func (n *ownNode) Wake() {
	waiting := n.waiting
	n.waiting = nil
	for _, f := range waiting {
		f()
	}
	n.node.Wake()
	n.node.Flush()
}

func (n *ownNode) StreamFailed(to netip.AddrPort, refused bool) {
	kind := transport.Unreachable
	if refused {
		kind = transport.Refused
	}
	n.node.PeerEvent(kind, n.k.places[to])
	n.node.Flush()
}

func (n *ownNode) Now() time.Duration            { return n.k.r.w.Now() }
func (n *ownNode) At(at time.Duration, f func()) { n.h.At(at, f) }
func (n *ownNode) Ring()                         { n.h.Ring() }
func (n *ownNode) Sync(bool) time.Duration       { return n.Now() }
func (n *ownNode) Fail(err error)                { n.k.r.fail(err) }
func (n *ownNode) Deliver(id string)             { n.k.deliver(n.h, id) }

func (n *ownNode) Background(work, done func()) {
	n.input(func() {
		work()
		done()
	})
}

func (n *ownNode) Send(lane transport.Lane, to int, message []byte) {
	s := gossip.Send{To: n.k.nodes[to].addr, Stream: n.k.r.Transport == tcp, Payload: message}
	switch f := (flow{int32(to), lane}); {
	case n.k.r.w.UnderWay()+len(n.waiting) >= maxUnderWay:
		n.Fail(errFlood)
	case to == n.h.Index():
		n.input(func() { n.node.Receive(to, message) })
	case s.Stream:
		n.arrivals[f] = n.h.Send(&s, n.arrivals[f])
	default:
		n.h.Send(&s, 0)
	}
}

func (n *ownNode) Believe(peer protocol.Addr, is protocol.Belief) {
	switch place, known := n.k.group.Place(peer); {
	case !known:
		n.node.Stop(fmt.Errorf("it has a belief about %.40q, which is not in env.Peers", peer))
	case is > protocol.Failed:
		n.node.Stop(fmt.Errorf("its %v is not protocol.Alive, Suspect or Failed", is))
	default:
		n.k.believe(n, n.k.nodes[place].h, states[is])
	}
}
