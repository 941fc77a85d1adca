// Package transport is the interface between Concord's protocols and a network. The Raft driver, the gossip runner and
// your own protocols take an [Endpoint]. These packages have one:
//
//   - transport/sockets is for production: TCP and UDP at one port, with a shared secret or mutual TLS.
//   - transport/memory is for tests in one process.
//   - sim/virtual is the simulator's network, with delays and faults from a seed.
//
// [Share] lets Raft and gossip use the same endpoint.
//
// # Writing an endpoint
//
// An endpoint moves payloads between addresses, and never looks into them. Raft and SWIM repeat what is lost, and
// ignore what is repeated, so an endpoint needs no acknowledgements and no retries. It must do the following, which
// transport/transporttest checks:
//
//   - Deliver each [Envelope] to the [Handler] of the endpoint whose Address is To, which may be itself. Keep Class and
//     Payload, and set From to the sender's Address. The caller of Send does not set From.
//   - Carry [MaxDatagram] bytes in the classes for which [Class.Datagram] is true, and [MaxStream] bytes in the others,
//     the streams.
//   - Keep the order of stream envelopes with the same destination, class and [Lane]. Datagrams may be reordered.
//   - Never wait in Send, even for a peer that is absent or stuck. Queue the envelope, or drop it if there is no room.
//     Lose no stream envelope otherwise, while the peer is reachable and keeps up.
//   - Allow Send from many goroutines at once, and from the handler. Never call a handler from within Send.
//   - Leave a sent payload unchanged, because the caller may send the same one to several peers. Give the handler a
//     payload of its own, which it may keep and change.
//   - Reach a peer again that has restarted at the same address.
//   - Allow Close twice, and without Start. Wait in Close for the calls of the handler, and make none later. Drop what
//     is sent after Close.
//
// The rest is optional:
//
//   - Lanes. If each has its own connection, a heartbeat does not wait behind a snapshot.
//   - Envelope.Conn. Leave it 0, and responses go to the address in To. If you set it, return a response that has it
//     over that connection.
//   - Events. With an [Event], a protocol notices a dead peer at once. Without, it waits for its timeout.
//   - Envelope.Datacenter and Envelope.Sender, which only Concord's agents use.
//
// The handler may be called from several goroutines at once. For gossip, an address is an IP address and a port as
// package netip prints them, even if the network has no IP. For Raft it is any string.
//
// Raft believes what it receives, so an endpoint on an untrusted network must authenticate its peers. Gossip can also
// protect itself, with a keyring.
package transport

// Addr names an endpoint: "127.0.0.1:8300", or, for a peer that does not listen (a client agent's RPC), a label.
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
	// RPC is a request or an answer to a server address.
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

// MaxDatagram is the largest datagram in bytes: it fits every sane path unfragmented.
const MaxDatagram = 1400

// MaxStream is the largest payload of a stream envelope in bytes.
const MaxStream = 16 << 20

// Lane is one of the connections of a class to a peer. A message never waits behind those of another lane. It may
// overtake them.
type Lane uint8

const (
	// Ordinary is the default.
	Ordinary Lane = iota
	// Urgent is for small messages with a deadline, such as heartbeats.
	Urgent
	// Bulk is for large messages that would hold up the ordinary ones.
	Bulk
)

// Envelope is a message under way.
type Envelope struct {
	From, To Addr
	// Conn names the connection that the message came over, if its sender opened it. From is then only the sender's own
	// claim. An answer has the same Conn: it goes back over that connection, and no other.
	//
	// 0: this side opened the connection, to the address From; or there is none.
	Conn    uint64
	Class   Class
	Payload []byte
	// Lane is the connection that a stream envelope takes, unless it is a response. It is not set on arrival.
	Lane Lane
	// Datacenter is that of To, if it is not the sender's own: with TLS, To has to prove that it is there.
	Datacenter string
	// Sender is what a peer has proven that opened the connection. It means nothing for messages that leave.
	Sender Identity
}

// Identity is what the certificate of a peer says. The zero value: nothing, or that it is a server.
type Identity struct {
	// Client tells that the peer is no server of this datacenter.
	Client bool
	// Remote tells that such a peer is a server of another one.
	Remote bool
	// Node is the only one that the peer may act for, as NAME.DATACENTER; empty: its certificate names none.
	Node string
}

// Secret is known to both ends of a connection if they are of one cluster. It is derived from a gossip key.
type Secret [32]byte

// String keeps a secret out of logs.
func (Secret) String() string { return "secret" }

// GoString is the same for %#v.
func (Secret) GoString() string { return "secret" }

// Credentials are what a node proves to others, and demands of them, before anything else goes over a connection.
type Credentials struct {
	// Secrets are the present ones, the preferred one first. One that both ends have is enough.
	Secrets []Secret
	// Required: a connection to or from a node that has none of them is refused.
	Required bool
}

// EventType names an event about a peer.
type EventType uint8

const (
	// Refused: the peer's machine answers, but no process listens at the address any more.
	Refused EventType = iota + 1
	// Unreachable: a stream envelope could not be delivered.
	Unreachable
)

// Event tells something about a peer. It may be late or wrong, so safety must not depend on it.
type Event struct {
	Type  EventType
	Class Class
	Peer  Addr
	// Unsent are payloads to the peer that certainly did not leave this machine. Others may have left.
	Unsent [][]byte
}

// Handler takes arriving messages. Its methods must not block for long; the payload belongs to the handler.
type Handler interface {
	Deliver(Envelope)
	PeerEvent(Event)
}

// ConnWatcher is a Handler that keeps something for the connections that others open. A transport that sets
// Envelope.Conn may tell it when one has ended, after the last of its messages.
type ConnWatcher interface {
	ConnClosed(from Addr, class Class, conn uint64)
}

// Transport sends envelopes. Send never blocks: it queues. If the peer's queue is full, it drops the envelope, counts
// that, and for streams sends an Unreachable event. The payload belongs to the transport then.
//
// Delivery is not guaranteed. Messages of one class and lane to one peer arrive in order, except where one connection
// replaces another.
type Transport interface {
	Send(Envelope)
	Close() error
}
