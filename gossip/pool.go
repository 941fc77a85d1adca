// Package gossip implements one member of a gossip pool: it adds a codec and encryption to the pure state machine of
// package swim. The LAN and WAN pools of a node, the gossip-only agent and the simulators all use this package, so they
// all have the same wire format.
package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/prng"
	"concord/swim"
	"concord/transport/seal"
	"concord/wire/swimwire"
)

// Config describes a Pool.
type Config struct {
	Swim swim.Config
	// Claims, if not nil, deduplicates decoded claims, so that equal claims are in memory only once. All pools that one
	// goroutine drives may share it.
	Claims *swimwire.Claims

	// Keyring has the keys that encrypt the pool's messages. If it is nil, messages are not encrypted. Key operations
	// (see Pool.ManageKeys) replace the pool's keyring; Pool.Keyring returns the current keys.
	Keyring *Keyring
	// Label keeps pools apart that could reach one another: a message with another label is refused. With a keyring,
	// the label of each message is authenticated.
	Label string
	// AcceptPlaintext accepts unencrypted messages although there is a keyring: encrypt_verify_incoming = false.
	AcceptPlaintext bool
	// SendPlaintext sends unencrypted messages although there is a keyring: encrypt_verify_outgoing = false.
	SendPlaintext bool
	// KeepKeyring makes the driver write each changed keyring to disk (Output.SaveKeyrings) before the pool uses it.
	KeepKeyring bool
	// Authority decides which members may issue commands to all members. If it is nil, every member may.
	Authority Authority
	// Random is the source of the IDs of encryption sessions (see package seal). In production use crypto/rand.Reader.
	// Only a pool with a Keyring needs it, and package runner supplies it.
	Random io.Reader
	// Admit, if not nil, sees each authenticated packet first, and returns whether the pool should process it. Admit
	// may call the pool's methods.
	Admit func(p *swim.Packet, stream bool) bool
}

// Reasons for which Receive drops a message, besides the errors of package seal and of the codec.
var (
	// ErrPlaintext means that the message is not encrypted, although this member requires encryption.
	ErrPlaintext = errors.New("gossip: message is not encrypted, but encryption is configured; " +
		"give its sender the key, or set encrypt_verify_incoming = false while encryption is rolled in")
	// ErrNoKeyring means that the message is encrypted, but this member has no keyring.
	ErrNoKeyring = errors.New("gossip: message is encrypted, but no key is configured; start this agent with the pool's key (encrypt)")
	// ErrForm means that the message has an unknown format. It may be from a newer release.
	ErrForm = errors.New("gossip: message in an unknown format; was it sent by a newer release?")
)

// Pool is one member of a gossip pool. Like the swim.Node that it embeds, it is a pure state machine: input methods
// take the current time, and Output returns the effects. Unlike a Node, it sends and receives encoded bytes.
type Pool struct {
	*swim.Node
	cfg     Config
	sealer  *seal.Sealer
	dropped Dropped
	now     time.Duration // of the last input that the pool itself saw
	keys    keyState
	notices []swim.Notice
	id      uint64 // that its packets carry
	own     []Send // see SendDatagram
}

// Send is a message to be sent.
type Send struct {
	To      netip.AddrPort
	Stream  bool   // send over a connection, and report a failure with StreamFailed
	Conn    uint64 // the inbound connection to respond over; if 0, use a connection to To
	Payload []byte
}

// Output is everything that a Pool wants done. Sends has all messages, so Packets and Streams of the embedded
// swim.Output are empty.
type Output struct {
	swim.Output
	Sends []Send
	// SaveKeyrings have to be written to disk, in order. Call KeyringSaved for each.
	SaveKeyrings []SaveKeyring
	// KeyResults are the results of this member's ManageKeys.
	KeyResults []KeyResult
}

// Stats counts what a Pool saw and did since it began.
type Stats struct {
	swim.Stats
	Dropped Dropped
}

// Dropped counts refused messages, by reason.
type Dropped struct {
	Plaintext uint64 // not encrypted, though encryption is on
	NoKeyring uint64 // encrypted, though encryption is off
	WrongKey  uint64 // sealed with a key that is not in the keyring
	WrongPool uint64 // with another label
	Forged    uint64 // tampered with, or damaged
	Replayed  uint64 // received before, or too old to be checked for a replay
	Truncated uint64
	Malformed uint64 // not of this protocol, or of a version that is not understood
}

// New returns a pool in which only this member is known. An error wraps swim.ErrConfig or seal.ErrConfig. rng is passed
// to swim.New, and may be nil.
func New(cfg Config, rng *prng.Rand, now time.Duration) (*Pool, error) {
	cfg.Swim = cfg.Swim.WithDefaults()
	n, err := swim.New(cfg.Swim, rng, now)
	if err != nil {
		return nil, err
	}
	p := &Pool{Node: n, cfg: cfg, now: now, keys: keyState{asks: map[swim.QueryID]keyAsk{}}}
	if cfg.Keyring == nil && cfg.Random == nil {
		cfg.Random = cmp.Or(rng, prng.New(0)).Fork("seal") // without a key it seals nothing
	}
	// Each member has two sessions. Leave room for as many from former lives.
	p.sealer, err = seal.New(seal.Config{Label: cfg.Label, Random: cfg.Random, MaxSessions: 4 * cfg.Swim.MaxMembers})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// SetID makes all further packets carry an ID of the pool (swim.Packet.Pool), by which Config.Admit of other members
// tells pools apart. Unlike a packet with a label, a packet with an ID is still accepted by members that have no ID.
func (p *Pool) SetID(id uint64) { p.id = id }

// Keyring returns the pool's current keys, or nil if the pool is not encrypted.
func (p *Pool) Keyring() *Keyring { return p.cfg.Keyring }

// Strict tells whether this member accepts only encrypted messages.
func (p *Pool) Strict() bool { return p.cfg.Keyring != nil && !p.cfg.AcceptPlaintext }

// Encrypted tells whether this member encrypts its messages.
func (p *Pool) Encrypted() bool { return p.cfg.Keyring != nil && !p.cfg.SendPlaintext }

// Stats returns the counters and gauges for metrics.
func (p *Pool) Stats() Stats { return Stats{p.Node.Stats(), p.dropped} }

// Tick does everything that is due.
func (p *Pool) Tick(now time.Duration) {
	p.now = max(p.now, now)
	p.Node.Tick(now)
}

// Ask sends a user's query to the pool, as swim.Node.Ask does. It refuses the names of internal queries with
// swim.ErrQuery.
func (p *Pool) Ask(now time.Duration, q swim.Query) (swim.QueryID, error) {
	if strings.HasPrefix(q.Name, InternalPrefix) {
		return swim.QueryID{}, fmt.Errorf("%w: Queries cannot contain the '%s' prefix", swim.ErrQuery, InternalPrefix)
	}
	return p.Node.Ask(now, q)
}

// Receive takes in a datagram from an address. If stream is true, data is instead a message from a connection that this
// member opened. The error says why the message was dropped.
func (p *Pool) Receive(now time.Duration, from netip.AddrPort, stream bool, data []byte) error {
	return p.ReceiveOver(now, from, 0, stream, data)
}

// ReceiveOver is like Receive, for a message from a connection that the sender has opened. conn identifies that
// connection, and responses have it in Send.Conn.
func (p *Pool) ReceiveOver(now time.Duration, from netip.AddrPort, conn uint64, stream bool, data []byte) error {
	p.now = max(p.now, now)
	packet, err := p.open(stream, data)
	if err != nil {
		p.dropped.count(err)
		return err
	}
	packet.Addr, packet.Conn = from, conn
	if p.cfg.Admit != nil && !p.cfg.Admit(&packet, stream) {
		return nil
	}
	if stream {
		p.HandleStream(now, packet)
	} else {
		p.HandlePacket(now, packet)
	}
	return nil
}

func (p *Pool) open(stream bool, data []byte) (swim.Packet, error) {
	payload, err := p.unpack(stream, data)
	if err != nil {
		return swim.Packet{}, err
	}
	packet, err := swimwire.DecodePacketSharing(payload, p.cfg.Claims)
	if err != nil {
		return packet, fmt.Errorf("gossip: %w", err)
	}
	return packet, nil
}

// unpack undoes the sender's pack, if the message is acceptable.
func (p *Pool) unpack(stream bool, data []byte) ([]byte, error) {
	switch seal.FormOf(data) {
	case seal.Sealed:
		if p.cfg.Keyring == nil {
			return nil, ErrNoKeyring
		}
		return p.sealer.Open(p.cfg.Keyring.keys, kindOf(stream), data)
	case seal.Plain, seal.Labelled:
		if p.Strict() {
			return nil, ErrPlaintext
		}
		return p.sealer.CheckLabel(data)
	}
	return nil, ErrForm
}

func kindOf(stream bool) seal.Kind {
	if stream {
		return seal.Stream
	}
	return seal.Datagram
}

// SealSecret encrypts data for another member, to be sent by other means than gossip. It fails with ErrNotEncrypted if
// the pool has no keyring.
func (p *Pool) SealSecret(data []byte) ([]byte, error) {
	if p.cfg.Keyring == nil {
		return nil, ErrNotEncrypted
	}
	return p.sealer.Seal(nil, p.cfg.Keyring.Primary(), seal.Secret, data)
}

// OpenSecret decrypts data that a member has encrypted with SealSecret. It refuses the same data a second time, as a
// replay.
func (p *Pool) OpenSecret(data []byte) ([]byte, error) {
	if p.cfg.Keyring == nil {
		return nil, ErrNotEncrypted
	}
	return p.sealer.Open(p.cfg.Keyring.keys, seal.Secret, data)
}

// NewSessions starts new encryption sessions, whose messages are numbered from the start. Call it when this machine's
// memory may have been rolled back, as by restoring the snapshot of a virtual machine. Otherwise this member would
// reuse message numbers: other members reject such messages as replays, and encrypting with a used number would reveal
// the key.
func (p *Pool) NewSessions() error {
	if p.cfg.Keyring == nil {
		return nil
	}
	return p.sealer.Renew()
}

func (d *Dropped) count(err error) {
	reason := &d.Malformed
	for _, r := range []struct {
		err     error
		counter *uint64
	}{
		{ErrPlaintext, &d.Plaintext}, {ErrNoKeyring, &d.NoKeyring}, {seal.ErrUnknownKey, &d.WrongKey}, {seal.ErrLabel, &d.WrongPool},
		{seal.ErrForged, &d.Forged}, {seal.ErrReplayed, &d.Replayed}, {seal.ErrTruncated, &d.Truncated},
	} {
		if errors.Is(err, r.err) {
			reason = r.counter
		}
	}
	*reason++
}

// ByReason returns the counters, keyed by the names that metrics use for the reasons.
func (d Dropped) ByReason() map[string]uint64 {
	return map[string]uint64{"plaintext": d.Plaintext, "no_keyring": d.NoKeyring, "wrong_key": d.WrongKey, "wrong_label": d.WrongPool,
		"forged": d.Forged, "replayed": d.Replayed, "truncated": d.Truncated, "malformed": d.Malformed}
}

// Total is how many messages were refused.
func (d Dropped) Total() (sum uint64) {
	for _, n := range d.ByReason() {
		sum += n
	}
	return sum
}

// SendDatagram sends a message of the driver's own, for Config.Admit of the receiver. It has no effect on this member,
// and carries no claims.
func (p *Pool) SendDatagram(to netip.AddrPort, m swim.Message) {
	p.own = p.pack(p.own, &swim.Packet{Addr: to, Message: m}, false)
}

// HasOutput tells whether Output has anything.
func (p *Pool) HasOutput() bool {
	return len(p.keys.saves) > 0 || len(p.keys.results) > 0 || len(p.notices) > 0 || len(p.own) > 0 ||
		p.Node.HasOutput()
}

// Output returns everything to do since the last call, and forgets it. The pool may then have more to do for its keys,
// so call it as long as HasOutput is true.
func (p *Pool) Output() Output {
	out := Output{Output: p.Node.Output()}
	out.Questions = slices.DeleteFunc(out.Questions, func(q swim.Question) bool { return p.handlesQuestion(&q) })
	out.Replies = slices.DeleteFunc(out.Replies, func(r swim.Reply) bool { return p.handlesReply(&r) })
	out.SaveKeyrings, out.KeyResults = p.keys.saves, p.keys.results
	out.Notices = append(out.Notices, p.notices...)
	p.keys.saves, p.keys.results, p.notices = nil, nil, nil
	out.Sends = make([]Send, 0, len(out.Packets)+len(out.Streams))
	for i := range out.Packets {
		out.Sends = p.pack(out.Sends, &out.Packets[i], false)
	}
	for i := range out.Streams {
		out.Sends = p.pack(out.Sends, &out.Streams[i], true)
	}
	out.Sends = append(out.Sends, p.own...)
	out.Packets, out.Streams, p.own = nil, nil, nil
	return out
}

func (p *Pool) notice(level swim.NoticeLevel, format string, args ...any) {
	p.notices = append(p.notices, swim.Notice{Level: level, Text: fmt.Sprintf(format, args...)})
}

// pack adds a message to those to be sent. If there is no randomness for a session it drops the message, because
// nothing may leave unsealed that should be sealed.
func (p *Pool) pack(sends []Send, packet *swim.Packet, stream bool) []Send {
	s := Send{To: packet.Addr, Stream: stream, Conn: packet.Conn}
	packet.Pool = p.id
	plain := swimwire.AppendPacket(nil, packet)
	switch {
	case p.Encrypted():
		sealed, err := p.sealer.Seal(nil, p.cfg.Keyring.Primary(), kindOf(stream), plain)
		if err != nil {
			return sends
		}
		s.Payload = sealed
	case p.cfg.Label != "":
		s.Payload = p.sealer.AppendLabel(nil, plain)
	default:
		s.Payload = plain
	}
	return append(sends, s)
}
