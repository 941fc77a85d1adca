// Package codec has what all of the encodings in package wire and below it share: the version, the errors, and the
// reading and writing of lists, maps and records.
package codec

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

// AppendList writes nil as nil, because JSON shows it differently from an empty list.
func AppendList[T any](p []byte, list []T, one func([]byte, T) []byte) []byte {
	if list == nil {
		return append(p, msgpack.CodeNil)
	}
	p = msgpack.AppendArray(p, len(list))
	for _, v := range list {
		p = one(p, v)
	}
	return p
}

func AppendStrings(p []byte, ss []string) []byte { return AppendList(p, ss, msgpack.AppendString) }

// AppendStringMap writes nil as nil, and the keys in order.
func AppendStringMap(p []byte, m map[string]string) []byte {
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

func AppendOptional[T any](p []byte, v *T, one func([]byte, *T) []byte) []byte {
	if v == nil {
		return append(p, msgpack.CodeNil)
	}
	return one(p, v)
}
