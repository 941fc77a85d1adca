// Package wire encodes, decodes and validates all messages between nodes. A message is a version byte and a MessagePack
// array of fields (https://github.com/msgpack/msgpack/blob/master/spec.md).
//
// New fields come only at the end, and a reader ignores fields that it does not know. It refuses another version. No
// decoder panics, or allocates more than a small multiple of its input. Byte slices that a decoder returns alias its
// input; strings are copies. The same message always has the same bytes.
//
// Most messages are written and read by the description of their fields (internal/field). Frequent ones are encoded by
// hand: Raft's and gossip's messages, and reads and writes of keys.
//
// The codecs of Raft and of gossip are in raftwire and swimwire, so that a program can use them without the catalog.
package wire

import (
	"time"

	"concord/internal/msgpack/codec"
	"concord/raft"
	"concord/swim"
	"concord/wire/raftwire"
	"concord/wire/swimwire"
)

// The version of the format that this release writes, and the newest one that it reads.
const (
	Version  = codec.Version
	Readable = codec.Readable
)

var (
	// ErrMalformed is wrapped by the errors of all decoders for input that no encoder makes.
	ErrMalformed = codec.ErrMalformed
	// ErrVersion is wrapped by the errors of all decoders for input of another version.
	ErrVersion = codec.ErrVersion
)

// Claims is the name by which the released gossip.Config knows this type.
type Claims = swimwire.Claims

// NewClaims is swimwire.NewClaims.
func NewClaims(max int) *Claims { return swimwire.NewClaims(max) }

// AppendPacket is swimwire.AppendPacket.
func AppendPacket(dst []byte, p *swim.Packet) []byte { return swimwire.AppendPacket(dst, p) }

// DecodePacket is swimwire.DecodePacket.
func DecodePacket(data []byte) (swim.Packet, error) { return swimwire.DecodePacket(data) }

// AppendRaft is raftwire.Append.
func AppendRaft(dst []byte, m *raft.Message) []byte { return raftwire.Append(dst, m) }

// DecodeRaft is raftwire.Decode.
func DecodeRaft(p []byte) (raft.Message, error) { return raftwire.Decode(p) }

// RaftType is raftwire.Type.
func RaftType(p []byte) raft.MessageType { return raftwire.Type(p) }

type reader = codec.Reader

func readDuration(r *reader) time.Duration { return time.Duration(r.Int()) }
