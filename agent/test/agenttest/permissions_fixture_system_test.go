//go:build system

package agenttest

import (
	"fmt"
	"net/http"

	"concord/agent/test/routecalls"
)

// newRouteFixture fills a production-like federation. role is the agent of dc1 to call: "server" or "client".
func newRouteFixture(w *World, role string, serverConfig ...string) *routeFixture {
	metrics := serveHTTP(w, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "some metrics") })
	p := startProduction(w, fmt.Sprintf(`encrypt = %q
		acl { enable_key_list_policy = true }, ui_config { metrics_proxy { base_url = %q } }`,
		routecalls.GossipKey, metrics), serverConfig...)
	server, partner := p.primary.Servers[0], p.peer.Servers[0]
	agents := map[string]*Agent{"server": server, "client": p.primary.Clients[0], "secondary": p.secondary.Clients[0]}
	f := &routeFixture{w: w, agent: agents[role], others: agents, tokens: map[string]string{}}
	f.values = routecalls.Values{"agent": f.agent.Name, "gossip": server.lanAddr(),
		"invitation": partner.peeringToken("again")}
	partner.Put("/v1/catalog/register", `{"Node":"n","Address":"127.0.0.9","Service":{"Service":"far"}}`)
	partner.Put("/v1/config",
		`{"Kind":"exported-services","Name":"default","Services":[{"Name":"far","Consumers":[{"Peer":"dc1"}]}]}`)
	f.values["domain"] = get[struct{ TrustDomain string }](f.agent, "/v1/connect/ca/roots").TrustDomain
	f.values.Fill(w, f.manage)
	return f
}
