package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// The answer about one key has an encoder of its own, which must not lose the epoch.
func TestEpochOfAKey(t *testing.T) {
	t.Parallel()
	for _, e := range []*catalog.DirEntry{nil, {Key: "k", Value: []byte("v")}} {
		for _, epoch := range []catalog.Epoch{{}, {Cluster: 1 << 63}, {Restore: 7}, {Cluster: 3, Restore: 700}} {
			a := &catalog.Answer{Value: e, Index: 701, Epoch: epoch}
			require.Equal(t, appendRecord(nil, a), appendAnswer(nil, a))
			resp, err := DecodeResponse(AppendResponse(nil, &Response{Answer: a}))
			require.NoError(t, err)
			require.Equal(t, a, resp.Answer)
		}
	}
}
