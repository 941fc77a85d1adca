package archive

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/entry"
)

func markersOf(t *testing.T, c *cluster) (keys []string) {
	all := recordsOf(t, bytes.NewReader(save(t, c, "")))
	for _, r := range append(all[kindIndex], all[kindMetadata]...) {
		v, err := r.Decode()
		require.NoError(t, err)
		require.NotZero(t, v.(map[string]any)["Value"])
		require.Empty(t, r.Ignored())
		keys = append(keys, v.(map[string]any)["Key"].(string))
	}
	return keys
}

func TestMarkersForConsul(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.do(&catalog.StartACL{Tokens: []catalog.Token{{AccessorID: catalog.AnonymousID, SecretID: catalog.AnonymousSecret}}})
	require.Empty(t, markersOf(t, c), "the bootstrap is open")
	c.do(&catalog.StartACL{Closed: true})
	require.Equal(t, []string{"acl-token-bootstrap"}, markersOf(t, c), "it stays closed without any token")

	restoreFile(t, c, consul1_22)
	want := []string{"acl-token-bootstrap", "connect-ca-builtin-serial", "intention-format"}
	require.Equal(t, want, markersOf(t, c))
	later := catalog.ConfigEntry{Kind: "exported-services", Name: "default", Text: `{"Kind":"exported-services","Name":"default"}`}
	require.Empty(t, c.do(&catalog.WriteConfigEntry{Entry: later}).Err)
	require.Equal(t, append(want, "virtual-ips", "virtual-ips-term-gateway"), markersOf(t, c))

	done, err := restoreFrom(context.Background(), c, bytes.NewReader(save(t, c, "")), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	require.False(t, done.OfConsul())
	require.Empty(t, read[[]*catalog.ConfigEntry](t, c, &catalog.ConfigEntriesQuery{Kind: entry.Bound}))
}

func TestUnsetPointersOfConsulStayUnset(t *testing.T) {
	t.Parallel()
	for kind, text := range map[string]string{"service-defaults": `{"MaxRequestHeadersKB":%d}`,
		"api-gateway": `{"Listeners":[{"MaxRequestHeadersKB":%d}]}`} {
		for _, size := range []int{0, 96} {
			record := appendConfigEntry(nil, &catalog.ConfigEntry{Kind: kind, Name: "a", Text: fmt.Sprintf(text, size)})
			require.Equal(t, size != 0, bytes.Contains(record, []byte("MaxRequestHeadersKB")), kind)
		}
	}
}
