package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// A prepared query may have a token. A client that runs the query sees the instances of its service with the rights of
// that token. Only the servers know it: a client names the query, and the server that answers finds the token.

// ForQuery returns the client as it counts for one query. The token of a prepared query only counts for the instances.
func (c Client) ForQuery(q Query) Client {
	name := c.Prepared
	c.Prepared, c.Service = "", ""
	if near, ok := q.(*NearQuery); ok {
		q = near.Query
	}
	if instances, ok := q.(*HealthServiceQuery); ok && name != "" {
		c.Prepared, c.Service = name, instances.Service
	}
	return c
}

// tokenOf is whose rights count for a client.
func (r *reader) tokenOf(c Client) string {
	if c.Prepared == "" {
		return c.Token
	}
	return cmp.Or(r.queryFor(c.Prepared).TokenFor(c, ""), c.Token)
}

// TokenFor returns the Fingerprint of the query's token if it counts for a client from ForQuery, and otherwise nothing.
// failover is the datacenter that the client asks; empty: the one that stores the query. q may be nil.
func (q *PreparedQuery) TokenFor(c Client, failover string) string {
	if q == nil || q.Token == "" {
		return ""
	}
	q, err := q.Render(c.Prepared)
	if err != nil || !strings.EqualFold(q.Service.Service, c.Service) || failover != "" && !q.failsOverTo(failover) {
		return ""
	}
	return Fingerprint(q.Token)
}

func (q *PreparedQuery) failsOverTo(datacenter string) bool {
	f := &q.Service.Failover
	return f.NearestN > 0 || slices.Contains(f.Datacenters, datacenter) ||
		slices.Contains(f.Targets, QueryFailoverTarget{Datacenter: datacenter})
}
