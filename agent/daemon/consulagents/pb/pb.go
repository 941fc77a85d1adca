// Package pb reads and writes protocol buffers without generated code. Consul's module of messages lacks those of its
// agents, and the few that are needed take less code by hand.
package pb

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// Fields is a message of protocol buffers. Its methods read fields by their numbers, or append them. Zero values are
// left out, as the format has it.
type Fields []byte

type number = protowire.Number

// Cut splits off the first field, with its tag. It is empty if the message is malformed.
func (f Fields) Cut() (first, rest Fields) {
	_, _, size := protowire.ConsumeField(f)
	if size < 0 {
		return nil, nil
	}
	return f[:size], f[size:]
}

func (f Fields) Valid() bool {
	for len(f) > 0 {
		var first Fields
		if first, f = f.Cut(); first == nil {
			return false
		}
	}
	return true
}

// values are the encoded values that a field has.
func (f Fields) values(n number, kind protowire.Type) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for first, rest := f.Cut(); first != nil; first, rest = rest.Cut() {
			if m, k, size := protowire.ConsumeTag(first); m == n && k == kind && !yield(first[size:]) {
				return
			}
		}
	}
}

func (f Fields) List(n number) (all []Fields) {
	for v := range f.values(n, protowire.BytesType) {
		p, _ := protowire.ConsumeBytes(v)
		all = append(all, p)
	}
	return all
}

func (f Fields) Message(n number) Fields {
	for v := range f.values(n, protowire.BytesType) {
		p, _ := protowire.ConsumeBytes(v)
		return p
	}
	return nil
}

func (f Fields) Text(n number) string { return string(f.Message(n)) }

func (f Fields) TextMap(n number) map[string]string {
	m := map[string]string{}
	for _, pair := range f.List(n) {
		m[pair.Text(1)] = pair.Text(2)
	}
	return m
}

func (f Fields) Uint(n number) uint64 {
	for v := range f.values(n, protowire.VarintType) {
		u, _ := protowire.ConsumeVarint(v)
		return u
	}
	return 0
}

// Head begins a field whose value has size bytes.
func (f Fields) Head(n number, size int) Fields {
	return protowire.AppendVarint(protowire.AppendTag(f, n, protowire.BytesType), uint64(size))
}

// With appends a message, also an empty one.
func (f Fields) With(n number, m Fields) Fields { return append(f.Head(n, len(m)), m...) }

func (f Fields) WithText(n number, s string) Fields {
	if s == "" {
		return f
	}
	return f.WithTexts(n, s)
}

// WithTexts appends a list. Agents refuse a whole message for one byte that is no UTF-8, and the output of a check may
// have any.
func (f Fields) WithTexts(n number, all ...string) Fields {
	for _, s := range all {
		s = ValidText(s)
		f = append(f.Head(n, len(s)), s...)
	}
	return f
}

func (f Fields) WithUint(n number, u uint64) Fields {
	if u == 0 {
		return f
	}
	return protowire.AppendVarint(protowire.AppendTag(f, n, protowire.VarintType), u)
}

func (f Fields) WithInt(n number, i int) Fields { return f.WithUint(n, uint64(i)) }

func (f Fields) WithBool(n number, b bool) Fields { return f.WithUint(n, protowire.EncodeBool(b)) }

func (f Fields) WithTextMap(n number, m map[string]string) Fields {
	return WithMap(f, n, m, func(s string) Fields { return Fields(ValidText(s)) })
}

// WithMap appends a map in the order of its keys, so that equal maps are equal bytes.
func WithMap[V any](f Fields, n number, m map[string]V, value func(V) Fields) Fields {
	if len(m) == 0 {
		return f
	}
	for _, key := range slices.Sorted(maps.Keys(m)) {
		f = f.With(n, Fields{}.WithText(1, key).With(2, value(m[key])))
	}
	return f
}

// ValidText is a text as it is sent.
func ValidText(s string) string {
	if utf8.ValidString(s) { // several times as fast
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

// WithStruct appends values that came from JSON. A Struct can have all of those.
func (f Fields) WithStruct(n number, values map[string]any) Fields {
	if len(values) == 0 {
		return f
	}
	s, _ := structpb.NewStruct(values)
	p, _ := proto.MarshalOptions{Deterministic: true}.Marshal(s)
	return f.With(n, p)
}

// WithOptional appends a message, unless it is nil.
func (f Fields) WithOptional(n number, m Fields) Fields {
	if m == nil {
		return f
	}
	return f.With(n, m)
}

// WithTime appends a Timestamp.
func (f Fields) WithTime(n number, t time.Time) Fields {
	if t.IsZero() {
		return f
	}
	return f.With(n, Fields{}.WithUint(1, uint64(t.Unix())).WithInt(2, t.Nanosecond()))
}
