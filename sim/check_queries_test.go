package sim

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/catalog"
)

// uncheckedQueries says why checkedQueries lacks a kind of query that has topics.
var uncheckedQueries = map[string]string{
	"NearQuery":          "it only sorts another result, and moving coordinates must wake nobody",
	"SinceQuery":         "it has the index and topics of another query, and the check 'copies' follows its results",
	"HistoryQuery":       "its watchers wait for new records, and not for old ones to expire",
	"InitialTokensQuery": "only servers read it, and they neither watch nor cache it",
}

func TestEachKindOfQueryIsSeenToChange(t *testing.T) {
	long(t)
	t.Parallel()
	coverage := presetSeed{"upkeep", 1}.report(t).Stats.Coverage
	for _, q := range catalog.Queries() {
		if peer, ok := q.(*catalog.PeerQuery); ok {
			peer.Query = &catalog.NodesQuery{}
		}
		if reason := uncheckedQueries[reflect.TypeOf(q).Elem().Name()]; reason != "" {
			assert.Zero(t, coverage[changedResult(q)], "%T is checked: delete its line in uncheckedQueries", q)
		} else if len(catalog.Topics(q)) > 0 { // others can neither be watched nor cached
			assert.Positive(t, coverage[changedResult(q)],
				"add a %T to check_queries.go, and a write that changes its result to actor_editor.go", q)
		}
	}
}
