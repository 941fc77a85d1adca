package dnsapi

import (
	"math/rand/v2"
	"strings"

	"concord/agent/node/prepared"
	"concord/agent/wire"
)

// prepared answers the name of a prepared query, which may have dots. Around "_name._protocol" (RFC 2782), the protocol
// does not matter.
func (q *query) prepared(labels []string) {
	if n := len(labels) - 1; n > 0 && strings.HasPrefix(labels[0], "_") && strings.HasPrefix(labels[n], "_") {
		labels = append([]string{labels[0][1:]}, labels[1:n]...)
	}
	c := prepared.Client{Datacenter: q.datacenter(), Node: q.cfg.NodeName, Address: q.client, Seed: rand.Uint64()}
	if o := q.req.IsEdns0(); o != nil {
		if s := subnet(o); s != nil {
			c.Address, q.ecsScope = s.Address.String(), s.SourceNetmask
		}
	}
	found, resp, err := prepared.Execute(q.ask, strings.Join(labels, "."), c)
	if resp.Code != wire.OK {
		q.failed(resp)
		return
	}
	if err == nil && len(found.Nodes) == 0 && found.Failure != nil {
		q.failed(found.Failure)
		return
	}
	if err != nil || len(found.Nodes) == 0 {
		q.missingQuery(labels)
		return
	}
	q.dc, q.peer = found.Datacenter, found.PeerName // the names of its nodes say so
	if q.dc == q.cfg.Datacenter {
		q.dc = ""
	}
	ttl, given := found.Query.DNS.Lifetime()
	if !given {
		ttl = q.cfg.serviceTTL(found.Query.Service.Service)
	}
	q.sorted = true
	q.show(found.Nodes, ttl)
}

// ask makes a request for a query that runs.
func (q *query) ask(datacenter string, req *wire.Request) *wire.Response {
	if datacenter == "" {
		datacenter = q.dc
	}
	if q.running = req.Prepared; req.Read != nil {
		q.failoverFrom = req.Read.FailoverFrom
		return q.fetch(datacenter, req.Read.Query)
	}
	req.Datacenter, req.Timeout, req.Origin = datacenter, q.cfg.QueryTimeout, q.origin()
	return q.backend.Do(q.s.deadline(), req)
}
