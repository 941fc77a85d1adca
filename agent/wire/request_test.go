package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// RequestID finds the same number as decoding the whole request, whatever else is in that.
func FuzzRequestID(f *testing.F) {
	for seed := range 40 {
		q := genRequest.Example(seed)
		addSmall(f, AppendRequest(nil, &q))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		id, ok := RequestID(in)
		if q, err := DecodeRequest(in); err == nil {
			require.True(t, ok)
			require.Equal(t, q.ID, id)
		}
	})
}

// A release that knew only one datacenter left the field out.
func TestRequestWithoutDatacenter(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		q := genRequest.Draw(t, "request")
		q.Datacenter, q.Token, q.Prepared, q.Agent, q.Trace, q.Seen, q.Wait, q.Until = "", "", "", "", false, 0, 0, 0
		q.Cluster, q.Write, q.Origin, q.Canceled = "", Write{}, Origin{}, nil
		p := AppendRequest(nil, &q)
		older := bytes.Clone(p[:len(p)-1]) // without the empty text
		require.Equal(t, byte(0x97), older[1])
		older[1]--
		again, err := DecodeRequest(older)
		require.NoError(t, err)
		require.Equal(t, q, again)
	})
}

// A request for a procedure of a later release is forwarded unchanged.
func TestUnknownProcedure(t *testing.T) {
	t.Parallel()
	later := AppendRequest(nil, &Request{Procedure: &RemovePeer{ID: "x"}})
	number := bytes.Index(later, []byte{0x98, 2}) + 1
	later[number] = 99
	q, err := DecodeRequest(later)
	require.NoError(t, err)
	require.IsType(t, &UnknownProcedure{}, q.Procedure)
	require.Equal(t, later, AppendRequest(nil, &q))
}

// addSmall gives the fuzzer an example, unless it is large, because the fuzzer would spend its minutes on shrinking it.
func addSmall(f *testing.F, example []byte) {
	if len(example) < 1000 {
		f.Add(example)
	}
}

func TestCancellationsAreBounded(t *testing.T) {
	t.Parallel()
	_, err := DecodeRequest(AppendRequest(nil, &Request{Canceled: make([]uint64, MaxCanceled)}))
	require.NoError(t, err)
	_, err = DecodeRequest(AppendRequest(nil, &Request{Canceled: make([]uint64, MaxCanceled+1)}))
	require.ErrorContains(t, err, "canceled requests")
}
