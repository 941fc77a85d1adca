package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// The UI shows where an ingress gateway lets requests in: at the hosts of a service, or else at its names in DNS.
func TestEntrancesOfGateways(t *testing.T) {
	t.Parallel()
	f := &fake{respond: func(r *wire.Request) *wire.Response {
		var v any = []*catalog.NodeOverview{}
		if _, ok := r.Read.Query.(*catalog.GatewayServicesQuery); ok {
			v = []*catalog.GatewayService{{Service: catalog.ServiceName{Name: "db"}, Port: 80},
				{Service: catalog.ServiceName{Name: "web"}, Port: 443, Hosts: []string{"a.example."}},
				{Service: catalog.ServiceName{Name: "web"}, Port: 80, Hosts: []string{"a.example"}},
				{Service: catalog.ServiceName{Name: "behind"}}}
		}
		return &wire.Response{Answer: &catalog.Answer{Value: v, Index: 1}}
	}}
	cfg := Config{Config: endpoint.Config{Datacenter: "dc1", Connect: true, Domains: []string{"consul.", ""}}}
	body := serveFor(t.Context(), cfg, f, "GET", "/v1/internal/ui/gateway-services-nodes/gw", "").Body.String()
	require.Contains(t, body, `"GatewayConfig":{"Addresses":["db.ingress.dc1.consul:80"]}`)
	require.Contains(t, body, `"GatewayConfig":{"Addresses":["a.example:443","a.example:80"]}`)
	require.Contains(t, body, `"GatewayConfig":{}`)
}
