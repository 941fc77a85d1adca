// Package ownnode runs the nodes of a user's protocol on the simulated hosts of a study's subject. It has what does not
// depend on the subject: a node's Env, timer and disk, and the counts of messages and of the protocol's own measures.
package ownnode

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/memdisk"
	"concord/transport"
)

// Machine is a subject's simulated host, as a node needs it. It may also be a protocol.Charger, a protocol.Believer or
// a protocol.Deliverer.
type Machine interface {
	// Now is the machine's clock. Costs and syncs may have moved it ahead of the timeline.
	Now() time.Duration
	// At calls f at a time of the timeline, unless the node's process has ended by then.
	At(at time.Duration, f func())
	// Ring tells that the timer may be due. The machine calls Node.Wake, now or when it takes inputs again.
	Ring()
	// Send carries a message to the node at a place, which may be the sender's place. That node's machine calls Receive.
	Send(lane transport.Lane, to int, message []byte)
	// Sync returns when a sync of a file or a directory ends, if it begins now. The syncs end in their order.
	Sync(dir bool) time.Duration
	// Background is that of protocol.Host.
	Background(work, done func())
	// Fail ends the run with an error.
	Fail(error)
}

// maxInputsAtOnce ends a run in which the time no longer passes.
const maxInputsAtOnce = 500_000

// ErrEndless is why a node stops that keeps its run from ending.
var ErrEndless = errors.New("it takes too many steps: look for a timer of 0, or for messages that cause each other")

// Node is the protocol.Host of one node. It outlives a crash, because it has the disk's contents.
type Node struct {
	group   *Group
	place   int
	machine Machine
	files   *memdisk.Disk
	life
}

// life is what a crash loses.
type life struct {
	node               protocol.Node
	rng                *prng.Rand
	timer, nextWake    time.Duration
	lastInput          time.Duration
	inputsAtThatMoment int
	syncs              []pendingSync // oldest first
}

type pendingSync struct {
	ends   time.Duration
	finish func()
}

// NewNode returns the node at a place, with an empty disk.
func (g *Group) NewNode(place int, m Machine) *Node {
	n := &Node{group: g, place: place, machine: m, files: memdisk.New()}
	n.files.BeginSync = func(dir bool, finish func()) {
		n.finishSyncs(g.time.Now())
		n.syncs = append(n.syncs, pendingSync{m.Sync(dir), finish})
	}
	return n
}

func (n *Node) finishSyncs(until time.Duration) {
	for ; len(n.syncs) > 0 && n.syncs[0].ends <= until; n.syncs = n.syncs[1:] {
		n.syncs[0].finish()
	}
}

// LosePower drops what was not durable at a time. The machine calls it before the next Start, unless only the process
// has ended.
func (n *Node) LosePower(at time.Duration) {
	n.finishSyncs(at)
	n.syncs = nil
	n.files.LoseNames(nil)
	n.files.LoseWrites(nil)
}

// Start begins a life. Like each batch of inputs, it is followed by Flush.
func (n *Node) Start(start protocol.Protocol, rng *prng.Rand) error {
	n.finishSyncs(protocol.Never)
	n.life = life{rng: rng, timer: protocol.Never, nextWake: protocol.Never}
	node, err := start(&protocol.Env{Host: n, Self: n.name(), Peers: n.group.peersOfNode(), Rand: rng, Log: quiet,
		Files: n.files, Dir: memdisk.Dir})
	if err != nil || node == nil {
		return fmt.Errorf("%s cannot start: %w", n.name(), cmp.Or(err, errors.New("the protocol returned no node")))
	}
	n.node = node
	return nil
}

var quiet = slog.New(slog.DiscardHandler)

func (n *Node) name() protocol.Addr { return n.group.Addr(n.place) }

// Running returns the protocol's node of the last Start, which takes the requests.
func (n *Node) Running() protocol.Node { return n.node }

// Receive passes a copy of a message, because the sender may have sent the same bytes to many nodes.
func (n *Node) Receive(from int, message []byte) {
	n.node.OnMessage(n.group.Addr(from), slices.Clone(message))
}

// Watches tells whether the node takes PeerEvent.
func (n *Node) Watches() bool {
	_, ok := n.node.(protocol.PeerWatcher)
	return ok
}

// PeerEvent tells the node of a broken connection, if the node watches its peers.
func (n *Node) PeerEvent(kind transport.EventType, peer int) {
	if w, ok := n.node.(protocol.PeerWatcher); ok {
		w.OnPeerEvent(transport.Event{Type: kind, Class: transport.Raft, Peer: n.group.Addr(peer)})
	}
}

// Due tells whether the time of the timer has come.
func (n *Node) Due() bool { return n.timer <= n.Now() }

// Wake passes the timer if it is due, and otherwise waits for it again.
func (n *Node) Wake() {
	if !n.Due() {
		n.planWake()
		return
	}
	n.timer = protocol.Never
	n.node.OnTimer()
}

// planWake adds no event for a timer that is only postponed.
func (n *Node) planWake() {
	at := n.timer
	if at >= n.nextWake {
		return
	}
	n.nextWake = at
	n.machine.At(at, func() {
		if n.nextWake == at {
			n.nextWake = protocol.Never
			n.machine.Ring()
		}
	})
}

// Flush ends a batch of inputs.
func (n *Node) Flush() {
	if n.inputsAtThatMoment++; n.lastInput != n.Now() {
		n.lastInput, n.inputsAtThatMoment = n.Now(), 0
	}
	if n.inputsAtThatMoment > maxInputsAtOnce {
		n.Stop(ErrEndless)
	}
	if f, ok := n.node.(protocol.Flusher); ok {
		f.Flush()
	}
}

// Now implements protocol.Host.
func (n *Node) Now() time.Duration { return n.machine.Now() }

// SetTimer implements protocol.Host.
func (n *Node) SetTimer(after time.Duration) {
	n.timer = n.Now() + min(max(0, after), protocol.Never-n.Now())
	n.planWake()
}

// SendOn implements protocol.Host. A message to an unknown address is lost.
func (n *Node) SendOn(lane transport.Lane, addr protocol.Addr, message []byte) {
	if len(message) > transport.MaxStream {
		n.Stop(fmt.Errorf("it sent %d bytes, and a transport carries at most %d", len(message), transport.MaxStream))
	} else if to, known := n.group.Place(addr); known {
		n.machine.Send(lane, to, message)
	}
}

// Background implements protocol.Host.
func (n *Node) Background(work, done func()) { n.machine.Background(work, done) }

// Stop implements protocol.Host.
func (n *Node) Stop(err error) {
	n.machine.Fail(fmt.Errorf("%s has stopped: %w", n.name(), cmp.Or(err, errors.New("it gave no reason"))))
}

// Measure implements protocol.Measurer.
func (n *Node) Measure(name string, value float64) {
	if err := n.group.tally.Measure(name, value); err != nil {
		n.Stop(err)
	}
}

// Region implements protocol.Locator.
func (n *Node) Region(peer protocol.Addr) string {
	if place, known := n.group.Place(peer); known {
		return n.group.network.RegionOf(place)
	}
	return ""
}

// Common implements protocol.Sharer.
func (n *Node) Common(name string, build func(*prng.Rand) any) any {
	value, built := n.group.common[name]
	if !built {
		value = build(n.rng.Fork("common " + name))
		n.group.common[name] = value
	}
	return value
}

// Charge implements protocol.Charger, if the machine does.
func (n *Node) Charge(work time.Duration) {
	if c, ok := n.machine.(protocol.Charger); ok {
		c.Charge(work)
	}
}

// Believe implements protocol.Believer, if the machine does.
func (n *Node) Believe(peer protocol.Addr, is protocol.Belief) {
	if b, ok := n.machine.(protocol.Believer); ok {
		b.Believe(peer, is)
	}
}

// Deliver implements protocol.Deliverer, if the machine does.
func (n *Node) Deliver(id string) {
	if d, ok := n.machine.(protocol.Deliverer); ok {
		d.Deliver(id)
	}
}
