package endpoint

import (
	"encoding/json"

	"concord/catalog"
)

// agentProxy is the configuration of a proxy as the agent's own endpoints show it. They leave out more empty fields
// than the catalog does.
type agentProxy catalog.Proxy

// agentConnect says how a service takes part in the mesh without a proxy.
type agentConnect struct{ Native bool }

// emptyProxy is that of a gateway without settings.
const emptyProxy = agentProxy(`{}`)

// meshOf returns what a service has in the mesh; nothing for most.
func meshOf(s *catalog.NodeService) (p agentProxy, c *agentConnect) {
	if s.Connect.Native {
		c = &agentConnect{true}
	}
	switch s.Kind {
	case catalog.KindProxy, catalog.KindMeshGateway, catalog.KindIngressGateway, catalog.KindTerminatingGateway,
		catalog.KindAPIGateway:
		p = emptyProxy
	}
	if s.Proxy != "" {
		p = agentProxy(s.Proxy)
	}
	return p, c
}

// Unfold returns the fields, for filters.
func (p agentProxy) Unfold() any { return catalog.Proxy(p).Config() }

// MarshalJSON writes the fields. Those of the inner structs hide the catalog's fields of the same names.
func (p agentProxy) MarshalJSON() ([]byte, error) {
	type path struct {
		catalog.ExposePath
		ParsedFromCheck bool
	}
	type upstream struct {
		catalog.Upstream
		DestinationType string `json:",omitempty"`
		Datacenter      string `json:",omitempty"`
	}
	type expose struct {
		Checks bool   `json:",omitempty"`
		Paths  []path `json:",omitempty"`
	}
	out := struct {
		catalog.ProxyConfig
		Mode      string     `json:",omitempty"`
		Upstreams []upstream `json:",omitempty"`
		Expose    expose
	}{ProxyConfig: catalog.Proxy(p).Config().Shown()}
	out.Mode, out.Expose.Checks = out.ProxyConfig.Mode, out.ProxyConfig.Expose.Checks
	for _, x := range out.ProxyConfig.Expose.Paths {
		out.Expose.Paths = append(out.Expose.Paths, path{x, x.ParsedFromCheck})
	}
	for _, u := range out.ProxyConfig.Upstreams {
		u.CentrallyConfigured = false
		out.Upstreams = append(out.Upstreams, upstream{u, u.DestinationType, u.Datacenter})
	}
	return json.Marshal(&out)
}
