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
	// ID is the UUID of this node. It tells a restarted member from another of the same name.
	ID string
	// IDScope, if not nil, returns the part of the pool that a name belongs to, such as its datacenter. IDs then need be
	// unique only within each part. All members must have the same function.
	IDScope func(name string) string
	// Addr is the address that others reach this member at.
	Addr netip.AddrPort
	// Tags are sent to every member with the name and the address. At most MaxTags bytes.
	Tags map[string]string
	// Former is the name and address of this node when it ran last; zero if they are not known.
	Former Former
	// Peers is the last result of Node.Peers when this node ran last. Node.Rejoin looks for them.
	Peers []Peer
	// Incarnation is the last Output.Incarnation that was persisted, 0 if none.
	Incarnation uint64
	// Wall reads the wall clock, which bounds incarnations. If it is nil, the driver's clock does, counted from 1970.
	// It also shows how long the machine was suspended. Without it, user events of that time may be taken for old.
	Wall func() time.Time

	// ProbeInterval is the protocol period: one member is probed in each (SWIM section 3.1).
	ProbeInterval time.Duration
	// ProbeTimeout is how long a direct probe may take before this member asks others to help.
	ProbeTimeout time.Duration
	// IndirectChecks is how many others it asks: k of SWIM section 3.1. It may be None.
	IndirectChecks int
	// GossipInterval is the time between two rounds of gossip while there is news.
	GossipInterval time.Duration
	// GossipNodes is how many members each round goes to. With None, news only rides on probes.
	GossipNodes int
	// GossipToTheDead is how long a failed member still gets gossip, so that it can refute. It may be None.
	GossipToTheDead time.Duration
	// SuspicionMult scales the shortest suspicion timeout: alpha of Lifeguard (section IV-B).
	SuspicionMult int
	// SuspicionMaxMult times the shortest suspicion timeout is the longest: beta of Lifeguard (section IV-B).
	SuspicionMaxMult int
	// Confirmations is how many other members must confirm a suspicion to bring its timeout down to the shortest: K of
	// Lifeguard. Zero means SuspicionMult - 2, as in memberlist.
	Confirmations int
	// RetransmitMult scales how often an update is piggybacked: lambda of SWIM section 4.1.
	RetransmitMult int
	// AwarenessMax bounds the local health multiplier: S of Lifeguard.
	AwarenessMax int
	// PushPullInterval is the time between two comparisons with another member. The two exchange what differs.
	PushPullInterval time.Duration
	// ReconnectInterval is the time between two attempts to reach a failed member.
	ReconnectInterval time.Duration
	// ReconnectTimeout is when a failed member is forgotten.
	ReconnectTimeout time.Duration
	// TombstoneTimeout is when a member that left is forgotten.
	TombstoneTimeout time.Duration
	// JoinTimeout is how long the answer to a Join may take.
	JoinTimeout time.Duration
	// LeaveTimeout is how long Leave waits at most until others confirm that they know.
	LeaveTimeout time.Duration

	// EventClock and QueryClock are the values of Node.EventClock and QueryClock from this member's former life, 0 if
	// none. Events and queries from before are not delivered again.
	EventClock, QueryClock uint64

	// EventBuffer and QueryBuffer are for how many Lamport times this member remembers events and queries. It drops older
	// ones.
	EventBuffer, QueryBuffer int
	// MaxEvent is the largest name and payload of a user event together, in bytes.
	MaxEvent int
	// MaxQuery and MaxResponse are the largest query and answer in bytes, encoded.
	MaxQuery, MaxResponse int

	// MaxPacket is the largest datagram in bytes.
	MaxPacket int
	// MaxState is the largest full state in bytes. Of a larger one, members exchange a random part, the living first.
	MaxState int
	// MaxMembers bounds the known members, including those that failed or left.
	MaxMembers int

	// Refuse, if not nil, tells why a node cannot be a member of this pool, from its claim alone. nil: it can be.
	Refuse func(*Update) error
	// Keeper, if not nil, tells whether a member keeps records of the others. Leave waits for all keepers.
	Keeper func(*Update) bool
	// CutOff, if not nil, tells whether this member has lost members that it needs. It then also asks the seeds whose
	// members are gone, because a successor may have their address. It may read the Node.
	CutOff func() bool
	// Witnesses, if not nil, names the members that may ask a silent member on behalf of Prove. Their word counts as that
	// member's own, so the driver must trust them for a reason other than gossip.
	Witnesses func() []string
	// ProveEarly, if not nil, selects the suspects that are asked about themselves during the suspicion. If one of them
	// fails, Prove has its result at once, and not after two more ProbeTimeouts.
	ProveEarly func(*Update) bool

	// Coordinates: keep a network coordinate, from the round trips of probes.
	Coordinates bool

	// Without has the rules that are switched off, to compare protocols.
	Without Rules

	// Observe, if not nil, is called after each input. It is for tests: see package swimtest.
	Observe func(*Observation)
	// Measure, if not nil, gets values for metrics as they arise. It must not call the Node.
	Measure func(Metric, int64)
}

// None is the value of IndirectChecks, GossipNodes and GossipToTheDead that means none, because zero means the default.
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
// studies: it sends only datagrams, except to join, and a failure is final. Also without Suspicion it is the paper's
// SWIM+Inf., and also without Piggyback its SWIM:Basic.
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

// LifeguardPaper returns LifeguardBaseline with the paper's three parts.
func LifeguardPaper() Config {
	c := LifeguardBaseline()
	c.Without &^= LocalHealth | Nacks | DynamicSuspicion | Buddy
	return c
}

// WithDefaults returns a copy in which the values of LAN replace those that are zero.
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
