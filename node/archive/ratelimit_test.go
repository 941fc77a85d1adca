package archive

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A Consul ends if a snapshot has an entry of a kind that it does not know. So the rate limit is elsewhere.
func TestRateLimitInArchives(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	from.do(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "rate-limit", Name: "global",
		Text: `{"Kind":"rate-limit","Name":"global","Config":{"WriteRate":0,"Priority":true}}`}})
	saved, ignored := save(t, from, ""), ""
	_, err := Read(bytes.NewReader(saved), func(r Record) error {
		require.NotEqual(t, byte(kindConfigEntry), r.Type)
		ignored += r.Ignored()
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, "the rate-limit config entry", ignored)
	done, err := restoreFrom(t.Context(), to, bytes.NewReader(saved), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	all := read[[]*catalog.ConfigEntry](t, to, &catalog.ConfigEntriesQuery{})
	require.Equal(t, read[[]*catalog.ConfigEntry](t, from, &catalog.ConfigEntriesQuery{}), all)
	require.NotZero(t, catalog.Needs(all[0]), "older servers would let nobody delete it")
}
