package endpoint

import (
	"slices"

	"concord/agent/api/call"
	"concord/catalog"
	"concord/catalog/acl"
)

// Some responses are about a few services, whose names come from other reads. They read only these services.

// readFunc reads the catalog.
type readFunc func(catalog.Query) (any, error)

// combinePlanned is Combine for such a response. plan makes the reads that name the services, and returns the further
// queries. The handler must repeat all of these reads, or the index of its response would end each later wait at once.
func (q *request) combinePlanned(plan func(readFunc) ([]catalog.Query, error)) error {
	if q.call.MinIndex == 0 {
		return q.call.Combine()
	}
	var all []catalog.Query
	watch := func(what catalog.Query) {
		same := func(other catalog.Query) bool { return slices.Equal(catalog.Topics(other), catalog.Topics(what)) }
		if !slices.ContainsFunc(all, same) {
			all = append(all, what)
		}
	}
	further, err := plan(func(what catalog.Query) (any, error) {
		resp := q.call.Peek(what)
		if err := call.ErrorOf(resp); err != nil {
			q.call.Meta.NoteFailedRead()
			return nil, err
		}
		if watch(what); resp.Applied < q.call.MinIndex { // the client may know of services that this server does not
			watch(&catalog.OverviewQuery{})
		}
		return resp.Answer.Value, nil
	})
	if err != nil {
		return err
	}
	return q.call.Combine(append(all, further...)...)
}

// overviewOfServices asks for some services with their proxies. Without a name, it asks for everything.
func overviewOfServices(names []string) *catalog.OverviewQuery {
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) > catalog.MaxOverviewServices {
		names = nil
	}
	return &catalog.OverviewQuery{Services: names}
}

// readServices returns at least the instances of some services and their proxies, with their nodes and checks.
func (q *request) readServices(names []string) ([]*catalog.NodeOverview, error) {
	if len(names) == 0 {
		return nil, nil
	}
	v, err := q.call.Read(overviewOfServices(names))
	list, _ := v.([]*catalog.NodeOverview)
	return list, err
}

// noteHidden reports the response as filtered if the client may not see some node or service of the datacenter. A
// hidden instance may be a neighbour, and verdicts say that they are partial.
func (q *request) noteHidden() error {
	if !q.api.cfg.ACLs {
		return nil
	}
	rights, err := q.rights()
	if err != nil {
		q.call.Meta.NoteFailedRead() // as if the catalog had refused the token
		return err
	}
	if rights.NeedAll(acl.Service, acl.Read) != nil {
		_, err = q.call.Read(&catalog.ServicesQuery{})
	}
	if err == nil && !q.call.Meta.Filtered && rights.NeedAll(acl.Node, acl.Read) != nil {
		_, err = q.call.Read(&catalog.NodesQuery{})
	}
	return err
}
