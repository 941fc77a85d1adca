// Package transport is the interface between Concord's protocols and a network. The Raft driver, the gossip runner and
// your own protocols take an [Endpoint]. These packages implement it:
//
//   - transport/sockets is for production: TCP and UDP at one port, with a shared secret or mutual TLS.
//   - transport/memory is for tests in one process.
//   - sim/virtual is the simulator's network, with delays and faults from a seed.
//
// [Share] lets Raft and gossip use the same endpoint.
//
// # Writing an endpoint
//
// An endpoint moves payloads between addresses, and never looks into them. Raft and SWIM resend lost messages, and
// ignore duplicates, so an endpoint needs no acknowledgements and no retries. It must do the following, which
// transport/transporttest checks:
//
//   - Deliver each [Envelope] to the [Handler] of the endpoint whose Address is To, which may be the sender itself.
//     Keep Class and Payload, and set From to the sender's Address. The caller of Send does not set From.
//   - Carry [MaxDatagram] bytes in the classes for which [Class.Datagram] is true, and [MaxStream] bytes in the other
//     classes, which are called streams.
//   - Keep the order of stream envelopes with the same destination, class and [Lane]. Datagrams may be reordered.
//   - Never wait in Send, even for a peer that is absent or stuck. Queue the envelope, or drop it if there is no room.
//     Lose no stream envelope otherwise, while the peer is reachable and keeps up.
//   - Allow Send from many goroutines at once, and from the handler. Never call a handler from within Send.
//   - Leave a sent payload unchanged, because the caller may send the same payload to several peers. Give the handler a
//     payload of its own, which it may keep and change.
//   - Reach a peer again that has restarted at the same address.
//   - Allow Close twice, and without Start. Wait in Close for the calls of the handler, and make none later. Drop what
//     is sent after Close.
//
// The rest is optional:
//
//   - Lanes. If each lane has its own connection, a heartbeat does not wait behind a snapshot.
//   - Envelope.Conn. Leave it 0, and responses go to the address in To. If you set Conn on arrival, send a response
//     that has the same Conn back over that connection.
//   - Events. With an [Event], a protocol notices a dead peer at once. Without events, the protocol waits for its
//     timeout.
//   - Envelope.Datacenter and Envelope.Sender, which only Concord's agents use.
//
// The handler may be called from several goroutines at once. For gossip, an address is an IP address and a port as
// package netip prints them, even if the network has no IP. For Raft, an address is any string.
//
// Raft trusts what it receives, so an endpoint on an untrusted network must authenticate its peers. Gossip can also
// protect itself, with a keyring.
package transport

// Addr names an endpoint, such as "127.0.0.1:8300". For a peer that does not listen, such as a client agent that sends
// RPCs, it is only a label.
type Addr string

// Class says what an envelope carries, and so which socket, queue and limits it uses.
type Class uint8

const (
	// Gossip is a datagram of at most MaxDatagram bytes to a LAN gossip address.
	Gossip Class = iota + 1
	// GossipStream is a message to a LAN gossip address over TCP: push/pull, fallback probes.
	GossipStream
	// Raft is a consensus message to a server address.
	Raft
	// RPC is a request or a response to a server address.
	RPC
	// WANGossip is a datagram to a WAN gossip address.
	WANGossip
	// WANGossipStream is a message to a WAN gossip address over TCP.
	WANGossipStream
	// Classes is one more than the last class.
	Classes
)

// Datagram tells whether envelopes of the class are datagrams.
func (c Class) Datagram() bool { return c == Gossip || c == WANGossip }

// MaxDatagram is the largest datagram in bytes: it crosses ordinary networks without IP fragmentation.
const MaxDatagram = 1400

// MaxStream is the largest payload of a stream envelope in bytes.
const MaxStream = 16 << 20

// Lane selects one of the connections that a class has to a peer. A message never waits behind the messages of another
// lane, and may overtake them.
type Lane uint8

const (
	// Ordinary is the default.
	Ordinary Lane = iota
	// Urgent is for small messages with a deadline, such as heartbeats.
	Urgent
	// Bulk is for large messages that would hold up the messages of the lane Ordinary.
	Bulk
)

// Envelope is a message under way.
type Envelope struct {
	From, To Addr
	// Conn identifies the connection that the message came over, if the sender opened that connection. From is then
	// only the sender's own claim. A response has the same Conn, and goes back over that connection and no other.
	//
	// Conn is 0 if this side opened the connection, to the address From, or if there is no connection.
	Conn    uint64
	Class   Class
	Payload []byte
	// Lane is the connection that a stream envelope takes, unless it is a response. It is not set on arrival.
	Lane Lane
	// Datacenter is the datacenter of To, if that differs from the sender's datacenter. With TLS, the certificate of To
	// must be valid for it.
	Datacenter string
	// Sender is the authenticated identity of the peer, if the peer opened the connection. Send ignores it.
	Sender Identity
}

// Identity is what a peer's certificate says about the peer. The zero value means that the peer is a server, or that
// nothing is known about it.
type Identity struct {
	// Client is true if the peer is not a server of this datacenter.
	Client bool
	// Remote is true if the peer is a server of another datacenter. Client is then true as well.
	Remote bool
	// Node is the only node that the peer may act for, as NAME.DATACENTER. It is empty if the certificate names no
	// node.
	Node string
}

// Secret authenticates connections: both ends know it if they belong to one cluster. It is derived from a gossip key.
type Secret [32]byte

// String returns "secret", which keeps the value out of logs.
func (Secret) String() string { return "secret" }

// GoString returns "secret", which keeps the value out of what %#v prints.
func (Secret) GoString() string { return "secret" }

// Credentials are the secrets with which the two ends of a connection authenticate each other, before any message goes
// over it.
type Credentials struct {
	// Secrets are the current secrets, the preferred secret first. It is enough that both ends share one of them.
	Secrets []Secret
	// Required refuses a connection to or from a node that has none of the Secrets.
	Required bool
}

// EventType names an event about a peer.
type EventType uint8

const (
	// Refused means that the peer's host responds, but no process listens at the address any more.
	Refused EventType = iota + 1
	// Unreachable means that a stream envelope could not be delivered.
	Unreachable
)

// Event is a hint that a peer is down or cannot be reached. It may be late or wrong, so safety must not depend on it.
type Event struct {
	Type  EventType
	Class Class
	Peer  Addr
	// Unsent are payloads to the peer that certainly did not leave this host. Any other payload may have been sent.
	Unsent [][]byte
}

// Handler takes arriving messages. Its methods must not block for long; the payload belongs to the handler.
type Handler interface {
	Deliver(Envelope)
	PeerEvent(Event)
}

// ConnWatcher is a Handler that keeps state for inbound connections. A transport that sets Envelope.Conn may call
// ConnClosed when such a connection has closed, after delivering the connection's last message.
type ConnWatcher interface {
	ConnClosed(from Addr, class Class, conn uint64)
}

// Transport sends envelopes. Send never blocks: it queues. If the peer's queue is full, it drops the envelope, counts
// the drop, and for streams reports an Unreachable event. After Send, the payload belongs to the transport.
//
// Delivery is not guaranteed. Messages of one class and lane to one peer arrive in order, except where one connection
// replaces another.
type Transport interface {
	Send(Envelope)
	Close() error
}
