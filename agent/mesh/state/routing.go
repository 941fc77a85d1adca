package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/filter"
)

// Routing says where the calls of a peer to an exported service go. The peer's proxies follow it.
type Routing struct {
	Chain *entry.Chain // see entry.Chain.ForPeers
	// Endpoints are the proxies of each target, by its ID, or the mesh gateways that lead there.
	Endpoints map[string][]Endpoint
	// Protocol is that of the chain, if callers may rely on it.
	Protocol string `json:",omitempty"`
}

// Text is the routing as catalog.Imported has it.
func (r *Routing) Text() string {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // its weights are checked, and all else are texts and integers
	}
	return string(text)
}

// ReadRouting keeps only what a peer may say about a service of its own.
func ReadRouting(i *catalog.Imported) (*Routing, error) {
	var sent Routing
	if err := json.Unmarshal([]byte(i.Routing), &sent); err != nil {
		return nil, fmt.Errorf("the routing is malformed: %w", err)
	}
	if sent.Chain == nil {
		return nil, errors.New("the routing has no discovery chain")
	}
	sent.Chain.ServiceName = i.Service
	chain, _, err := sent.Chain.ForPeers()
	if err != nil {
		return nil, err
	}
	r := &Routing{Chain: chain, Endpoints: map[string][]Endpoint{}, Protocol: sent.Protocol}
	for id := range chain.Targets {
		r.Endpoints[id] = ForPeers(sent.Endpoints[id])
	}
	return r, nil
}

// ForPeers keeps of endpoints what means something in another cluster.
func ForPeers(all []Endpoint) []Endpoint {
	list := []Endpoint{}
	for _, e := range all[:min(len(all), catalog.MaxInstances)] {
		if e.Address != "" && e.Port > 0 && e.Port < 1<<16 {
			list = append(list, Endpoint{Address: e.Address, Port: e.Port, Healthy: e.Healthy,
				Weight: min(max(e.Weight, 1), maxWeight)})
		}
	}
	return list
}

// InSubset describes the instances that belong to a subset. With wan, the proxies are in another datacenter.
func InSubset(list []*catalog.CheckServiceNode, of entry.Subset, wan bool) ([]Endpoint, error) {
	if of.Filter != "" {
		f, err := filter.Compile(of.Filter, reflect.TypeFor[*catalog.CheckServiceNode]())
		if err != nil {
			return []Endpoint{}, err
		}
		list = f.Apply(list).([]*catalog.CheckServiceNode)
	}
	return EndpointsOf(list, wan, of.OnlyPassing), nil
}

// EndpointsOf is EndpointOf for a list.
func EndpointsOf(list []*catalog.CheckServiceNode, wan, onlyPassing bool) []Endpoint {
	out := make([]Endpoint, 0, len(list))
	for _, i := range list {
		out = append(out, EndpointOf(i, wan, onlyPassing))
	}
	return out
}

// Through are the gateways on the way to instances; nil: nobody knows those yet. While none of them is healthy, no
// gateway helps: then proxies fail over to another target.
func Through(gateways, instances []Endpoint) []Endpoint {
	if gateways == nil || instances == nil {
		return nil
	}
	serves := slices.ContainsFunc(instances, func(e Endpoint) bool { return e.Healthy })
	list := make([]Endpoint, len(gateways))
	for i, g := range gateways {
		g.Healthy = g.Healthy && serves
		list[i] = g
	}
	return list
}
