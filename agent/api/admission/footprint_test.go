package admission

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// What a result takes in memory grows with what it has, whatever its type.
func TestFootprint(t *testing.T) {
	t.Parallel()
	entry := &catalog.DirEntry{Value: make([]byte, 1000)}
	for _, c := range []struct {
		result any
		want   int
	}{
		{nil, 0}, {entry, 0}, {true, 0}, {(*catalog.NodeServices)(nil), 0},
		{[]*catalog.DirEntry{entry, entry}, 2 * (keySize + 1000)},
		{&catalog.TxnAnswer{Results: []catalog.TxnResult{{KV: entry}, {}}}, keySize + 1000},
		{[]string{"a", "b"}, 2 * keySize},
		{&catalog.NodeServices{Services: map[string]*catalog.NodeService{"a": nil, "b": nil}}, 2 * EntrySize},
		{[]*catalog.Node{{}, {}}, 2 * EntrySize},
		{map[string][]string{"a": nil, "b": nil}, 2 * EntrySize},
		{[]*catalog.HealthCheck{{Output: "12345"}, {Notes: "678"}}, 2*EntrySize + 8},
		{[]*catalog.CheckServiceNode{{Checks: []*catalog.HealthCheck{{Output: "12"}}}}, 3*EntrySize + 2},
		{[]*catalog.NodeOverview{{Services: []*catalog.NodeService{{}}, Checks: []*catalog.HealthCheck{{}}}}, 3 * EntrySize},
	} {
		require.Equal(t, c.want, Footprint(c.result), "%T", c.result)
	}
}
