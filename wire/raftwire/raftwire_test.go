package raftwire

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
	"concord/raft"
)

func Example() {
	p := Append(nil, &raft.Message{From: "a", To: "b", Term: 7})
	m, err := Decode(p)
	fmt.Println(m.From, m.To, m.Term, err)
	_, err = Decode(p[:5])
	fmt.Println(err != nil)
	// Output:
	// a b 7 <nil>
	// true
}

func TestTestimony(t *testing.T) {
	t.Parallel()
	had := raft.Position{Index: 300, Term: 2}
	for _, m := range []raft.Message{
		{Type: raft.MsgWitness, From: "a", To: "b", Reached: had},
		{Type: raft.MsgAppend, From: "a", To: "b", Disks: []raft.Reach{{ID: "a", Position: had}, {ID: "b"}}},
	} {
		p := Append(nil, &m)
		decoded, err := Decode(p)
		require.NoError(t, err)
		require.Equal(t, m, decoded)
		_, err = Decode(p[:len(p)-1])
		require.Error(t, err)
	}
}

// The tests of package wire cover whole messages. This one adds an unknown field to the records inside.
func TestOfLaterReleases(t *testing.T) {
	t.Parallel()
	extended := func(record []byte) *reader {
		record[0]++ // the length of a short array
		return codec.Begin(msgpack.AppendString(append([]byte{codec.Version}, record...), "later"))
	}
	config := &raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "here"}}, Cluster: "c"}
	r := extended(appendConfig(nil, config))
	require.Equal(t, config, readConfig(r))
	require.NoError(t, r.End())
	for _, e := range []raft.Entry{{Term: 1, Index: 2, Data: []byte("x")}, {Type: raft.EntryConfig, Config: config}} {
		r := extended(appendEntry(nil, &e))
		require.Equal(t, e, readEntry(r))
		require.NoError(t, r.End())
	}
}
