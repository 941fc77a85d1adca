package endpoint

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"concord/agent/api/call"
	dnsapi "concord/agent/api/dns"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/health"
)

// nameServer is the agent's DNS, as far as verdicts depend on it.
type nameServer interface {
	// OnlyPassing is dns_config.only_passing. It needs no permission, because DNS responses show it.
	OnlyPassing() bool
	// ExplainDNS says why DNS includes or omits each instance of a name. datacenter counts for the bare name of a service.
	ExplainDNS(ctx context.Context, name, datacenter string, kind uint16) (*dnsapi.Explanation, error)
}

// What a verdict could not take into account.
const (
	unseenNodes = "This token may not read all nodes. Instances on the others are not counted, " +
		"so no service can be called down."
	unseenServices  = "This token may not read all services."
	unseenInstances = "This token may not read all instances of this service."
	unseenChanges   = "There is no leader, so checks are not updated. This is the last known health."
)

// sight says how to judge what the request has read, and what that lacks.
func (q *request) sight() (view health.View, unseen []string) {
	nodes, services := q.hidden()
	if unseen = q.outdated(); nodes {
		unseen = append(unseen, unseenNodes)
	}
	if view = q.view(nodes); services {
		view.Hides, unseen = q.hidesInstances(), append(unseen, unseenServices)
	}
	return view, unseen
}

// maxHiddenLookups bounds the services that one request asks about. Any others count as partly hidden.
const maxHiddenLookups = 100

// hidesInstances returns a health.View.Hides that asks the servers. They tell a client without a token nothing.
func (q *request) hidesInstances() func(service string) bool {
	left := maxHiddenLookups
	return func(service string) bool {
		if left--; left < 0 || q.isAnonymous() {
			return true
		}
		query := &catalog.HealthServiceQuery{Service: service}
		resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: query, Consistency: wire.Stale}})
		return resp.Code != wire.OK || resp.Answer.Filtered
	}
}

func (q *request) isAnonymous() bool {
	rights, err := q.rights()
	return err != nil || rights.Accessor == catalog.AnonymousID
}

// view judges as this agent's DNS does, for any datacenter.
func (q *request) view(partial bool) health.View {
	return health.View{OnlyPassing: q.agent().OnlyPassing(), Partial: partial}
}

// outdated has a sentence if the server that was read has no leader.
func (q *request) outdated() []string {
	if q.call.Meta.Leader == call.NoLeader {
		return []string{unseenChanges}
	}
	return []string{}
}

// hidden tells whether ACLs may hide nodes or services of what the request has read. The servers do not say which of
// the two they dropped, and tell a client without a token nothing, so its rules decide.
func (q *request) hidden() (nodes, services bool) {
	dropped := q.call.Meta.Filtered
	if !q.api.cfg.ACLs {
		return dropped, dropped
	}
	rights, err := q.rights()
	if err != nil {
		return true, true
	}
	nodes, services = rights.NeedAll(acl.Node, acl.Read) != nil, rights.NeedAll(acl.Service, acl.Read) != nil
	switch {
	case dropped && !nodes && !services: // the rules have changed meanwhile
		return true, true
	case dropped, rights.Accessor == catalog.AnonymousID:
		return nodes, services
	}
	return false, false
}

// uiHealth judges the whole datacenter.
func uiHealth(q *request) (any, error) {
	q.call.Pinned = q.has("pinned")
	v, err := q.call.Read(&catalog.OverviewQuery{})
	if err != nil {
		return nil, err
	}
	view, unseen := q.sight()
	nodes := v.([]*catalog.NodeOverview)
	if len(nodes) > 0 { // A token that sees nothing costs the servers nothing more.
		view.Past = health.NewPast(q.checkChanges(""), q.deregistrations("", health.LossWindow))
	}
	sum := view.Summarize(nodes)
	sum.Unseen = unseen
	return sum, nil
}

// judgedServices has the verdicts on all services.
type judgedServices struct {
	Services []*judgedService // the services, the most urgent first
	Unseen   []string         // a sentence for each thing that the verdicts could not take into account
}

type judgedService struct {
	*health.Service
	PeerName string   `json:",omitempty"` // the peer that exports the service
	Tags     []string `json:",omitempty"` // the tags of all its instances
	Nodes    []string // the nodes that have its instances

	InMesh          bool     `json:",omitempty"` // whether it has a sidecar proxy, or joins the mesh natively
	ExternalSources []string `json:",omitempty"` // the programs that have registered its instances, such as nomad
}

// uiHealthServices judges the services of this cluster and of its peers.
func uiHealthServices(q *request) (any, error) {
	peers, err := q.call.Peers()
	if err != nil {
		return nil, err
	}
	peers, all := append([]string{""}, peers...), []catalog.Query{&catalog.PeeringsQuery{}}
	for _, peer := range peers {
		all = append(all, overviewOf(peer))
	}
	if err := q.call.Combine(all...); err != nil {
		return nil, err
	}
	out := &judgedServices{Services: []*judgedService{}}
	for _, peer := range peers {
		v, err := q.call.Read(overviewOf(peer))
		if err != nil {
			return nil, err
		}
		view, nodes := q.view(false), v.([]*catalog.NodeOverview) // a client sees all of a peer, or nothing
		if peer == "" {
			if view, out.Unseen = q.sight(); len(nodes) > 0 {
				view.Past = health.NewPast(q.checkChanges(""), nil)
			}
		}
		out.add(view, nodes, peer)
	}
	slices.SortStableFunc(out.Services, func(a, b *judgedService) int {
		return cmp.Or(a.Status.Compare(b.Status), cmp.Compare(a.Name, b.Name))
	})
	return out, nil
}

func (all *judgedServices) add(view health.View, nodes []*catalog.NodeOverview, peer string) {
	byName := map[string]*judgedService{}
	for _, s := range view.Services(nodes) {
		judged := &judgedService{Service: s, PeerName: peer}
		byName[strings.ToLower(s.Name)], all.Services = judged, append(all.Services, judged)
	}
	for _, o := range nodes {
		for _, i := range o.Services {
			s := byName[strings.ToLower(i.Service)]
			s.Tags, s.Nodes = append(s.Tags, i.Tags...), append(s.Nodes, o.Node.Node)
			s.InMesh = s.InMesh || i.Connect.Native
			if source := i.Meta["external-source"]; source != "" {
				s.ExternalSources = append(s.ExternalSources, source)
			}
			if i.Kind != catalog.KindProxy {
				continue
			}
			if behind := byName[strings.ToLower(i.Proxy.Config().DestinationServiceName)]; behind != nil {
				behind.InMesh = true
			}
		}
	}
	for _, s := range byName {
		slices.Sort(s.ExternalSources)
		s.ExternalSources = slices.Compact(s.ExternalSources)
		slices.Sort(s.Tags)
		s.Tags, s.Nodes = slices.Compact(s.Tags), slices.Compact(s.Nodes)
	}
}

// judgedInstances has the verdicts on one service.
type judgedInstances struct {
	Service   *health.Service   // the verdict on the whole service
	Instances []*judgedInstance // its instances, the most urgent first
	Unseen    []string          // a sentence for each thing that the verdicts could not take into account
}

type judgedInstance struct {
	ID      string   // the ID of the instance
	Node    string   // the node that has it
	Address string   // its address, or that of the node
	Port    int      // its port
	Tags    []string `json:",omitempty"` // its tags
	health.Verdict
}

// uiHealthService judges one service and its instances, from the query that DNS makes.
func uiHealthService(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing service name")
	}
	v, err := q.call.Read(q.ofPeer(&catalog.HealthServiceQuery{Service: q.Arg}))
	if err != nil {
		return nil, err
	}
	list := q.translateWAN(q.call.Datacenter(), v).([]*catalog.CheckServiceNode)
	nodes, services := q.hidden()
	view := q.view(q.call.Meta.Filtered || nodes || services && (len(list) == 0 || q.isAnonymous()))
	switch {
	case q.Params.Get("peer") != "": // The history has no records of a peer's services.
	case len(list) > 0:
		view.Past = health.NewPast(q.checkChanges(q.Arg), nil)
	case !view.Partial:
		view.Past = health.NewPast(nil, q.deregistrations(q.Arg, lossMemory))
	}
	out := &judgedInstances{view.Service(q.Arg, list), make([]*judgedInstance, len(list)), q.outdated()}
	if view.Partial {
		out.Unseen = append(out.Unseen, unseenInstances)
	}
	for n, i := range list {
		out.Instances[n] = &judgedInstance{i.Service.ID, i.Node.Node, cmp.Or(i.Service.Address, i.Node.Address),
			i.Service.Port, i.Service.Tags, health.Judge(i.Checks, view.OnlyPassing).Verdict()}
	}
	slices.SortStableFunc(out.Instances, func(a, b *judgedInstance) int { return a.Status.Compare(b.Status) })
	return out, nil
}

// judgeNodes adds the verdicts on nodes and their instances, if the client asks for them. Consul has none.
func (q *request) judgeNodes(list []*catalog.NodeOverview) []*uiNode {
	out, view := forUI(list), q.view(false)
	if !q.has("verdict") {
		return out
	}
	for n, o := range list {
		own := view.Node(o).Verdict()
		out[n].Verdict, out[n].Statuses = &own, make([]health.Status, 0, len(o.Services))
		for _, j := range view.Instances(o) {
			out[n].Statuses = append(out[n].Statuses, j.Status)
		}
	}
	return out
}

// judgeServices does the same for services. nodes are all that the request has read.
func (q *request) judgeServices(nodes []*catalog.NodeOverview, list iter.Seq[*uiService]) {
	if !q.has("verdict") {
		return
	}
	view, _ := q.sight()
	byName := map[string]*health.Service{}
	for _, s := range view.Services(nodes) {
		byName[strings.ToLower(s.Name)] = s
	}
	for s := range list {
		s.Verdict = byName[strings.ToLower(s.Name)]
	}
}
