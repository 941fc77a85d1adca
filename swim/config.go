package swim

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"
)

// Config describes a Node. Names and defaults are those of Serf and Consul. The zero value of each setting means its
// default (see WithDefaults).
type Config struct {
	// Name of this member, unique in the pool.
	Name string
	// ID is the UUID of this node. It tells a restarted member from another node of the same name.
	ID string
	// IDScope, if not nil, returns the part of the pool that a name belongs to, such as its datacenter. IDs then need
	// to be unique only within each part. All members must have the same function.
	IDScope func(name string) string
	// Addr is the address at which other members reach this member.
	Addr netip.AddrPort
	// Tags are sent to every member with the name and the address. At most MaxTags bytes.
	Tags map[string]string
	// Former is the name and address of this node when it ran last, or zero if they are not known.
	Former Former
	// Peers is the last result of Node.Peers when this node ran last. Node.Rejoin tries to reach these members.
	Peers []Peer
	// Incarnation is the last Output.Incarnation that was persisted, 0 if none.
	Incarnation uint64
	// Wall reads the wall clock, which bounds the incarnations that this member accepts (see LatestIncarnation). If
	// Wall is nil, the driver's time is used instead, as a duration since 1970. Wall also shows how long the machine
	// was suspended. Without it, user events that were fired during a suspension may be dropped as older than this
	// member.
	Wall func() time.Time

	// ProbeInterval is the protocol period: one member is probed in each (SWIM section 3.1).
	ProbeInterval time.Duration
	// ProbeTimeout is how long a direct probe may take before this member asks other members for indirect probes.
	ProbeTimeout time.Duration
	// IndirectChecks is how many members are asked for an indirect probe: k of SWIM section 3.1. It may be None.
	IndirectChecks int
	// GossipInterval is the time between two rounds of gossip while broadcasts are queued.
	GossipInterval time.Duration
	// GossipNodes is how many members each round goes to. With None, broadcasts are only piggybacked on probes.
	GossipNodes int
	// GossipToTheDead is how long a failed member still gets gossip, so that it can refute. It may be None.
	GossipToTheDead time.Duration
	// SuspicionMult scales the shortest suspicion timeout: alpha of Lifeguard (section IV-B).
	SuspicionMult int
	// SuspicionMaxMult is the ratio of the longest suspicion timeout to the shortest: beta of Lifeguard (section IV-B).
	SuspicionMaxMult int
	// Confirmations is how many other members must confirm a suspicion to bring its timeout down to the shortest: K of
	// Lifeguard. Zero means SuspicionMult - 2, as in memberlist.
	Confirmations int
	// RetransmitMult scales how often an update is piggybacked: lambda of SWIM section 4.1.
	RetransmitMult int
	// AwarenessMax bounds the local health multiplier: S of Lifeguard.
	AwarenessMax int
	// PushPullInterval is the time between two rounds of anti-entropy, in which this member compares its state with
	// another member, and the two exchange what differs.
	PushPullInterval time.Duration
	// ReconnectInterval is the time between two attempts to reach a failed member.
	ReconnectInterval time.Duration
	// ReconnectTimeout is how long after its failure a member is reaped from the member list.
	ReconnectTimeout time.Duration
	// TombstoneTimeout is how long after leaving a member is reaped from the member list.
	TombstoneTimeout time.Duration
	// JoinTimeout is how long the answer to a Join may take.
	JoinTimeout time.Duration
	// LeaveTimeout is how long Leave waits at most for other members to acknowledge the departure.
	LeaveTimeout time.Duration

	// EventClock and QueryClock are the values of Node.EventClock and QueryClock that were saved before this member
	// restarted, or 0. Events and queries with earlier Lamport times are not delivered again.
	EventClock, QueryClock uint64

	// EventBuffer and QueryBuffer are the numbers of recent Lamport times for which this member remembers events and
	// queries, to detect duplicates. It drops events and queries that arrive with an older time.
	EventBuffer, QueryBuffer int
	// MaxEvent is the largest name and payload of a user event together, in bytes.
	MaxEvent int
	// MaxQuery and MaxResponse are the largest query and answer in bytes, encoded.
	MaxQuery, MaxResponse int

	// MaxPacket is the largest datagram in bytes.
	MaxPacket int
	// MaxState is the largest full state in bytes. If the state is larger, members exchange a random part of it, and
	// prefer live members.
	MaxState int
	// MaxMembers bounds the known members, including those that failed or left.
	MaxMembers int

	// Refuse, if not nil, decides from a node's claim alone whether the node may be a member of this pool. It returns
	// nil to accept the node, or else the reason for rejecting it.
	Refuse func(*Update) error
	// Keeper, if not nil, selects the keepers: the members that keep records of other members, as Consul's servers do.
	// Leave waits for all keepers to acknowledge the departure, and Node.Peers lists them first.
	Keeper func(*Update) bool
	// CutOff, if not nil, tells whether this member has lost contact with members that it needs. While it returns true,
	// this member also retries the seeds (see Node.AddSeeds) whose addresses belong to failed or departed members,
	// because a replacement may have such an address. CutOff may call the Node's read-only methods.
	CutOff func() bool
	// Witnesses, if not nil, returns the names of the members that may relay the ping of Node.Prove to a member that
	// does not respond directly. A response that a witness relays counts as the target's own, so the driver must trust
	// the witnesses for a reason other than gossip.
	Witnesses func() []string
	// ProveEarly, if not nil, selects the members for which the pings of Node.Prove begin as soon as they are
	// suspected. If such a member is then declared failed, Prove has its result at once, and not after two more
	// ProbeTimeouts.
	ProveEarly func(*Update) bool

	// Coordinates makes this member maintain a network coordinate, from the round-trip times of its probes. LAN sets
	// it, but WithDefaults does not.
	Coordinates bool

	// ShareResults saves the copies of tags and payloads in members, events and questions, which large pools feel. The
	// driver must then never change a map or a slice that the Node has returned.
	ShareResults bool

	// Without has the rules that are switched off, to compare protocols.
	Without Rules

	// Observe, if not nil, is called after each input. It is for tests: see package swimtest.
	Observe func(*Observation)
	// Measure, if not nil, gets values for metrics as they arise. It must not call the Node.
	Measure func(Metric, int64)
}

// None sets Config.IndirectChecks, GossipNodes or GossipToTheDead to zero. A literal 0 in these fields selects the
// default.
const None = math.MinInt32

// LAN returns the timing for members in one datacenter. It is the default.
func LAN() Config {
	return Config{
		ProbeInterval: time.Second, ProbeTimeout: 500 * time.Millisecond, IndirectChecks: 3,
		GossipInterval: 200 * time.Millisecond, GossipNodes: 3, GossipToTheDead: 30 * time.Second,
		SuspicionMult: 4, SuspicionMaxMult: 6, RetransmitMult: 4, AwarenessMax: 8,
		PushPullInterval: 30 * time.Second, ReconnectInterval: 30 * time.Second,
		ReconnectTimeout: 72 * time.Hour, TombstoneTimeout: 24 * time.Hour,
		JoinTimeout: 10 * time.Second, LeaveTimeout: 5 * time.Second,
		EventBuffer: 512, QueryBuffer: 512, MaxEvent: 512, MaxQuery: 1024, MaxResponse: 1024,
		MaxPacket: 1400, MaxState: 8 << 20, MaxMembers: 1 << 16,
		Coordinates: true,
	}
}

// WAN returns the timing for members in many datacenters.
func WAN() Config {
	c := LAN()
	c.ProbeInterval, c.ProbeTimeout = 5*time.Second, 3*time.Second
	c.GossipInterval, c.GossipNodes = 500*time.Millisecond, 4
	c.GossipToTheDead = time.Minute
	c.SuspicionMult = 6
	c.PushPullInterval = time.Minute
	c.JoinTimeout = 30 * time.Second
	return c
}

// Fast returns the timing for members on one machine or in one rack. They find failures about three times faster than
// with LAN, and send twice as many packets.
func Fast() Config {
	c := LAN()
	c.ProbeInterval, c.ProbeTimeout = 500*time.Millisecond, 200*time.Millisecond
	c.GossipInterval = 100 * time.Millisecond
	c.GossipToTheDead = 15 * time.Second
	c.SuspicionMult = 3
	c.PushPullInterval = 15 * time.Second
	c.ReconnectInterval = 10 * time.Second
	return c
}

// SWIM returns LAN without Lifeguard, Guards and Repeats. Its pools heal after a partition, and take a restarted member
// back. For the protocol of the SWIM paper, see Paper.
func SWIM() Config {
	c := LAN()
	c.Without = LocalHealth | DynamicSuspicion | Buddy | Nacks | Guards | Repeats
	return c
}

// Paper returns the protocol of the SWIM paper and nothing more (SWIM+Inf.+Susp.), with the timing of LAN. It is for
// studies: it sends only datagrams, except to join, and a failure is final. Add Suspicion to Config.Without to get the
// paper's SWIM+Inf., and add Piggyback as well to get its SWIM:Basic.
func Paper() Config {
	c := LAN()
	c.Without, c.Coordinates = Extensions, false
	return c
}

// LifeguardBaseline returns what the Lifeguard paper calls SWIM: the rules of memberlist and Serf without Lifeguard,
// with the paper's alpha of 5.
func LifeguardBaseline() Config {
	c := LAN()
	c.Without = Extensions &^ (SmoothSuspicion | Rejoin | TCPPings | ExtraGossip | PushPull | Reconnects)
	c.SuspicionMult, c.Coordinates = 5, false
	return c
}

// LifeguardPaper returns LifeguardBaseline with the three parts of Lifeguard switched on: local health with nacks,
// dynamic suspicion timeouts, and the buddy system.
func LifeguardPaper() Config {
	c := LifeguardBaseline()
	c.Without &^= LocalHealth | Nacks | DynamicSuspicion | Buddy
	return c
}

// WithDefaults returns a copy of c in which each duration, count or size that is zero has its value from LAN.
func (c Config) WithDefaults() Config {
	d := LAN()
	for _, f := range []struct{ p, d *time.Duration }{
		{&c.ProbeInterval, &d.ProbeInterval}, {&c.ProbeTimeout, &d.ProbeTimeout},
		{&c.GossipInterval, &d.GossipInterval}, {&c.GossipToTheDead, &d.GossipToTheDead},
		{&c.PushPullInterval, &d.PushPullInterval}, {&c.ReconnectInterval, &d.ReconnectInterval},
		{&c.ReconnectTimeout, &d.ReconnectTimeout}, {&c.TombstoneTimeout, &d.TombstoneTimeout},
		{&c.JoinTimeout, &d.JoinTimeout}, {&c.LeaveTimeout, &d.LeaveTimeout},
	} {
		if *f.p == 0 {
			*f.p = *f.d
		}
	}
	for _, f := range []struct{ p, d *int }{
		{&c.IndirectChecks, &d.IndirectChecks}, {&c.GossipNodes, &d.GossipNodes},
		{&c.SuspicionMult, &d.SuspicionMult}, {&c.SuspicionMaxMult, &d.SuspicionMaxMult},
		{&c.RetransmitMult, &d.RetransmitMult}, {&c.AwarenessMax, &d.AwarenessMax},
		{&c.EventBuffer, &d.EventBuffer}, {&c.QueryBuffer, &d.QueryBuffer},
		{&c.MaxEvent, &d.MaxEvent}, {&c.MaxQuery, &d.MaxQuery}, {&c.MaxResponse, &d.MaxResponse},
		{&c.MaxPacket, &d.MaxPacket}, {&c.MaxState, &d.MaxState}, {&c.MaxMembers, &d.MaxMembers},
	} {
		if *f.p == 0 {
			*f.p = *f.d
		}
	}
	return c
}

// Validate reports every problem at once; all of them wrap ErrConfig.
func (c Config) Validate() error {
	var errs []error
	bad := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("%w: "+format, append([]any{ErrConfig}, args...)...))
		}
	}
	own := Update{State: StateAlive, Name: c.Name, ID: c.ID, Addr: c.Addr, Tags: c.Tags}
	if err := own.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("%w: %w", ErrConfig, err))
	}
	for _, f := range []struct {
		name string
		d    time.Duration
	}{
		{"probe interval", c.ProbeInterval}, {"probe timeout", c.ProbeTimeout}, {"gossip interval", c.GossipInterval},
		{"push/pull interval", c.PushPullInterval},
		{"reconnect interval", c.ReconnectInterval}, {"reconnect timeout", c.ReconnectTimeout},
		{"tombstone timeout", c.TombstoneTimeout}, {"join timeout", c.JoinTimeout}, {"leave timeout", c.LeaveTimeout},
	} {
		bad(f.d > 0 && f.d <= maxAge, "%s must be positive and at most %v, not %v", f.name, maxAge, f.d)
	}
	bad(c.ProbeTimeout < c.ProbeInterval, "probe timeout %v must be below the probe interval %v, to leave time for indirect probes",
		c.ProbeTimeout, c.ProbeInterval)
	bad(c.GossipToTheDead > 0 && c.GossipToTheDead <= maxAge || c.GossipToTheDead == None,
		"gossip to the dead must be positive and at most %v, or swim.None, not %v", maxAge, c.GossipToTheDead)
	bad(c.IndirectChecks >= 0 && c.IndirectChecks <= maxIndirectChecks || c.IndirectChecks == None,
		"indirect checks must be 1 to %d, or swim.None, not %d", maxIndirectChecks, c.IndirectChecks)
	bad(c.GossipNodes > 0 || c.GossipNodes == None, "gossip nodes must be positive or swim.None, not %d", c.GossipNodes)
	bad(c.Confirmations >= 0, "confirmations must be 0 or more, not %d", c.Confirmations)
	bad(c.SuspicionMult > 0, "suspicion multiplier must be positive, not %d", c.SuspicionMult)
	bad(c.SuspicionMaxMult > 0, "suspicion maximum multiplier must be positive, not %d", c.SuspicionMaxMult)
	bad(c.RetransmitMult > 0, "retransmit multiplier must be positive, not %d", c.RetransmitMult)
	bad(c.AwarenessMax > 0, "awareness maximum must be positive, not %d", c.AwarenessMax)
	bad(c.MaxPacket >= MinPacket, "largest packet must be at least %d bytes, not %d", MinPacket, c.MaxPacket)
	bad(c.MaxState >= c.MaxPacket, "largest state must be at least the largest packet, %d bytes, not %d", c.MaxPacket, c.MaxState)
	bad(c.MaxMembers >= 2 && c.MaxMembers <= maxSlots, "largest number of members must be 2 to %d, not %d", maxSlots, c.MaxMembers)
	c.checkCasts(bad)
	return errors.Join(errs...)
}

// checkCasts makes sure that casts fit into packets. Any event must fit together with any ping, any query with any
// round of gossip, and any answer alone.
func (c Config) checkCasts(bad func(ok bool, format string, args ...any)) {
	name := strings.Repeat("x", MaxName)
	ping, gossip := Message{Target: name, From: name}, Message{From: name}
	event := UserEvent{From: name}
	room := c.MaxPacket - PacketOverhead - clocksSize
	for _, f := range []struct {
		name       string
		size, most int
	}{
		{"largest user event", c.MaxEvent, room - ping.Size() - event.Size() - 4},
		{"largest query", c.MaxQuery, room - gossip.Size()},
		{"largest response", c.MaxResponse, room},
	} {
		bad(f.size > 0 && f.size <= f.most, "%s must be 1 to %d bytes, to fit into packets of %d, not %d", f.name, f.most, c.MaxPacket, f.size)
	}
	for _, f := range []struct {
		name string
		size int
	}{{"event", c.EventBuffer}, {"query", c.QueryBuffer}} {
		bad(f.size > 0 && f.size <= maxBuffer, "%s buffer must be 1 to %d, not %d", f.name, maxBuffer, f.size)
	}
	bad(c.EventClock < maxLTime && c.QueryClock < maxLTime, "event clock %d and query clock %d must be below %d", c.EventClock, c.QueryClock, uint64(maxLTime))
}

// maxBuffer bounds Config.EventBuffer and QueryBuffer.
const maxBuffer = 1 << 16

const maxIndirectChecks = 16
