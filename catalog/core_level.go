package catalog

import (
	"reflect"

	"concord/catalog/level"
)

// QueryLevel is the format level of the first release that answers a query correctly.
//
// An earlier release skips the fields that it does not know. Most of these only save work, or ask for something that
// it does not have. A field without which the answer would be wrong needs a line here.
func QueryLevel(q Query) uint8 {
	needs := level.OfQuery(queries.byType[reflect.TypeOf(q)])
	switch q := q.(type) {
	case *KVListQuery:
		if q.Exact {
			return SinceShownTTLs
		}
	case *PastQuery:
		if q.Exact {
			return SinceShownTTLs
		}
	case *NearQuery:
		return max(needs, QueryLevel(q.Query))
	case *SinceQuery:
		return max(needs, QueryLevel(q.Query))
	case *PeerQuery:
		return max(needs, QueryLevel(q.Query))
	}
	return needs
}
