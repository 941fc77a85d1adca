package httpapi

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	dnsapi "concord/agent/api/dns"
	"concord/catalog"
)

func (*fake) OnlyPassing() bool { return false }

func (*fake) ExplainDNS(context.Context, string, string, uint16) (*dnsapi.Explanation, error) {
	return &dnsapi.Explanation{}, nil
}

func TestUI(t *testing.T) {
	t.Parallel()
	check := func(id, service, status string) *catalog.HealthCheck {
		return &catalog.HealthCheck{Node: "a", CheckID: id, Name: id, ServiceID: service, Status: status}
	}
	proxy := &catalog.NodeService{Kind: catalog.KindProxy, ID: "p", Service: "web-proxy",
		Mesh: catalog.Mesh{Proxy: `{"DestinationServiceName":"web","Mode":"transparent"}`}}
	f := &fake{noHistory: true, resp: answer([]*catalog.NodeOverview{
		{Node: &catalog.Node{Node: "a", Address: "10.0.0.1"}, Services: []*catalog.NodeService{proxy,
			{ID: "w1", Service: "web", Tags: []string{"y", "x"}, Meta: map[string]string{"external-source": "nomad"}},
			{ID: "w2", Service: "web", Tags: []string{"x"}}},
			Checks: []*catalog.HealthCheck{check("alive", "", "passing"), check("c1", "w1", "warning"),
				check("c2", "w2", "critical"), check("c3", "p", "critical")}},
		{Node: &catalog.Node{Node: "b"}, Services: []*catalog.NodeService{{ID: "w3", Service: "web"}}},
	})}
	for target, want := range map[string]string{
		"services?filter=Service.Kind!=x": `[
			{"Name": "web", "Datacenter": "dc1", "Tags": ["x", "y"], "Nodes": ["a", "b"], "ExternalSources": ["nomad"],
				"InstanceCount": 3, "ChecksPassing": 1, "ChecksWarning": 1, "ChecksCritical": 2, "GatewayConfig": {},
				"TransparentProxy": true, "ConnectNative": false, "ConnectedWithProxy": true, "ConnectedWithGateway": false},
			{"Kind": "connect-proxy", "Name": "web-proxy", "Datacenter": "dc1", "Tags": null, "Nodes": ["a"],
				"ExternalSources": null, "InstanceCount": 1, "ChecksPassing": 1, "ChecksWarning": 0, "ChecksCritical": 1,
				"GatewayConfig": {}, "TransparentProxy": false, "ConnectNative": false, "ConnectedWithProxy": false,
				"ConnectedWithGateway": false}]`,
		"catalog-overview": `{"Nodes": [{"Total": 2, "Passing": 2, "Warning": 0, "Critical": 0}],
			"Services": [{"Name": "web", "Total": 3, "Passing": 1, "Warning": 1, "Critical": 1},
				{"Name": "web-proxy", "Total": 1, "Passing": 0, "Warning": 0, "Critical": 1}],
			"Checks": [{"Name": "alive", "Total": 1, "Passing": 1, "Warning": 0, "Critical": 0},
				{"Name": "c1", "Total": 1, "Passing": 0, "Warning": 1, "Critical": 0},
				{"Name": "c2", "Total": 1, "Passing": 0, "Warning": 0, "Critical": 1},
				{"Name": "c3", "Total": 1, "Passing": 0, "Warning": 0, "Critical": 1}]}`,
		"nodes?filter=Services.ID==zz": `[]`,
		"health/services": `{"Unseen": [], "Services": [
			{"Name": "web-proxy", "Kind": "connect-proxy", "Status": "down", "Total": 1, "Healthy": 0, "Failing": 1,
				"Maintenance": 0, "Reason": {"Node": "a", "Check": "c3", "OfNode": false, "Text": "", "Status": "critical"},
				"Nodes": ["a"]},
			{"Name": "web", "Status": "degraded", "Total": 3, "Healthy": 2, "Failing": 1, "Maintenance": 0,
				"InMesh": true, "ExternalSources": ["nomad"],
				"Reason": {"Node": "a", "Check": "c2", "OfNode": false, "Text": "", "Status": "critical"},
				"Tags": ["x", "y"], "Nodes": ["a", "b"]}]}`,
	} {
		require.JSONEq(t, want, serve(t, f, "GET", "/v1/internal/ui/"+target, "").Body.String(), target)
	}
	require.Contains(t, serve(t, f, "GET", "/v1/internal/ui/node/a", "").Body.String(), `"Address":"10.0.0.1"`)
	require.Contains(t, serve(t, f, "GET", "/v1/internal/ui/node/a?verdict", "").Body.String(),
		`"Verdict":{"Status":"passing","Healthy":true},"Statuses":["critical","warning","critical"]`)
	f.resp = answer([]*catalog.NodeOverview{})
	require.Equal(t, 404, serve(t, f, "GET", "/v1/internal/ui/node/zz", "").Code)
}
