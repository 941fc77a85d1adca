package endpoint

import (
	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// usage counts what a datacenter has.
type usage struct {
	Nodes, Services, ServiceInstances uint64
	ConnectServiceInstances           map[string]uint64
	BillableServiceInstances          uint64
}

func usageOf(u *catalog.Usage) usage {
	mesh := map[string]uint64{"connect-native": u.Native}
	for _, kind := range words("connect-proxy mesh-gateway terminating-gateway ingress-gateway api-gateway") {
		mesh[kind] = u.Kinds[kind]
	}
	return usage{u.Nodes, u.Services, u.Instances, mesh, u.Billable}
}

// countUsage counts nodes, services and instances, with ?global those of all datacenters.
func countUsage(q *request) (any, error) {
	global, err := q.flag("global")
	if err != nil {
		return nil, err
	}
	all := []string{q.call.Datacenter()}
	if global {
		if all, err = q.allDatacenters(); err != nil {
			return nil, err
		}
	}
	counts := map[string]usage{}
	var last *wire.Response
	err = q.forDatacenters(all, &catalog.UsageQuery{}, func(dc string, resp *wire.Response) {
		counts[dc], last = usageOf(resp.Answer.Value.(*catalog.Usage)), resp
	})
	if err != nil {
		return nil, err
	}
	return map[string]any{"Usage": counts, "Index": last.Answer.Index, "LastContact": last.LastContact,
		"KnownLeader":      last.KnownLeader,
		"ConsistencyLevel": last.Consistency.String(), "NotModified": false, "Backend": 0,
		"ResultsFilteredByACLs": false}, nil
}

// forDatacenters reads the same in some datacenters, one after the other. The metadata is that of the last response.
func (q *request) forDatacenters(datacenters []string, what catalog.Query, take func(string, *wire.Response)) error {
	for _, dc := range datacenters {
		q.call.InDatacenter(dc)
		resp := q.call.Query(what)
		if err := call.ErrorOf(resp); err != nil {
			q.call.Meta.NoteFailedRead()
			return err
		}
		q.call.NoteRead(resp)
		take(dc, resp)
	}
	return nil
}
