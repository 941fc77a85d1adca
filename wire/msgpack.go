// Package wire encodes, decodes and validates all messages between nodes. A message is a version byte and a MessagePack
// array of fields (https://github.com/msgpack/msgpack/blob/master/spec.md).
//
// New fields come only at the end, and a reader ignores fields that it does not know. It refuses another version. No
// decoder panics, or allocates more than a small multiple of its input. Byte slices that a decoder returns alias its
// input; strings are copies. The same message always has the same bytes.
//
// Most messages are written and read by the description of their fields (internal/field). Frequent ones are encoded by
// hand: Raft's and gossip's messages, and reads and writes of keys.
package wire

import (
	"errors"
	"maps"
	"slices"

	"concord/internal/msgpack"
)

const (
	// Version is the version of the format that this release writes.
	Version = 1
	// Readable is the newest version that it reads. A new version takes two releases: the first one reads it, and the
	// next one writes it. So neighbouring releases always understand each other.
	Readable = 1
)

// ErrMalformed is wrapped by the errors of all decoders for input that no encoder makes.
var ErrMalformed = errors.New("wire: malformed message")

// ErrVersion is wrapped by the errors of all decoders for input of another version.
var ErrVersion = errors.New("wire: unsupported message version: run compatible releases on all nodes")

// appendList writes nil as nil, because JSON shows it differently from an empty list.
func appendList[T any](p []byte, list []T, one func([]byte, T) []byte) []byte {
	if list == nil {
		return append(p, msgpack.CodeNil)
	}
	p = msgpack.AppendArray(p, len(list))
	for _, v := range list {
		p = one(p, v)
	}
	return p
}

func appendStrings(p []byte, ss []string) []byte { return appendList(p, ss, msgpack.AppendString) }

// appendStringMap writes nil as nil, and the keys in order.
func appendStringMap(p []byte, m map[string]string) []byte {
	if m == nil {
		return append(p, msgpack.CodeNil)
	}
	p = msgpack.AppendMap(p, len(m))
	var few [16]string // most maps are tags, whose keys then need no memory
	keys := slices.AppendSeq(few[:0], maps.Keys(m))
	slices.Sort(keys)
	for _, k := range keys {
		p = msgpack.AppendString(msgpack.AppendString(p, k), m[k])
	}
	return p
}

func appendOptional[T any](p []byte, v *T, one func([]byte, *T) []byte) []byte {
	if v == nil {
		return append(p, msgpack.CodeNil)
	}
	return one(p, v)
}
