package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// A replica gets only the kinds that all its servers know, and its digest is that of a state without the others.
func TestReplicasGetTheKindsThatTheyKnow(t *testing.T) {
	t.Parallel()
	primary, without := newMachine(), newMachine()
	for _, m := range []*machine{primary, without} {
		m.apply(t, 1, &WriteConfigEntry{Entry: ConfigEntry{Kind: entry.KindRateLimit, Name: "global", Text: `{}`}})
	}
	primary.apply(t, 2, &WriteConfigEntry{Entry: ConfigEntry{Kind: entry.KindRequestLimit, Name: "a", Text: `{}`}})
	for knows, entries := range map[uint8]int{0: 1, sinceRequestLimit - 1: 1, sinceRequestLimit: 2} {
		q := &ConfigChangesQuery{Digest: true, Knows: knows}
		got := primary.run(t, q)
		require.Len(t, got.Value.(*ConfigChanges).Entries, entries)
		require.Len(t, got.Value.(*ConfigChanges).There, entries)
		require.Equal(t, entries == 1, got.Digest == without.run(t, q).Digest)
	}
}
