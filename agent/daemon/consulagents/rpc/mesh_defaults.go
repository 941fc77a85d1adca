package rpc

import (
	"cmp"
	"errors"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry"
)

func init() {
	serves(map[string]method{"ConfigEntry.ResolveServiceConfig": alwaysStale(resolveDefaults)})
}

// defaultsRequest asks what the entries say about a proxy. Its upstreams have had three forms, and agents want the
// answer in the form that they ask in.
type defaultsRequest struct {
	Name, Mode           string
	MeshGateway          catalog.MeshGateway
	Upstreams            []string
	UpstreamIDs          []serviceID
	UpstreamServiceNames []peeredName

	unfiltered bool // the proxy depends on an entry that its token may not read
	noEntries  bool // the last read has found none
}

type serviceID struct{ ID string }

// defaults are the part of the answer that is the same for all agents.
type defaults struct {
	ProxyConfig         map[string]any
	MeshGateway         catalog.MeshGateway
	Expose              catalog.Expose
	TransparentProxy    catalog.TransparentProxy
	Mode, MutualTLSMode string
	AccessLogs          catalog.AccessLogs
	EnvoyExtensions     []map[string]any
	Destination         *entry.Destination
	RateLimits          *entry.RateLimits
	Meta                map[string]string

	upstreams []catalog.Upstream
}

// upstreamDefaults are the settings of an upstream, which has a name in some form.
type upstreamDefaults struct {
	Upstream any
	Config   map[string]any
}

// maxUpstreams bounds the entries that one call reads.
const maxUpstreams = 4096

func resolveDefaults(c *call) (any, error) {
	var r defaultsRequest
	var named map[string]any // a list may be nil, and then only its name tells the form
	if err := codec.Decode(c.args, &named); err != nil {
		return nil, badArguments(err)
	}
	_, newest := named["UpstreamServiceNames"]
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	d, meta, err := r.await(c)
	if err != nil {
		return nil, err
	}
	var byPeer, byID []upstreamDefaults
	byName := map[string]map[string]any{}
	for _, u := range d.upstreams {
		name := u.DestinationName
		byPeer = append(byPeer, upstreamDefaults{peeredName{catalog.ServiceName{Name: name}, u.DestinationPeer}, u.Config})
		byID, byName[name] = append(byID, upstreamDefaults{serviceID{name}, u.Config}), u.Config
	}
	if newest {
		return codec.Packed{codec.Record{d, codec.Field{Name: "UpstreamConfigs", Value: byPeer}, meta}}, nil
	}
	return codec.Packed{codec.Record{d, codec.Field{Name: "UpstreamConfigs", Value: byName},
		codec.Field{Name: "UpstreamIDConfigs", Value: byID}, meta}}, nil
}

// await waits for other defaults than the agent has. After an answer with a higher index, an agent registers the proxy
// again, which may reset its checks to critical. Consul gave it failedIndex if there never was an entry, so it keeps
// that index while there is none.
func (r *defaultsRequest) await(c *call) (*defaults, endpoint.QueryMeta, error) {
	has := c.options.MinQueryIndex
	if has == failedIndex {
		if _, err := r.resolve(c); err == nil && r.noEntries {
			c.options.MinQueryIndex = c.Meta().Index
		}
	}
	v, err := c.news(func() (any, error) { return r.resolve(c) })
	d, _ := v.(*defaults)
	meta := c.Meta()
	if meta.Index == c.options.MinQueryIndex {
		meta.Index = has
	}
	return d, meta, err
}

// proxy is one that has nothing but what the request says.
func (r *defaultsRequest) proxy() *catalog.ProxyConfig {
	p := &catalog.ProxyConfig{DestinationServiceName: r.Name, Mode: r.Mode, MeshGateway: r.MeshGateway}
	for _, u := range r.UpstreamServiceNames {
		p.Upstreams = append(p.Upstreams, catalog.Upstream{DestinationName: u.ServiceName.Name, DestinationPeer: u.Peer})
	}
	for _, u := range r.UpstreamIDs {
		p.Upstreams = append(p.Upstreams, catalog.Upstream{DestinationName: u.ID})
	}
	for _, name := range r.Upstreams {
		p.Upstreams = append(p.Upstreams, catalog.Upstream{DestinationName: name})
	}
	return p
}

// resolve merges the entries into such a proxy. The agent then merges the result into its own.
func (r *defaultsRequest) resolve(c *call) (*defaults, error) {
	asked := r.proxy()
	if r.Name == "" || len(asked.Upstreams) > maxUpstreams {
		return nil, errors.New("Must provide a service name, and at most 4096 upstreams")
	}
	state, err := c.defaultEntries(r.Name, r.unfiltered)
	if err != nil {
		return nil, err
	}
	p := catalog.MergeCentralConfig(state, &catalog.NodeService{Kind: catalog.KindProxy,
		Mesh: catalog.Mesh{Proxy: asked.Proxy()}}).Proxy.Config()
	if r.noEntries = len(state.list) == 0; state.hidden && !r.unfiltered {
		r.unfiltered = true
		c.Pin()
		c.again(0, 0)
		return r.resolve(c)
	}
	own, _ := state.Entry("service-defaults", r.Name).(*entry.ServiceDefaults)
	own = cmp.Or(own, &entry.ServiceDefaults{})
	d := &defaults{p.Config, p.MeshGateway, p.Expose, p.TransparentProxy, p.Mode, p.MutualTLSMode, p.AccessLogs,
		p.EnvoyExtensions, own.Destination, own.RateLimits, own.Meta, nil}
	for _, u := range p.Upstreams {
		if u.MeshGateway.Mode != "" {
			if u.Config == nil {
				u.Config = map[string]any{}
			}
			u.Config["mesh_gateway"] = u.MeshGateway
		}
		if len(u.Config) > 0 {
			d.upstreams = append(d.upstreams, u)
		}
	}
	return d, nil
}

// entries are configuration entries of some kinds.
type entries struct {
	list   []*catalog.ConfigEntry
	rights *catalog.Rights // of the caller
	hidden bool            // Entry was asked for one that the caller may not read
}

func (all *entries) Entry(kind, name string) entry.Entry {
	if kind == "service-defaults" && name != "*" && !all.rights.Allows(acl.Service, acl.Read, name) {
		all.hidden = true
	}
	for _, e := range all.list {
		if e.Kind == kind && strings.EqualFold(e.Name, name) {
			return e.Entry()
		}
	}
	return nil
}

// defaultEntries waits for a change of the entries with defaults, and returns them for a client that may read a
// service. Its proxy needs the protocols of its upstreams, whatever else it may know of them, so it may get them unfiltered.
func (c *call) defaultEntries(service string, unfiltered bool) (*entries, error) {
	if c.Datacenter() != c.config().Datacenter {
		return nil, errors.New("a proxy must request its defaults from the servers of its own datacenter")
	}
	queries := []catalog.Query{&catalog.ConfigEntriesQuery{Kind: "proxy-defaults", IndexOfData: true},
		&catalog.ConfigEntriesQuery{Kind: "service-defaults", IndexOfData: true}}
	if err := c.Combine(queries...); err != nil {
		return nil, err
	}
	rights, err := c.Rights()
	if err != nil {
		return nil, err
	}
	all := &entries{rights: rights}
	for _, q := range queries {
		list, err := readList[*catalog.ConfigEntry](c, q)
		if err == nil && unfiltered {
			list, err = readUnfiltered[*catalog.ConfigEntry](c, q)
		}
		if err != nil {
			return nil, err
		}
		all.list = append(all.list, list...)
	}
	_, err = c.Read(&catalog.ConfigEntriesQuery{Kind: "service-defaults", Name: service, One: true}) // for the permission
	return all, err
}
