package agenttest

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

func TestFrontDoors(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, Config: `ports { grpc = 8502 }`})
		a := c.Clients[0]
		a.Put("/v1/kv/k", "v")
		out, code := c.Leader().CLI("kv", "get", "k")
		require.Equal(w, "v\n", out)
		require.Zero(w, code)
		for _, protocol := range []string{"udp", "tcp"} {
			answer, err := a.DNS(protocol, "consul.service.consul", dns.TypeA)
			require.NoError(w, err)
			require.Len(w, answer.Answer, 3)
		}
		stream, err := pbserverdiscovery.NewServerDiscoveryServiceClient(c.Leader().GRPC()).WatchServers(w.Context(),
			&pbserverdiscovery.WatchServersRequest{})
		require.NoError(w, err)
		servers, err := stream.Recv()
		require.NoError(w, err)
		require.NotEmpty(w, servers.Servers)

		for _, s := range c.Servers {
			s.Crash()
		}
		c.Start()
		require.Equal(w, "v", a.Get("/v1/kv/k?raw"))
		a.Put("/v1/agent/leave", "")
		w.Within(time.Minute, "the agent's end", func() bool { return !a.Running() })
		require.Contains(w, a.Log(), "agent: left the cluster")
	})
}

func TestSecureDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		spec := Spec{Servers: 1, Clients: 1, TLS: true, Encrypt: true, ACL: true}
		primary := w.Cluster(spec)
		spec.Datacenter, spec.Primary = "dc2", primary
		a := w.Cluster(spec).Clients[0]
		a.Put("/v1/kv/k?dc=dc1", "v")
		out, _ := primary.Clients[0].CLI("kv", "get", "k")
		require.Equal(w, "v\n", out)
		require.Equal(w, http.StatusForbidden, a.Do(time.Second, "PUT", "/v1/kv/k", "", "X-Consul-Token", "").Status)
	})
}

// Names to join, checks, handlers of watches and recursors are all on the network in memory.
func TestOutgoingConnections(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := w.Cluster(Spec{Servers: 1, Config: `client_addr = "0.0.0.0", alt_domain = "example"`}).Servers[0]
		w.Net.SetName("server.example", server.IP)
		web := w.NewIP()
		w.Net.SetName("web.example", web)
		host := w.Net.Host(web)
		l, err := host.Listen(":80", network.Options{})
		require.NoError(w, err)
		var told atomic.Bool
		s := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			told.CompareAndSwap(false, r.URL.Path == "/changed")
		})}
		go s.Serve(l)
		defer s.Close()

		a := w.NewAgent("a", fmt.Sprintf(`
			retry_join = ["provider=dns name=server.example"], recursors = ["%s:8600"]
			checks = [{id = "http", name = "http", http = "http://web.example/", interval = "10s"},
				{id = "tcp", name = "tcp", tcp = "web.example:80", interval = "10s"}]
			watches = [{type = "nodes", handler_type = "http", http_handler_config {path = "http://web.example/changed"}}]`,
			server.IP)).Start()
		checks := func(status string) func() bool {
			return func() bool { return strings.Count(server.Get("/v1/health/node/a"), `"Status":"`+status) >= 2 }
		}
		time.Sleep(time.Minute)
		require.False(w, checks("critical")())
		require.True(w, checks("passing")())
		require.True(w, told.Load())
		for _, protocol := range []string{"udp", "tcp"} {
			answer, err := a.DNS(protocol, "s1.node.example", dns.TypeA)
			require.NoError(w, err)
			require.Equal(w, server.IP.String(), answer.Answer[0].(*dns.A).A.String())
		}
		defer w.Net.Cut(a.Host, host)()
		w.Within(30*time.Second, "the checks to fail", checks("critical"))
	})
}
