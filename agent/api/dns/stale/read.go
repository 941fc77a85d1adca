package stale

import (
	"encoding/json"
	"hash/maphash"
	"slices"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
)

// read is a request of DNS: a read of the catalog, or the procedure that lists the datacenters.
type read struct {
	place
	req   *wire.Request
	query catalog.Query // without its order; nil: it is the procedure
	near  string        // the node that the order is about
}

func readOf(req *wire.Request) read {
	r := read{req: req, place: place{dc: req.Datacenter}}
	if req.Read != nil {
		r.query, r.near = unordered(req.Read.Query)
		r.key = r.keyOf(r.query)
	}
	return r
}

// unordered takes the order off a query. Each question draws another seed for it, and may come from another node.
func unordered(q catalog.Query) (_ catalog.Query, near string) {
	if n, ok := q.(*catalog.NearQuery); ok {
		return n.Query, n.Node
	}
	return q, ""
}

// keyOf names the answer to a query. The common ones get a key without the codec, which costs 2 % of a question. Their
// names come from DNS, which escapes the byte 0.
func (r *read) keyOf(q catalog.Query) string {
	if r.req.Prepared == "" {
		switch q := q.(type) {
		case *catalog.NodeServicesQuery:
			return "\x00n" + q.Node
		case *catalog.HealthServiceQuery:
			if kind := "\x00s"; !q.Mesh && !q.Ingress {
				if q.PassingOnly {
					kind = "\x00p"
				}
				return kind + q.Service + "\x00" + strings.Join(q.Tags, "\x00")
			}
		}
	}
	p := append(make([]byte, 0, 96), r.req.Prepared...)
	p = append(append(append(p, 0), r.req.Read.FailoverFrom...), 0)
	return string(wire.AppendQuery(p, q))
}

// tags are those that a read of a service's instances asks for. whole is the same query without them.
func tags(q catalog.Query) (_ []string, whole catalog.Query) {
	switch q := q.(type) {
	case *catalog.HealthServiceQuery:
		if len(q.Tags) > 0 {
			all := *q
			all.Tags = nil
			return q.Tags, &all
		}
	case *catalog.PeerQuery:
		if wanted, all := tags(q.Query); all != nil {
			return wanted, &catalog.PeerQuery{Peer: q.Peer, Query: all}
		}
	}
	return nil, nil
}

// untagged is the key of the same read without tags; empty: it has none.
func (r *read) untagged() string {
	if _, whole := tags(r.query); whole != nil {
		return r.keyOf(whole)
	}
	return ""
}

// locates tells whether the read finds the node of a prepared query's client. It only decides on the order, and a
// client can name any address, so it is not stored.
func (r *read) locates() bool {
	_, address := r.query.(*catalog.AddressQuery)
	return address && r.req.Prepared != ""
}

// failsOver tells whether the read is for one of several places that a prepared query tries.
func (r *read) failsOver() bool { return r.req.Read != nil && r.req.Read.FailoverFrom != "" }

var seed = maphash.MakeSeed()

// signatureOf tells answers to one read apart, for less than encoding them costs; 0: it cannot. At one index they
// differ only in their order, and in what ACLs hide.
func signatureOf(resp *wire.Response) uint64 {
	a := resp.Answer
	if a == nil || a.Index == 0 || resp.Reason != 0 {
		return 0
	}
	sum := maphash.Comparable(seed, struct {
		index    uint64
		filtered bool
	}{a.Index, a.Filtered})
	switch v := a.Value.(type) {
	case []*catalog.CheckServiceNode:
		for _, i := range v {
			sum = sum*31 + maphash.Comparable(seed, [2]string{i.Node.Node, i.Service.ID})
		}
	case *catalog.NodeServices:
		if v != nil {
			sum += maphash.String(seed, v.Node.Node)
			for id := range v.Services {
				sum += maphash.String(seed, id)
			}
		}
	}
	return sum
}

// subjects are the instances and the node in an answer.
func subjects(value any) map[[2]string]bool {
	all := map[[2]string]bool{}
	switch v := value.(type) {
	case []*catalog.CheckServiceNode:
		for _, i := range v {
			all[[2]string{i.Node.Node, i.Service.ID}] = true
		}
	case *catalog.NodeServices:
		if v != nil {
			all[[2]string{v.Node.Node}] = true
			for id := range v.Services {
				all[[2]string{v.Node.Node, id}] = true
			}
		}
	}
	return all
}

// encode returns what DNS needs of an answer; nil: ACLs hide all of it.
func encode(r *read, resp *wire.Response) []byte {
	if resp.Answer == nil {
		return wire.AppendResponse(nil, &wire.Response{Reply: resp.Reply})
	}
	value, empty := resp.Answer.Value, false
	switch v := value.(type) {
	case []*catalog.CheckServiceNode:
		value, empty = brief(v, r.req.Prepared != ""), len(v) == 0
	case *catalog.NodeServices:
		if empty = v == nil; !empty {
			_, node := r.query.(*catalog.NodeServicesQuery)
			value = briefNode(v, !node)
		}
	case *catalog.CompiledChain:
		value = briefChain(v)
	}
	if empty && resp.Answer.Filtered {
		return nil
	}
	return slices.Clone(wire.AppendResponse(nil, &wire.Response{Answer: &catalog.Answer{Value: value}, Reason: resp.Reason}))
}

// brief leaves out the output and the definitions of checks, and the settings of proxies. They are large, change
// often, and may have secrets. So may the Meta of services, by which only prepared queries select.
func brief(instances []*catalog.CheckServiceNode, withMeta bool) []*catalog.CheckServiceNode {
	out := make([]*catalog.CheckServiceNode, len(instances))
	for n, i := range instances {
		out[n] = &catalog.CheckServiceNode{Node: i.Node, Service: briefService(*i.Service, withMeta)}
		for _, c := range i.Checks {
			out[n].Checks = append(out[n].Checks, &catalog.HealthCheck{CheckID: c.CheckID, Status: c.Status,
				ServiceID: c.ServiceID})
		}
	}
	return out
}

func briefService(s catalog.NodeService, withMeta bool) *catalog.NodeService {
	if s.Mesh = (catalog.Mesh{}); !withMeta {
		s.Meta = nil
	}
	return &s
}

func briefNode(n *catalog.NodeServices, withServices bool) *catalog.NodeServices {
	out := &catalog.NodeServices{Node: n.Node, Services: map[string]*catalog.NodeService{}}
	if withServices {
		for id, s := range n.Services {
			out.Services[id] = briefService(*s, false)
		}
	}
	return out
}

// briefChain leaves out what a chain has of config entries, since DNS only asks for its virtual addresses.
func briefChain(c *catalog.CompiledChain) *catalog.CompiledChain {
	chain, err := c.Unfold()
	if err != nil {
		return &catalog.CompiledChain{Err: err.Error()}
	}
	addresses := *chain
	addresses.ServiceMeta, addresses.EnvoyExtensions, addresses.Nodes, addresses.Targets = nil, nil, nil, nil
	text, _ := json.Marshal(addresses) // never fails
	return &catalog.CompiledChain{Text: string(text)}
}

// decode returns a stored answer to the read. It may be about the whole service.
func (r *read) decode(data []byte) (*wire.Response, error) {
	resp, err := wire.DecodeResponse(data)
	if wanted, _ := tags(r.query); err == nil && wanted != nil {
		lacks := func(i *catalog.CheckServiceNode) bool {
			return slices.ContainsFunc(wanted, func(w string) bool {
				return !slices.ContainsFunc(i.Service.Tags, func(t string) bool { return strings.EqualFold(t, w) })
			})
		}
		resp.Answer.Value = slices.DeleteFunc(resp.Answer.Value.([]*catalog.CheckServiceNode), lacks)
	}
	return &resp, err
}
