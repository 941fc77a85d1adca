package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"

	"concord/catalog/entry"
)

var closedListenerRule = rule{"listener-closed", Warning,
	"An API gateway keeps a listener closed, because its Consul agent would ignore a security setting.",
	func(c *cluster) []string { return c.services.closed }, nil,
	"Upgrade that agent, or replace it with Concord's agent. Or remove the setting from the gateway or its route."}

// checkGateways names the listeners that the servers hide from Consul's agents.
func (s *services) checkGateways(ctx context.Context, api API, v *view, in string) {
	if up, _ := v.consulAgents(); up == 0 {
		return
	}
	read := func(path string, into any) {
		body, _, err := fetch(ctx, api, path, url.Values{"stale": {""}})
		if err == nil {
			err = json.Unmarshal(body, into)
		}
		if err != nil {
			s.unchecked = append(s.unchecked, fmt.Sprintf("The API gateways%s were not checked: %v.", in, err))
		}
	}
	var gateways []entry.BoundAPIGateway
	read("/v1/config/"+entry.Bound, &gateways)
	for _, g := range gateways {
		var hosts []struct{ Node string }
		if len(g.Guarded) > 0 {
			read("/v1/catalog/service/"+g.Name, &hosts)
		}
		for _, m := range v.members {
			if !m.consuls() || !slices.Contains(hosts, struct{ Node string }{m.Name}) {
				continue
			}
			_, closed := g.ForConsul(m.Tags["build"])
			for _, l := range closed {
				s.closed = append(s.closed, fmt.Sprintf("The listener %s of the gateway %s%s is closed on %s, because %s.",
					l.Name, g.Name, in, m.Name, l.WhyClosed()))
			}
		}
	}
}
