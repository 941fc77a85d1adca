package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"concord/catalog"
	"concord/catalog/filter"
)

// increment is the answer to a list with the parameter since. docs/streams.md says how to use it.
type increment struct {
	Index   uint64 // of the state that the answer shows: the next since and index
	Since   uint64 // as the client asked; 0: Changed is the whole list
	Changed any
	Removed []catalog.Removed
}

// since reads what has changed in a list after the index in the parameter.
func (q *request) since(what catalog.Query, f *filter.Filter) (any, error) {
	index, err := strconv.ParseUint(q.params.Get("since"), 10, 64)
	if err != nil {
		return nil, badRequest("Invalid since: expected the Index of an earlier response, or 0")
	}
	for _, other := range []string{"near", "cached", "peer"} {
		if q.has(other) {
			return nil, badRequest("Cannot specify ?since with ?%s: changes have no order, and only servers know them", other)
		}
	}
	v, err := q.read(&catalog.SinceQuery{Query: what, Since: index})
	if err != nil {
		return nil, err
	}
	changes := v.(*catalog.Changes).Choose(func(list any) any { return q.translateWAN(q.datacenter(), f.Apply(list)) })
	out := &increment{Index: max(1, q.applied), Since: changes.Since, Changed: changes.Changed, Removed: changes.Removed}
	if out.Removed == nil {
		out.Removed = []catalog.Removed{}
	}
	q.w.Header()["X-Consul-Index"] = []string{strconv.FormatUint(out.Index, 10)}
	if q.has("pretty") {
		return out, nil
	}
	return alreadyAnswered{}, out.send(q)
}

// send answers as reply does with a list: it sends the list while it encodes it.
func (i *increment) send(q *request) error {
	a := sender{q: q, b: newBuffer()}
	defer freeBuffer(a.b)
	q.w.Header()["Content-Type"] = typeJSON
	fmt.Fprintf(a.b, `{"Index":%d,"Since":%d,"Changed":`, i.Index, i.Since)
	err := a.encode(i.Changed)
	removed, _ := json.Marshal(i.Removed) // names can always be encoded
	switch {
	case err != nil && a.sent:
		panic(http.ErrAbortHandler) // this tells net/http that the body must not look complete
	case err != nil:
		return err
	}
	fmt.Fprintf(a.b, `,"Removed":%s}`, removed)
	if !a.sent {
		setLength(q.w.Header(), a.b.Len())
	}
	_ = a.send() // who does not read it does not wait for it
	return nil
}
