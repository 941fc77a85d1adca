package rpc

import (
	"cmp"
	"errors"
	"reflect"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// An agent keeps a dozen blocking calls open for each of its proxies, and asks again as soon as one returns. So each
// read of the mesh has to wait, also if it finds nothing.
func init() {
	serves(map[string]method{
		"DiscoveryChain.Get":          watches("Chain", discoveryChain),
		"Catalog.VirtualIPForService": with(virtualAddress),

		"Internal.AssignManualServiceVIPs": with(assignAddresses),
	})
}

// watches is a method whose reply has what read finds in a field.
func watches[Args any](field string, read func(*call, *Args) (any, error)) method {
	return with(func(c *call, args *Args) (any, error) {
		v, err := c.news(func() (any, error) { return read(c, args) })
		return c.indexed(field, v, err)
	})
}

// news repeats a blocking read until it finds something else than the agent has. The indexes of the mesh also grow for
// changes that concern other proxies, and an agent builds the configuration of a proxy again after each answer.
func (c *call) news(read func() (any, error)) (any, error) {
	o := c.options
	if o.MinQueryIndex == 0 {
		return read()
	}
	end := time.Now().Add(min(cmp.Or(max(o.MaxQueryTime, 0), c.config().DefaultWait), c.config().MaxWait))
	c.again(0, 0)
	has, err := read()
	index := c.Meta().Index
	switch {
	case err != nil || index > o.MinQueryIndex:
		return has, err
	case index < o.MinQueryIndex: // this server lags, so it does not know what the agent has
		c.again(o.MinQueryIndex, o.MaxQueryTime)
		return read()
	}
	for {
		c.again(index, max(time.Until(end), time.Millisecond))
		now, err := read()
		if err != nil || c.Meta().Index <= index || !reflect.DeepEqual(now, has) || !time.Now().Before(end) {
			return now, err
		}
		index = c.Meta().Index
	}
}

// alwaysStale is for a method that may need readUnfiltered.
func alwaysStale(do method) method {
	return func(c *call) (any, error) {
		c.options.AllowStale, c.options.RequireConsistent = true, false
		c.again(0, 0)
		return do(c)
	}
}

// readUnfiltered lists what the caller's token may not read. No other server would tell that to this one, so the call
// must be pinned. With the index of a fresher server, the agent would keep the old list for good.
func readUnfiltered[T any](c *call, q catalog.Query) ([]T, error) {
	resp, err := c.Do(&wire.Request{Trusted: true, Read: &wire.Read{Query: q, Consistency: wire.Stale}})
	if err != nil {
		return nil, err
	}
	return resp.Answer.Value.([]T), nil
}

// again says how the next reads wait.
func (c *call) again(index uint64, wait time.Duration) { c.Again(c.options.consistency(), index, wait) }

// readList reads a list of Ts.
func readList[T any](c *call, q catalog.Query) ([]T, error) {
	v, err := c.Read(q)
	list, _ := v.([]T)
	return list, err
}

type chainRequest struct {
	Name, EvaluateInDatacenter, OverrideProtocol string
	OverrideMeshGateway                          catalog.MeshGateway
	OverrideConnectTimeout                       time.Duration
}

func discoveryChain(c *call, r *chainRequest) (any, error) { return r.compile(c) }

func (r *chainRequest) compile(c *call) (*entry.Chain, error) {
	if r.Name == "" {
		return nil, errors.New("Must provide service name")
	}
	v, err := c.Read(&catalog.ChainQuery{Service: r.Name, Datacenter: cmp.Or(r.EvaluateInDatacenter, c.Datacenter()),
		Protocol: r.OverrideProtocol, ConnectTimeout: r.OverrideConnectTimeout, MeshGateway: r.OverrideMeshGateway.Mode})
	if err != nil {
		return nil, err
	}
	compiled := v.(*catalog.CompiledChain)
	if compiled.Err != "" {
		return nil, errors.New(compiled.Err)
	}
	chain, err := compiled.Unfold()
	if err != nil || len(chain.AutoVirtualIPs) == 0 {
		return chain, err
	}
	inIPv6 := chain.VirtualInIPv6
	if !inIPv6 && c.address().Is6() {
		var version string
		version, err = c.version()
		inIPv6 = entry.CompareVersions(version, catchesIPv6Since) >= 0
	}
	if inIPv6 {
		chain.AutoVirtualIPs[0] = chain.InIPv6(chain.AutoVirtualIPs[0])
	}
	return chain, err
}

// catchesIPv6Since is the first version of Consul whose transparent proxies use IPv6 if their agent does.
const catchesIPv6Since = "1.22"

// virtualAddress is empty for a service without one. Those of other clusters have none here.
func virtualAddress(c *call, l *lookup) (any, error) {
	chain, err := (&chainRequest{Name: l.ServiceName}).compile(c)
	if err != nil || l.PeerName != "" || len(chain.AutoVirtualIPs) == 0 {
		return "", err
	}
	return chain.AutoVirtualIPs[0], nil
}

func assignAddresses(c *call, body *struct {
	Service    string
	ManualVIPs []string
}) (any, error) {
	return c.Endpoint("PUT /v1/internal/service-virtual-ip", "", nil, body)
}

// serviceNames are names as agents want them.
func serviceNames(names []string) []catalog.ServiceName {
	list := make([]catalog.ServiceName, len(names))
	for i, name := range names {
		list[i].Name = name
	}
	return list
}

// peeredName names a service of this cluster, or of another one.
type peeredName struct {
	ServiceName catalog.ServiceName
	Peer        string
}
