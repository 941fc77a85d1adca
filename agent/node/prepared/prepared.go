// Package prepared runs prepared queries (https://developer.hashicorp.com/consul/api-docs/query): it finds the query,
// asks for the instances of its service, and asks other datacenters if there are none.
//
// It only makes requests that any agent can make. So HTTP, DNS and the simulator run the same code.
package prepared

import (
	"errors"
	"slices"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// maxFailovers bounds the datacenters that one run asks.
const maxFailovers = 32

// Ask makes a request in a datacenter; empty: the one that keeps the query.
type Ask func(datacenter string, req *wire.Request) *wire.Response

var (
	// ErrNotFound is returned if no query answers a name.
	ErrNotFound = errors.New("Query not found")
	// ErrTemplateID is returned for the ID of a template, because its variables need a name.
	ErrTemplateID = errors.New("prepared query templates can only be resolved up by name, not by ID")
)

// Client says who runs a query, and what the client wants beside it.
type Client struct {
	Datacenter  string // that keeps the query
	Node        string // of the agent that was asked: "_agent"
	Address     string // of the client: "_ip"
	Near        string // goes before that of the query
	Limit       int    // of instances; 0: no limit
	Connect     bool   // only instances in the service mesh
	Consistency wire.Consistency
	Seed        uint64 // of the order of instances
}

// Result is what a query has found.
type Result struct {
	Query      *catalog.PreparedQuery // with its variables filled in
	Nodes      []*catalog.CheckServiceNode
	Datacenter string // that was asked last; empty: a peer was
	PeerName   string
	Failovers  int // how many other datacenters and peers were asked
	// Failure is the first failed request of the failover; nil: there was none. With one, instances may exist although
	// Nodes is empty.
	Failure *wire.Response
}

// Explain returns the query that answers a name, with its variables filled in. If the response is not OK, it says why
// there is none.
func Explain(ask Ask, name string, level wire.Consistency) (*catalog.PreparedQuery, *wire.Response, error) {
	return find(ask, &catalog.FindQuery{Name: name, Explain: true}, level)
}

func find(ask Ask, query *catalog.FindQuery, level wire.Consistency) (*catalog.PreparedQuery, *wire.Response, error) {
	name := query.Name
	resp := ask("", &wire.Request{Read: &wire.Read{Query: query, Consistency: level}})
	if resp.Code != wire.OK {
		return nil, resp, nil
	}
	found := resp.Answer.Value.([]*catalog.PreparedQuery)
	switch {
	case len(found) == 0:
		return nil, resp, ErrNotFound
	case found[0].Template.Type != "" && strings.EqualFold(found[0].ID, name):
		return nil, resp, ErrTemplateID
	}
	q, err := found[0].Render(name)
	return q, resp, err
}

// Execute runs the query that answers a name. The response is the last one of the datacenter that keeps the query. If
// it is not OK, it says why there is no result.
func Execute(ask Ask, name string, c Client) (*Result, *wire.Response, error) {
	q, resp, err := find(ask, &catalog.FindQuery{Name: name}, c.Consistency)
	if q == nil || err != nil {
		return nil, resp, err
	}
	r := &run{ask: ask, name: name, client: c, query: &q.Service, rng: prng.New(c.Seed)}
	result := &Result{Query: q, Nodes: []*catalog.CheckServiceNode{}, Datacenter: c.Datacenter,
		PeerName: q.Service.Peer}
	if result.PeerName != "" {
		result.Datacenter = ""
		result.Nodes, resp = r.instances(catalog.QueryFailoverTarget{Peer: result.PeerName}, nil)
	} else {
		result.Nodes, resp = r.near()
	}
	if resp.Code != wire.OK {
		return nil, resp, nil
	}
	if len(result.Nodes) == 0 {
		r.failOver(result)
	}
	if c.Limit > 0 && len(result.Nodes) > c.Limit {
		result.Nodes = result.Nodes[:c.Limit]
	}
	return result, resp, nil
}

// run is the execution of a query.
type run struct {
	ask    Ask
	name   string
	client Client
	query  *catalog.ServiceQuery
	rng    *prng.Rand
}

// near returns the instances in the datacenter that keeps the query, those on the nearest nodes first.
func (r *run) near() ([]*catalog.CheckServiceNode, *wire.Response) {
	node := r.client.Near
	if node == "" {
		node = r.query.Near
	}
	switch node {
	case "":
		return r.instances(here, nil)
	case "_agent":
		node = r.client.Node
	case "_ip":
		resp := r.read("", &catalog.AddressQuery{Address: r.client.Address})
		if resp.Code != wire.OK {
			return nil, resp
		}
		owner := resp.Answer.Value.(*catalog.NodeServices)
		if owner == nil {
			return r.instances(here, nil)
		}
		node = owner.Node.Node
	}
	all, resp := r.instances(here, &catalog.NearQuery{Node: node, Seed: r.rng.Uint64() | 1})
	// The node itself has no coordinate if it is new, and is the nearest all the same.
	own := func(i *catalog.CheckServiceNode) bool { return strings.EqualFold(i.Node.Node, node) }
	if i := slices.IndexFunc(all, own); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all, resp
}

func (r *run) read(datacenter string, q catalog.Query) *wire.Response {
	read := &wire.Read{Query: q, Consistency: r.client.Consistency}
	if datacenter != "" {
		read.FailoverFrom = r.client.Datacenter
	}
	return r.ask(datacenter, &wire.Request{Read: read, Prepared: r.name})
}

// here is the datacenter that keeps the query.
var here catalog.QueryFailoverTarget

// instances returns the instances that the query wants in a datacenter or at a peer. They are in the order of a
// NearQuery or, without one, in random order.
func (r *run) instances(at catalog.QueryFailoverTarget, order *catalog.NearQuery) ([]*catalog.CheckServiceNode,
	*wire.Response) {
	mesh := r.client.Connect || r.query.Connect
	var q catalog.Query = &catalog.HealthServiceQuery{Service: r.query.Service, Mesh: mesh}
	if order != nil {
		order.Query = q
		q = order
	}
	if at.Peer != "" {
		q = &catalog.PeerQuery{Peer: at.Peer, Query: q}
	}
	resp := r.read(at.Datacenter, q)
	if resp.Code != wire.OK {
		return nil, resp
	}
	out := []*catalog.CheckServiceNode{} // a new list, because readers share the answer
	for _, i := range resp.Answer.Value.([]*catalog.CheckServiceNode) {
		if r.wants(i) {
			out = append(out, i)
		}
	}
	if order == nil {
		r.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	}
	return out, resp
}

// wants tells whether the query chooses an instance.
func (r *run) wants(i *catalog.CheckServiceNode) bool {
	for _, c := range i.Checks {
		bad := c.Status == catalog.HealthCritical || r.query.OnlyPassing && c.Status != catalog.HealthPassing
		if bad && !slices.Contains(r.query.IgnoreCheckIDs, c.CheckID) {
			return false
		}
	}
	for _, tag := range r.query.Tags {
		unwanted, not := strings.CutPrefix(tag, "!")
		if slices.ContainsFunc(i.Service.Tags, func(t string) bool { return strings.EqualFold(t, unwanted) }) == not {
			return false
		}
	}
	return catalog.HasMeta(i.Node.Meta, r.query.NodeMeta) && catalog.HasMeta(i.Service.Meta, r.query.ServiceMeta)
}

// failOver asks other datacenters and peers, one after the other, until one has instances. It passes over those that do
// not answer.
func (r *run) failOver(result *Result) {
	var targets []catalog.QueryFailoverTarget
	targets, result.Failure = r.targets()
	for _, t := range targets {
		result.Failovers++
		result.PeerName, result.Datacenter = t.Peer, t.Datacenter
		nodes, resp := r.instances(t, nil)
		if resp.Code != wire.OK && result.Failure == nil {
			result.Failure = resp
		}
		if len(nodes) > 0 {
			result.Nodes = nodes
			return
		}
	}
}

// targets are the places to ask, each once: the nearest datacenters, and then those that the query names. Datacenters
// that nobody knows are left out. So are all of them if they cannot be listed, and then failure says why.
func (r *run) targets() (list []catalog.QueryFailoverTarget, failure *wire.Response) {
	f := &r.query.Failover
	wanted := slices.Clone(f.Targets)
	for _, dc := range f.Datacenters {
		wanted = append(wanted, catalog.QueryFailoverTarget{Datacenter: dc})
	}
	if len(wanted) == 0 && f.NearestN == 0 {
		return nil, nil
	}
	var others []string
	if resp := r.ask("", &wire.Request{Procedure: &wire.Datacenters{}}); resp.Code == wire.OK {
		own := func(dc string) bool { return dc == r.client.Datacenter }
		others = slices.DeleteFunc(slices.Clone(resp.Reply.Datacenters), own)
	} else if f.NearestN > 0 || slices.ContainsFunc(wanted, func(t catalog.QueryFailoverTarget) bool { return t.Peer == "" }) {
		failure = resp
	}
	for _, dc := range others[:min(f.NearestN, len(others))] {
		list = append(list, catalog.QueryFailoverTarget{Datacenter: dc})
	}
	for _, t := range wanted {
		if (t.Peer != "" || slices.Contains(others, t.Datacenter)) && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list[:min(len(list), maxFailovers)], failure
}
