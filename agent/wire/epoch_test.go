package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// The answer about one key keeps its epoch, also if parts of that are zero.
func TestEpochOfAKey(t *testing.T) {
	t.Parallel()
	for _, e := range []*catalog.DirEntry{nil, {Key: "k", Value: []byte("v")}} {
		for _, epoch := range []catalog.Epoch{{}, {Cluster: 1 << 63}, {Restore: 7}, {Cluster: 3, Restore: 700}} {
			a := &catalog.Answer{Value: e, Index: 701, Epoch: epoch}
			resp, err := DecodeResponse(AppendResponse(nil, &Response{Answer: a}))
			require.NoError(t, err)
			require.Equal(t, a, resp.Answer)
		}
	}
}
