package endpoint

import (
	"strconv"

	"concord/catalog"
	"concord/catalog/filter"
)

// Increment is the response to a list with the parameter since. docs/streams.md says how to use it.
type Increment struct {
	Index   uint64 // of the state that the response shows: the next since and index
	Since   uint64 // as the client asked; 0: Changed is the whole list
	Changed any
	Removed []catalog.Removed
}

// since reads what has changed in a list after the index in the parameter.
func (q *request) since(what catalog.Query, f *filter.Filter) (any, error) {
	index, err := strconv.ParseUint(q.Params.Get("since"), 10, 64)
	if err != nil {
		return nil, BadRequest("Invalid since: expected the Index of an earlier response, or 0")
	}
	for _, other := range []string{"near", "cached", "peer"} {
		if q.has(other) {
			return nil, BadRequest("Cannot specify ?since with ?%s: changes have no order, and only servers know them",
				other)
		}
	}
	v, err := q.call.Read(&catalog.SinceQuery{Query: what, Since: index})
	if err != nil {
		return nil, err
	}
	changes := v.(*catalog.Changes).Choose(func(list any) any {
		return q.translateWAN(q.call.Datacenter(),
			f.Apply(list))
	})
	out := &Increment{Index: max(1, q.call.Meta.Applied), Since: changes.Since, Changed: changes.Changed,
		Removed: changes.Removed}
	if out.Removed == nil {
		out.Removed = []catalog.Removed{}
	}
	q.call.Meta.SetIndex(out.Index)
	return out, nil
}
