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
