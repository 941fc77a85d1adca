package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/client"
)

var threePorts = api.ServicePorts{{Name: "grpc", Port: 9090}, {Name: "http", Port: 8080, Default: true},
	{Name: "metrics", Port: 9100}}

const threePortsInFile = `service {
	name = %q
	ports = [{ name = "grpc", port = 9090 }, { name = "http", port = 8080, default = true },
		{ name = "metrics", port = 9100 }]
}`

// TestNamedPorts registers a service with three ports in all ways, and finds and resolves it.
func TestNamedPorts(t *testing.T) {
	t.Parallel()
	file := func(service string) string {
		path := filepath.Join(t.TempDir(), "service.hcl")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, threePortsInFile, service), 0o600))
		return path
	}
	server := testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1})
	host := testcluster.NewAgent(t, "client-1", nil)
	host.Args = append(host.Args, "-retry-join", server.LANAddr(), "-config-file", file("filed"))
	server.Start()
	host.Start()
	host.WaitForLeader()
	c := clientOf(t, host)

	require.NoError(t, c.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "shop", Ports: threePorts}))
	out, code := host.Run("services", "register", file("commanded"))
	require.Zero(t, code, out)
	_, err := c.Catalog().Register(&api.CatalogRegistration{Node: "ext", Address: "192.0.2.7",
		Service: &api.AgentService{Service: "external", Ports: threePorts}}, nil)
	require.NoError(t, err)
	ok, written, _, err := c.Txn().Txn(api.TxnOps{{Service: &api.ServiceTxnOp{Verb: api.ServiceSet, Node: "ext",
		Service: api.AgentService{ID: "txn", Service: "txn", Ports: threePorts}}}}, nil)
	require.NoError(t, err)
	require.True(t, ok, written.Errors)
	for _, name := range []string{"shop", "filed", "commanded", "external", "txn"} {
		hasThreePorts(t, c, name)
	}
	err = c.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "both", Port: 1, Ports: threePorts})
	require.ErrorContains(t, err, "400")

	findsThreePorts(t, host, c)
	for name, want := range map[string]uint16{"shop.service": 8080, "grpc.port.shop.service": 9090,
		"http.port.shop.service": 8080, "metrics.port.shop.service": 9100, "q.query": 8080} {
		answer := host.Lookup(name+".consul.", dns.TypeSRV).Answer
		require.Len(t, answer, 1, name)
		require.Equal(t, want, answer[0].(*dns.SRV).Port, name)
	}
	require.Len(t, host.Lookup("grpc.port.shop.service.consul.", dns.TypeA).Answer, 1)
	require.Equal(t, dns.RcodeNameError, host.Lookup("ssh.port.shop.service.consul.", dns.TypeA).Rcode)

	// The agent has kept the ports, and mends the catalog.
	host.Kill()
	_, err = clientOf(t, server).Catalog().Register(&api.CatalogRegistration{Node: "client-1", SkipNodeUpdate: true,
		Service: &api.AgentService{Service: "shop", Ports: threePorts[:2]}}, nil)
	require.NoError(t, err)
	host.Start()
	hasThreePorts(t, clientOf(t, server), "shop")
}

func hasThreePorts(t *testing.T, c *api.Client, service string) {
	t.Helper()
	testcluster.Eventually(t, "the ports of "+service, func() string {
		found, _, err := c.Health().Service(service, "", false, nil)
		if err != nil || len(found) != 1 {
			return fmt.Sprint(found, err)
		}
		if s := found[0].Service; s.Port != 8080 || !slices.Equal(s.Ports, threePorts) {
			return fmt.Sprint(s.Port, s.Ports)
		}
		return ""
	})
}

// findsThreePorts asks all endpoints that show the service shop.
func findsThreePorts(t *testing.T, host *testcluster.Agent, c *api.Client) {
	own, _, err := c.Agent().Service("shop", nil)
	require.NoError(t, err)
	_, health, err := c.Agent().AgentHealthServiceByID("shop")
	require.NoError(t, err)
	node, _, err := c.Catalog().Node("client-1", nil)
	require.NoError(t, err)
	query := &api.PreparedQueryDefinition{Name: "q", Service: api.ServiceQuery{Service: "shop"}}
	_, _, err = c.PreparedQuery().Create(query, nil)
	require.NoError(t, err)
	prepared, _, err := c.PreparedQuery().Execute("q", nil)
	require.NoError(t, err)
	var watched *api.AgentService
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	require.NoError(t, client.Watch(ctx, &client.Client{URL: "http://" + host.HTTPAddr()}, "/v1/health/service/shop",
		func(all []api.ServiceEntry, _ uint64) {
			watched = all[0].Service
			cancel()
		}))
	for i, s := range []*api.AgentService{own, health.Service, node.Services["shop"], prepared.Nodes[0].Service, watched} {
		require.Equal(t, threePorts, s.Ports, i)
		require.Equal(t, 8080, s.Port, i)
	}
	flat := testcluster.Get[[]struct {
		ServicePort  int
		ServicePorts api.ServicePorts // Consul's client drops it
	}](host, "/v1/catalog/service/shop")
	require.Equal(t, threePorts, flat[0].ServicePorts)
	require.Equal(t, 8080, flat[0].ServicePort)
	asRead := &api.AgentServiceRegistration{Name: "shop", Port: own.Port, Ports: own.Ports}
	require.NoError(t, c.Agent().ServiceRegister(asRead))
}
