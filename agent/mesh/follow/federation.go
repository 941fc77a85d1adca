package follow

import (
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/transport/certs"
)

// exposedServers are those of this datacenter at their server ports, by the names that other servers ask for.
func (b *builder) exposedServers(datacenter string) map[string][]state.Endpoint {
	from := b.shaping(b.read("", &catalog.HealthServiceQuery{Service: catalog.ConsulServiceName}))
	return derive(from, "exposed", func(list []*catalog.CheckServiceNode) map[string][]state.Endpoint {
		all, anyOne := map[string][]state.Endpoint{}, certs.AtGateways(certs.AnyServer, datacenter)
		for _, s := range list {
			if s.Service.ID != catalog.ConsulServiceID || !certs.FitsGateways(s.Node.Node) {
				continue
			}
			e := state.EndpointOf(s, false, false)
			all[anyOne] = append(all[anyOne], e)
			e.Healthy = true // no other one could take its place, and it may be back before the catalog knows
			all[certs.AtGateways(s.Node.Node, datacenter)] = []state.Endpoint{e}
		}
		return all
	})
}
