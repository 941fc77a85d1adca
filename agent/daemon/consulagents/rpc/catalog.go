package rpc

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
)

func init() {
	serves(map[string]method{
		"Catalog.ListDatacenters": plain("GET /v1/catalog/datacenters"),
		"Catalog.ListNodes":       lists("GET /v1/catalog/nodes", "Nodes"),
		"Catalog.ListServices":    lists("GET /v1/catalog/services", "Services"),
		"Catalog.ServiceList":     listServices,
		"Catalog.ServiceNodes":    with(serviceNodes),

		"Health.ServiceChecks": lists("GET /v1/health/checks/{service}", "HealthChecks"),
		"Health.ChecksInState": lists("GET /v1/health/state/{state}", "HealthChecks"),
		"Health.ServiceNodes":  with(checkedInstances),

		"Coordinate.ListDatacenters": plain("GET /v1/coordinate/datacenters"),
		"Coordinate.ListNodes":       lists("GET /v1/coordinate/nodes", "Coordinates"),
		"Coordinate.Node":            lists("GET /v1/coordinate/node/{node}", "Coordinates"),
		"Coordinate.Update":          with(updateCoordinate),

		"Status.Ping":   func(*call) (any, error) { return done, nil },
		"Status.Leader": plain("GET /v1/status/leader"),
		"Status.Peers":  plain("GET /v1/status/peers"),
	})
}

// plain is a method without arguments whose reply is the answer of an endpoint.
func plain(route string) method {
	return func(c *call) (any, error) { return c.Endpoint(route, "", nil, nil) }
}

// lists is a method whose reply has the answer of an endpoint of the catalog in a field.
func lists(route, field string) method {
	return with(func(c *call, l *lookup) (any, error) {
		v, err := l.ask(c, route)
		return c.found(field, v, err)
	})
}

// lookup has the arguments of all reads of the catalog.
type lookup struct {
	Node, ServiceName, State, PeerName, SamenessGroup string
	ServiceAddress                                    string
	NodeMetaFilters                                   map[string]string
	Source                                            source
	TagFilter                                         bool // without it the tags do not count
	ServiceTags                                       []string
	Connect, Ingress, MergeCentralConfig              bool
	HealthFilterType                                  int // see healthFilters
}

// source is where a question comes from.
type source struct{ Datacenter, Node, Ip string }

// ask asks an endpoint. The part of its path in braces says which argument belongs there.
func (l *lookup) ask(c *call, route string) (any, error) {
	arg := l.ServiceName
	switch {
	case l.SamenessGroup != "":
		return nil, errors.New("sameness groups are not supported in consul CE")
	case strings.HasSuffix(route, "{node}"):
		arg = l.Node
	case strings.HasSuffix(route, "{state}"):
		arg = l.State
	}
	return c.Endpoint(route, arg, l.params(c), nil)
}

func (l *lookup) params(c *call) url.Values {
	all := c.params("peer", l.PeerName)
	// Distances count within a datacenter. Agents have put their own name for _agent, so it never means this server.
	if l.Source.Node != "" && l.Source.Node != "_agent" && l.Source.Datacenter == c.Datacenter() {
		all.Set("near", l.Source.Node)
	}
	for k, v := range l.NodeMetaFilters {
		all.Add("node-meta", k+":"+v)
	}
	if l.TagFilter {
		all["tag"] = l.ServiceTags
	}
	if l.MergeCentralConfig {
		all.Set("merge-central-config", "")
	}
	return all
}

// ownerOfAddress finds the instance that has an address. Agents answer reverse lookups in DNS with it.
func ownerOfAddress(c *call, address string) (any, error) {
	v, err := c.Read(&catalog.AddressQuery{Address: address})
	var found []*catalog.ServiceNode
	if n, _ := v.(*catalog.NodeServices); n != nil {
		for _, s := range n.Services {
			found = append(found, &catalog.ServiceNode{Node: n.Node.Node, Address: n.Node.Address,
				Datacenter: c.Datacenter(), ServiceID: s.ID, ServiceName: s.Service, ServiceAddress: address})
		}
	}
	return c.indexed("ServiceNodes", found, err)
}

func serviceNodes(c *call, l *lookup) (any, error) {
	if l.ServiceAddress != "" && l.ServiceName == "" {
		return ownerOfAddress(c, l.ServiceAddress)
	}
	route := "GET /v1/catalog/service/{service}"
	if l.Connect {
		route = "GET /v1/catalog/connect/{service}"
	}
	v, err := l.ask(c, route)
	return c.indexed("ServiceNodes", v, err)
}

func checkedInstances(c *call, l *lookup) (any, error) {
	route := "GET /v1/health/service/{service}"
	switch {
	case l.Connect:
		route = "GET /v1/health/connect/{service}"
	case l.Ingress:
		route = "GET /v1/health/ingress/{service}"
	}
	v, err := l.ask(c, route)
	if err != nil {
		return nil, err
	}
	if l.HealthFilterType < 0 || l.HealthFilterType >= len(healthFilters) {
		return nil, errors.New("the HealthFilterType is unknown")
	}
	f := &healthFilters[l.HealthFilterType]
	wanted := func() any {
		return slices.DeleteFunc(slices.Clone(v.([]*catalog.CheckServiceNode)), func(i *catalog.CheckServiceNode) bool {
			return slices.ContainsFunc(i.Checks, f.excludes)
		})
	}
	// DNS and all watchers of a service ask for this, so those with the same answer share its bytes.
	if p := c.Shared(v, f.name, func() []byte {
		p, _ := codec.Marshal(wanted()) // all types of the catalog can be sent
		return p
	}); p != nil {
		return c.indexed("Nodes", codec.Encoded(p), nil)
	}
	return c.indexed("Nodes", wanted(), nil)
}

// healthFilters leave out instances by their checks. Newer agents name one by its number, and do not filter the answer
// themselves.
var healthFilters = []struct {
	name     string
	excludes func(*catalog.HealthCheck) bool
}{
	{"rpc-all", func(*catalog.HealthCheck) bool { return false }},
	{"rpc-not-critical", func(h *catalog.HealthCheck) bool { return h.Status == catalog.HealthCritical }},
	{"rpc-passing", func(h *catalog.HealthCheck) bool { return h.Status != catalog.HealthPassing }},
}

func listServices(c *call) (any, error) {
	v, err := c.Read(&catalog.ServicesQuery{})
	if err != nil {
		return nil, err
	}
	var names []catalog.ServiceName
	for _, name := range slices.Sorted(maps.Keys(v.(map[string][]string))) {
		names = append(names, catalog.ServiceName{Name: name})
	}
	return c.indexed("Services", names, nil)
}

func updateCoordinate(c *call, u *struct {
	Node, Segment string
	Coord         map[string]any
}) (any, error) {
	_, err := c.Endpoint("PUT /v1/coordinate/update", "", nil, u)
	return done, err
}
