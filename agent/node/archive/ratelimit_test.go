package archive

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A Consul ends if a snapshot has an entry of a kind that it does not know. So the rate limits are elsewhere.
func TestRateLimitInArchives(t *testing.T) {
	t.Parallel()
	for what, e := range map[string]catalog.ConfigEntry{
		"the rate-limit config entry": {Kind: "rate-limit", Name: "global",
			Text: `{"Kind":"rate-limit","Name":"global","Config":{"WriteRate":0,"Priority":true}}`},
		"control-plane-request-limit config entries": {Kind: "control-plane-request-limit", Name: "a",
			Text: `{"Kind":"control-plane-request-limit","Name":"a","Mode":"enforcing","ReadRate":5}`},
	} {
		from, to := newCluster(t), newCluster(t)
		from.do(&catalog.WriteConfigEntry{Entry: e})
		saved, ignored := save(t, from, ""), ""
		_, err := Read(bytes.NewReader(saved), func(r Record) error {
			require.NotEqual(t, byte(kindConfigEntry), r.Type)
			ignored += r.Ignored()
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, what, ignored)
		done, err := restoreFrom(t.Context(), to, bytes.NewReader(saved), "")
		require.NoError(t, err)
		require.Empty(t, done.Missing)
		all := read[[]*catalog.ConfigEntry](t, to, &catalog.ConfigEntriesQuery{})
		require.Equal(t, read[[]*catalog.ConfigEntry](t, from, &catalog.ConfigEntriesQuery{}), all)
		require.NotZero(t, catalog.Needs(all[0]), "older servers would let nobody delete it")
	}
}
