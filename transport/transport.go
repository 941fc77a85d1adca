// Package transport moves bytes between nodes: datagrams for gossip, ordered streams for
// everything else. Real sockets (transport/tcp, transport/udp) and the simulator's virtual
// network implement it.
//
// A program makes a transport with tcp.New or udp.New, and starts it with a [Handler]. Other goroutines call the
// handler, which passes each [Envelope] on to the program's one loop. That loop calls Send, which never waits. A
// message may get lost, so the protocol above has to repeat it, as raft and swim do.
//
// Any program that reaches the port may send anything, unless tcp.Config has Credentials or TLS. Package seal encrypts
// datagrams.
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

// Transport sends envelopes. Send never blocks: it queues. If the peer's queue is full, it drops the envelope, counts
// that, and for streams sends an Unreachable event. The payload belongs to the transport then.
//
// Delivery is not guaranteed. Messages of one class and lane to one peer arrive in order, except where one connection
// replaces another.
type Transport interface {
	Send(Envelope)
	Close() error
}
