package endpoint

import (
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/filter"
)

func catalogNodes(q *request) (any, error) {
	return list[*catalog.Node](q, q.near(&catalog.NodesQuery{NodeMeta: q.nodeMeta()}))
}

// healthNode is also a readiness probe that works with every release. With ?ready it is /v1/agent/ready. A release that
// lacks that route ignores the parameter, and makes a read that waits for a leader, and with ?voter for its vote.
func healthNode(q *request) (any, error) {
	if ready, err := q.flag("ready"); err != nil {
		return nil, err
	} else if ready {
		return readReadiness(q)
	}
	voter, err := q.flag("voter")
	if err != nil {
		return nil, err
	}
	checks, err := listNamed[*catalog.HealthCheck](q, "node name", &catalog.NodeChecksQuery{Node: q.Arg})
	if err != nil || !voter {
		return checks, err
	}
	votes, err := q.agent().Votes(q.ctx(), q.call.Meta.Applied)
	if err == nil && !votes {
		err = call.NewError(http.StatusServiceUnavailable,
			"This agent is not a voter, or has not caught up with the leader")
	}
	return checks, err
}

func healthChecks(q *request) (any, error) {
	return listNamed[*catalog.HealthCheck](q, "service name",
		q.near(&catalog.ServiceChecksQuery{Service: q.Arg, NodeMeta: q.nodeMeta()}))
}

func healthState(q *request) (any, error) {
	return listNamed[*catalog.HealthCheck](q, "check state",
		q.near(&catalog.StateChecksQuery{State: q.Arg, NodeMeta: q.nodeMeta()}))
}

// list reads a list of Ts and filters it.
func list[T any](q *request, what catalog.Query) (any, error) {
	f, err := q.filterOf(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	if what = q.ofPeer(what); q.has("since") {
		return q.since(what, f)
	}
	v, err := q.call.Read(what)
	if err != nil {
		return nil, err
	}
	return q.translateWAN(q.call.Datacenter(), f.Apply(v)), nil
}

// filterOf compiles the filter of a read. The read refuses a bad one at once, and not only when it has waited.
func (q *request) filterOf(elements reflect.Type) (*filter.Filter, error) {
	f, err := q.filter(elements)
	if err != nil {
		q.call.Meta.NoteFailedRead()
	}
	return f, err
}

// ofPeer asks about what another cluster shows, if the client names one.
func (q *request) ofPeer(what catalog.Query) catalog.Query {
	if peer := q.Params.Get("peer"); peer != "" {
		return &catalog.PeerQuery{Peer: peer, Query: what}
	}
	return what
}

// listNamed reads a list about the thing in the path.
func listNamed[T any](q *request, what string, query catalog.Query) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing %s", what)
	}
	return list[T](q, query)
}

// catalogServices lists services with their tags. A filter and ?node-meta choose among the instances that the client
// may see, so they test nothing of other nodes.
func catalogServices(q *request) (any, error) {
	q.call.Cacheable = true
	f, err := q.filterOf(reflect.TypeFor[*catalog.ServiceNode]())
	if err != nil {
		return nil, err
	}
	meta := q.nodeMeta()
	if f == nil && meta == nil {
		return q.call.Read(q.ofPeer(&catalog.ServicesQuery{}))
	}
	v, err := q.call.Read(q.ofPeer(&catalog.InstancesQuery{NodeMeta: meta}))
	if err != nil {
		return nil, err
	}
	wanted := map[string][]string{}
	for _, i := range f.Apply(v).([]*catalog.ServiceNode) {
		wanted[i.ServiceName] = append(wanted[i.ServiceName], i.ServiceTags...)
	}
	for name, tags := range wanted {
		slices.Sort(tags)
		wanted[name] = append([]string{}, slices.Compact(tags)...)
	}
	return wanted, nil
}

func catalogRegister(q *request) (any, error) {
	type RegisterRequest struct { // errors name the type as in Consul
		catalog.Register
		catalog.RaftIndex // of a record that the client has read
		unusedToken
		PeerName string
	}
	var body RegisterRequest
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.PeerName != "" {
		return nil, &userError{catalog.ErrPeerName.Error()}
	}
	c := body.Register
	if slices.Contains(c.Checks, nil) {
		return nil, BadRequest("Request decode failed: Checks has a null")
	}
	if err := q.checkInstance(c.Node, c.Service); err != nil {
		return nil, err
	}
	q.call.InDatacenter(c.Datacenter)
	c.Datacenter = q.call.Datacenter()
	_, err := q.write(&c)
	return true, err
}

func catalogDeregister(q *request) (any, error) {
	var body struct {
		catalog.Deregister
		unusedToken
		Address  string // old clients send it, and nothing ever read it
		PeerName string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.PeerName != "" {
		return nil, BadRequest("PeerName cannot be deregistered: remove the service from the peer's exported-services")
	}
	q.call.InDatacenter(body.Datacenter)
	_, err := q.write(&body.Deregister)
	return true, err
}

// listDatacenters lists the datacenters that the servers of this one know, nearest first.
func listDatacenters(q *request) (any, error) {
	q.call.RemoteDC, q.call.Cacheable = "", q.call.Hash == "" && !q.has("hash")
	r, err := q.awaitProcedure(&wire.Datacenters{})
	if err != nil {
		return nil, err
	}
	return r.Datacenters, nil
}

// allDatacenters are those that the servers know, as a part of another response.
func (q *request) allDatacenters() ([]string, error) {
	q.call.RemoteDC = ""
	r, err := q.procedure(&wire.Datacenters{})
	if err != nil {
		return nil, err
	}
	return r.Datacenters, nil
}

func catalogService(q *request) (any, error) {
	return q.serviceNodes(false)
}

// serviceNodes lists the instances of a service, or those that serve it in the mesh.
func (q *request) serviceNodes(mesh bool) (any, error) {
	merged, err := q.flag("merge-central-config")
	if err != nil {
		return nil, err
	}
	q.call.Cacheable = true
	return listNamed[*catalog.ServiceNode](q, "service name", q.near(&catalog.ServiceNodesQuery{Service: q.Arg,
		Tags: q.Params["tag"], NodeMeta: q.nodeMeta(), Mesh: mesh, Merged: merged}))
}

// node reads the node in the path, with the services that the filter chooses; nil if there is none.
func (q *request) node(merged bool) (*catalog.NodeServices, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing node name")
	}
	f, err := q.filterOf(reflect.TypeFor[*catalog.NodeService]())
	if err != nil {
		return nil, err
	}
	v, err := q.call.Read(q.ofPeer(&catalog.NodeServicesQuery{Node: q.Arg, Merged: merged}))
	if err != nil {
		return nil, err
	}
	n := v.(*catalog.NodeServices)
	if n == nil {
		return nil, nil
	}
	n = &catalog.NodeServices{Node: n.Node, Services: f.Apply(n.Services).(map[string]*catalog.NodeService)}
	return q.translateWAN(q.call.Datacenter(), n).(*catalog.NodeServices), nil
}

// catalogNode returns null for a missing node, as Consul does.
func catalogNode(q *request) (any, error) {
	return q.node(false)
}

func catalogNodeServices(q *request) (any, error) {
	merged, err := q.flag("merge-central-config")
	if err != nil {
		return nil, err
	}
	n, err := q.node(merged)
	if err != nil || n == nil {
		return &catalog.NodeServiceList{}, err
	}
	byID := func(a, b *catalog.NodeService) int { return strings.Compare(a.ID, b.ID) }
	list := slices.SortedFunc(maps.Values(n.Services), byID)
	hidden := q.call.Meta.Filtered
	if list == nil && (hidden || q.Params.Get("filter") != "") { // Consul says null only for a node without services
		list = []*catalog.NodeService{}
	}
	return &catalog.NodeServiceList{Node: n.Node, Services: list}, nil
}

// catalogConnect lists the instances that serve a service in the mesh.
func catalogConnect(q *request) (any, error) {
	return q.serviceNodes(true)
}

func healthService(q *request) (any, error) {
	return q.checkedInstances(&catalog.HealthServiceQuery{Service: q.Arg, Tags: q.Params["tag"],
		NodeMeta: q.nodeMeta()})
}

func healthConnect(q *request) (any, error) {
	return q.checkedInstances(&catalog.HealthServiceQuery{Service: q.Arg, Tags: q.Params["tag"], NodeMeta: q.nodeMeta(),
		Mesh: true, Strict: true})
}

// healthIngress lists the gateways that let connections to a service in from outside.
func healthIngress(q *request) (any, error) {
	return q.checkedInstances(&catalog.HealthServiceQuery{Service: q.Arg, Tags: q.Params["tag"], NodeMeta: q.nodeMeta(),
		Ingress: true})
}

// listGatewayServices lists the services that a gateway leads to.
func listGatewayServices(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing gateway name")
	}
	q.call.Cacheable = true
	return q.call.Read(&catalog.GatewayServicesQuery{Gateway: q.Arg})
}

// checkedInstances reads instances with their checks.
func (q *request) checkedInstances(what *catalog.HealthServiceQuery) (any, error) {
	passing, err := q.flag("passing")
	if err != nil {
		return nil, err
	}
	merged, err := q.flag("merge-central-config")
	if err != nil {
		return nil, err
	}
	q.call.Cacheable, what.PassingOnly, what.Merged = true, passing, merged
	v, err := listNamed[*catalog.CheckServiceNode](q, "service name", q.near(what))
	streams := !merged && !q.has("since") && (q.call.MinIndex > 0 || q.call.UsesCache()) && q.Params.Get("near") == ""
	if err == nil && streams && !what.Ingress && !q.call.Caller.Relayed {
		// Consul's agents follow a stream here, which does not say whether there is a leader.
		q.call.Meta.Backend, q.call.Meta.Leader = call.Streaming, call.NoLeader
	}
	return v, err
}
