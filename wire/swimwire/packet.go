// Package swimwire encodes the packets of package swim, and the queries by which package gossip manages keys. The rules
// of the format are those of package wire.
package swimwire

import (
	"net/netip"
	"slices"
	"time"

	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
	"concord/swim"
)

type reader = codec.Reader

// The least sizes of elements of lists.
const (
	leastNumber    = 1
	leastUserEvent = 8
	leastUpdate    = 9
	leastQueryCast = 11
)

// The fields of a gossip packet. Empty ones at the end are left out. So pings and acks, most of a pool's traffic, are
// small. New fields come at the end.
const (
	packetType = iota
	packetSeq
	packetFrom
	packetUpdates
	packetCoordinate
	packetTarget
	packetClocks
	packetDigest
	packetAddr
	packetJoin
	packetMembers
	packetBuckets
	packetAnswer
	packetEvents
	packetQueries
	packetRefused
	packetTargetID
	packetPool
)

// AppendPacket appends an encoded gossip packet to dst, without its address, which the receiver learns from the
// network.
func AppendPacket(dst []byte, p *swim.Packet) []byte {
	n := packetFields(p)
	b := msgpack.AppendArray(append(slices.Grow(dst, p.Size()), codec.Version), n)
	for field := range n {
		b = appendPacketField(b, p, field)
	}
	return b
}

// packetFields returns how many fields there are up to the last one that is not empty.
func packetFields(p *swim.Packet) int {
	m := &p.Message
	last := packetFrom
	for field, has := range [...]bool{
		packetUpdates: len(p.Updates) > 0, packetCoordinate: m.Coordinate != nil, packetTarget: m.Target != "",
		packetClocks: p.Clocks != swim.Clocks{}, packetDigest: m.Digest != swim.Digest{}, packetAddr: m.Addr.IsValid(), packetJoin: m.Join,
		packetMembers: len(m.Members) > 0, packetBuckets: len(m.Buckets) > 0, packetAnswer: m.Answer != nil,
		packetEvents: len(p.Events) > 0, packetQueries: len(p.Queries) > 0, packetRefused: m.Refused,
		packetTargetID: m.TargetID != "", packetPool: p.Pool != 0,
	} {
		if has {
			last = field
		}
	}
	return last + 1
}

func appendPacketField(b []byte, p *swim.Packet, field int) []byte {
	m := &p.Message
	switch field {
	case packetType:
		return msgpack.AppendUint(b, uint64(m.Type))
	case packetSeq:
		return msgpack.AppendUint(b, m.Seq)
	case packetFrom:
		return msgpack.AppendString(b, m.From)
	case packetUpdates:
		return appendUpdates(b, p.Updates)
	case packetCoordinate:
		return msgpack.AppendBytes(b, m.Coordinate)
	case packetTarget:
		return msgpack.AppendString(b, m.Target)
	case packetDigest:
		return msgpack.AppendUint(msgpack.AppendUint(msgpack.AppendUint(msgpack.AppendArray(b, 3), m.Digest.Members), m.Digest.Events), m.Digest.EventsFrom)
	case packetAddr:
		return appendAddr(b, m.Addr)
	case packetJoin:
		return msgpack.AppendBool(b, m.Join)
	case packetMembers:
		return appendUpdates(b, m.Members)
	case packetBuckets:
		return appendBuckets(b, m.Buckets)
	case packetClocks:
		return msgpack.AppendUint(msgpack.AppendUint(msgpack.AppendArray(b, 2), p.Clocks.Event), p.Clocks.Query)
	case packetAnswer:
		return codec.AppendOptional(b, m.Answer, appendReply)
	case packetEvents:
		return appendFew(b, p.Events, appendUserEvent)
	case packetQueries:
		return appendFew(b, p.Queries, appendQueryCast)
	case packetRefused:
		return msgpack.AppendBool(b, m.Refused)
	case packetTargetID:
		return msgpack.AppendString(b, m.TargetID)
	case packetPool:
		return msgpack.AppendUint(b, p.Pool)
	}
	return b
}

// appendAddr leaves the zone out, because it means nothing on another machine.
func appendAddr(b []byte, a netip.AddrPort) []byte {
	if !a.IsValid() {
		return append(b, msgpack.CodeNil)
	}
	start := len(b) + 2
	a = netip.AddrPortFrom(a.Addr().WithZone(""), a.Port())
	b, _ = a.AppendBinary(append(b, msgpack.CodeBin8, 0)) // never fails for a valid address
	b[start-1] = byte(len(b) - start)
	return b
}

func appendUpdates(b []byte, us []*swim.Update) []byte {
	b = msgpack.AppendArray(b, len(us))
	for _, u := range us {
		b = appendUpdate(b, u)
	}
	return b
}

func appendUpdate(b []byte, u *swim.Update) []byte {
	b = msgpack.AppendArray(b, 9)
	b = msgpack.AppendUint(b, uint64(u.State))
	b = msgpack.AppendString(b, u.Name)
	b = msgpack.AppendString(b, u.ID)
	b = appendAddr(b, u.Addr)
	b = msgpack.AppendUint(b, u.Incarnation)
	b = codec.AppendStringMap(b, u.Tags)
	b = msgpack.AppendString(b, u.From)
	b = msgpack.AppendBool(b, u.Prune)
	return msgpack.AppendInt(b, int64(u.Age))
}

func appendBuckets(b []byte, buckets []uint64) []byte {
	b = msgpack.AppendArray(b, len(buckets))
	for _, sum := range buckets {
		b = msgpack.AppendUint(b, sum)
	}
	return b
}

// Claims lets decoded claims that are equal share one place in memory. If a process has many members, each would
// otherwise have a copy of the common knowledge. It is not safe for concurrent use. A nil *Claims shares nothing.
type Claims struct {
	byBytes map[string]*swim.Update
	max     int
}

// NewClaims remembers up to max claims; then it starts again.
func NewClaims(max int) *Claims { return &Claims{byBytes: make(map[string]*swim.Update), max: max} }

func (c *Claims) keep(encoded []byte, u *swim.Update) {
	if c == nil {
		return
	}
	if len(c.byBytes) >= c.max {
		clear(c.byBytes)
	}
	c.byBytes[string(encoded)] = u
}

// DecodePacket decodes what AppendPacket wrote. Payloads and Coordinate alias data.
func DecodePacket(data []byte) (swim.Packet, error) { return DecodePacketSharing(data, nil) }

// DecodePacketSharing is DecodePacket, but takes claims that were decoded before from the given ones.
func DecodePacketSharing(data []byte, claims *Claims) (swim.Packet, error) {
	r := codec.Begin(data)
	var p swim.Packet
	for field := range packetFrom + 1 + r.Fields(packetFrom+1) {
		readPacketField(r, &p, field, claims)
	}
	if err := r.End(); err != nil {
		return swim.Packet{}, err
	}
	return p, nil
}

func readPacketField(r *reader, p *swim.Packet, field int, claims *Claims) {
	m := &p.Message
	switch field {
	case packetType:
		m.Type = swim.MessageType(r.Small())
	case packetSeq:
		m.Seq = r.Uint()
	case packetFrom:
		m.From = r.Str()
	case packetUpdates:
		p.Updates = readUpdates(r, claims)
	case packetCoordinate:
		m.Coordinate = r.Bytes()
	case packetTarget:
		m.Target = r.Str()
	case packetDigest:
		more := r.Fields(3)
		m.Digest = swim.Digest{Members: r.Uint(), Events: r.Uint(), EventsFrom: r.Uint()}
		r.Skip(more)
	case packetAddr:
		m.Addr = readAddr(r)
	case packetJoin:
		m.Join = r.Bool()
	case packetMembers:
		m.Members = readUpdates(r, claims)
	case packetBuckets:
		m.Buckets = readFew(r, leastNumber, (*reader).Uint)
	case packetClocks:
		more := r.Fields(2)
		p.Clocks = swim.Clocks{Event: r.Uint(), Query: r.Uint()}
		r.Skip(more)
	case packetAnswer:
		m.Answer = codec.ReadOptional(r, readReply)
	case packetEvents:
		p.Events = readFew(r, leastUserEvent, readUserEvent)
	case packetQueries:
		p.Queries = readFew(r, leastQueryCast, readQueryCast)
	case packetRefused:
		m.Refused = r.Bool()
	case packetTargetID:
		m.TargetID = r.Str()
	case packetPool:
		p.Pool = r.Uint()
	default:
		r.Skip(1)
	}
}

func readAddr(r *reader) (a netip.AddrPort) {
	b := r.Bytes()
	if b == nil {
		return a
	}
	if err := a.UnmarshalBinary(b); err != nil {
		r.Fail("not an address")
	}
	return a
}

func readUpdates(r *reader, claims *Claims) []*swim.Update {
	n := r.Array()
	if n == 0 {
		return nil
	}
	out := make([]*swim.Update, 0, min(n, len(r.P)/leastUpdate+1))
	for range n {
		u := readUpdate(r, claims)
		if r.Err != nil {
			return nil
		}
		out = append(out, u)
	}
	return out
}

func readUpdate(r *reader, claims *Claims) *swim.Update {
	start := r.P
	if claims != nil {
		if r.Skip(1); r.Err != nil {
			return nil
		}
		encoded := start[:len(start)-len(r.P)]
		if u := claims.byBytes[string(encoded)]; u != nil {
			return u
		}
		r.P = start
	}
	more := r.Fields(9)
	u := &swim.Update{State: swim.State(r.Small()), Name: r.Str(), ID: r.Str(), Addr: readAddr(r), Incarnation: r.Uint()}
	u.Tags = r.StringMap()
	u.From = r.Same(u.Name)
	u.Prune = r.Bool()
	u.Age = time.Duration(r.Int())
	if r.Skip(more); r.Err == nil {
		claims.keep(start[:len(start)-len(r.P)], u)
	}
	return u
}
