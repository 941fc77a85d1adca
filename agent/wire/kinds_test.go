package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/field"
	"concord/internal/msgpack/codec"
)

// uniform is a field.Source that leaves all fields empty (size 0) or none (size 1). Its first number chooses the kind.
type uniform struct {
	size        int
	kind, kinds uint64
}

func (u *uniform) Uint(most uint64) uint64 {
	if u.kinds == 0 {
		u.kinds = most + 1
		return u.kind
	}
	return most * uint64(u.size)
}

func (u *uniform) Int() int64     { return int64(u.size) }
func (u *uniform) Float() float64 { return float64(u.size) }
func (u *uniform) Bool() bool     { return u.size > 0 }
func (u *uniform) Text() string   { return strings.Repeat("x", u.size) }
func (u *uniform) Bytes() []byte  { return append([]byte(nil), u.Text()...) }
func (u *uniform) Len() int       { return u.size }

// eachKind returns a record of each kind, with fields of that size.
func eachKind[T any, P interface {
	*T
	field.Record
}](t *testing.T, size int) (all []T) {
	for kind, kinds := uint64(0), uint64(1); kind < kinds; kind++ {
		var record T
		source := uniform{size: size, kind: kind}
		field.Draw(P(&record), &source)
		all, kinds = append(all, record), source.kinds
	}
	require.Greater(t, len(all), 30)
	return all
}

// TestQueriesOfLaterReleases adds an unknown field to each kind of query. No field is empty, so none is left out.
func TestQueriesOfLaterReleases(t *testing.T) {
	for _, q := range eachKind[catalog.AnyQuery](t, 1) {
		r := codec.Begin(oneMore(AppendQuery([]byte{Version}, q.Query)))
		require.Equal(t, q.Query, readQuery(r))
		require.NoError(t, r.End(), "%T", q.Query)
	}
}

// TestCommandsOfLaterReleases adds an unknown field to each kind of command. TestCommand draws an empty one too seldom.
func TestCommandsOfLaterReleases(t *testing.T) {
	for _, c := range append(eachKind[catalog.AnyCommand](t, 0), eachKind[catalog.AnyCommand](t, 1)...) {
		again, err := DecodeCommand(oneMore(wholeCommand(c.Command)))
		require.NoError(t, err, "does wholeCommand know the last field of %T?", c.Command)
		require.Equal(t, c.Command, again)
	}
}
