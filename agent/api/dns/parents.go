package dnsapi

import (
	"slices"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
)

// A name with dots has names above it. These parents have no records, but must exist: see query.empty.

// missingNode answers for a name that no node has.
func (q *query) missingNode(name string) {
	if value, ok := q.read(&catalog.AddressQuery{Below: name}); ok && value.(*catalog.NodeServices) == nil {
		q.missing()
	}
}

// missingQuery answers for a name for which no prepared query finds an instance. "_tcp" may have any "_name", and
// "b._tcp" is above "_a.b._tcp" (RFC 2782).
func (q *query) missingQuery(labels []string) {
	if n := len(labels) - 1; strings.HasPrefix(labels[n], "_") {
		if labels = labels[:n]; n == 0 {
			return
		}
	}
	name := strings.Join(labels, ".")
	below := func(p *catalog.PreparedQuery) bool { return catalog.IsBelow(p.Name, name) }
	q.running, q.failoverFrom = "", "" // the client's own token counts
	switch resp := q.fetch(q.dc, &catalog.FindQuery{Below: name}); {
	case resp.Code == wire.Denied:
		q.missing()
	case resp.Code != wire.OK || resp.Answer == nil:
		q.failed(resp)
	case !slices.ContainsFunc(resp.Answer.Value.([]*catalog.PreparedQuery), below):
		q.missing()
	}
}
