package msgpack

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	other "github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// For each code, another implementation finds the same end of the value.
func TestHeads(t *testing.T) {
	t.Parallel()
	for code := range 256 {
		h := HeadOf(byte(code))
		require.Equal(t, msgpcode.IsExt(byte(code)), h.Extension, "%#x", code)
		p := make([]byte, 1024)
		p[h.countSize] = 3 // the last byte of the count
		if h.countSize > 1 {
			p[h.countSize-1] = 1
		}
		p[0] = byte(code)
		theirs, ours := bytes.NewReader(p), Reader{P: p}
		err := other.NewDecoder(theirs).Skip()
		require.Equal(t, err != nil, h.Size == 0, "%#x", code)
		if ours.Skip(1); err == nil {
			require.Len(t, ours.P, theirs.Len(), "%#x", code)
		}
	}
}
