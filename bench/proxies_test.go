package bench

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/structpb"

	"concord/agent/mesh/xds"
	"concord/agent/test/testcluster"
	"concord/bench/proxy"
)

const (
	proxies = 1000
	perConn = 50
)

// BenchmarkProxies has 1,000 xDS streams to one server, each of a proxy that calls a service. One of its ten instances
// fails and recovers. With "one" all streams are of the same proxy. With "each" they are of proxies of one service at
// 1,000 addresses, as on Kubernetes.
func BenchmarkProxies(b *testing.B) {
	agent := testcluster.NewAgent(b, "server-1", map[string]any{"server": true, "bootstrap_expect": 1,
		"enable_debug": true, "limits": map[string]any{"http_max_conns_per_client": 1000}})
	port := testcluster.FreePort(b)
	agent.Args = append(agent.Args, "-grpc-port", strconv.Itoa(port))
	agent.Start()
	agent.WaitForLeader()
	register := func(service string, i int, status string, proxy map[string]any) {
		agent.Must(http.MethodPut, "/v1/catalog/register", map[string]any{"Node": "pods",
			"Address": "10.0.0.1", "SkipNodeUpdate": i > 0,
			"Service": map[string]any{"Kind": "connect-proxy", "ID": fmt.Sprint(service, i), "Service": service + "-proxy",
				"Address": fmt.Sprintf("10.1.%d.%d", i/250, i%250), "Port": 20000, "Proxy": proxy},
			"Check": map[string]any{"CheckID": fmt.Sprint(service, i), "ServiceID": fmt.Sprint(service, i), "Status": status}})
	}
	instance := func(i int, status string) {
		register("api", i, status, map[string]any{"DestinationServiceName": "api"})
	}
	for i := range 10 {
		instance(i, "passing")
	}
	each(b, proxies, func(i int) error {
		register("web", i, "passing", map[string]any{"DestinationServiceName": "web", "LocalServicePort": 8080,
			"Upstreams": []any{map[string]any{"DestinationName": "api", "LocalBindPort": 9100}}})
		return nil
	})
	failing, added := false, 10
	flap := func() {
		failing = !failing
		instance(0, map[bool]string{true: "critical", false: "passing"}[failing])
	}
	for _, c := range []struct {
		name    string
		streams int
		id      func(int) string
		change  func()
	}{
		{"new instance", 1, func(int) string { return "web0" }, func() { instance(added, "passing"); added++ }},
		{"one", proxies, func(int) string { return "web0" }, flap},
		{"each", proxies, func(i int) string { return fmt.Sprint("web", i) }, flap},
	} {
		b.Run(c.name, func(b *testing.B) {
			tellProxies(b, agent, fmt.Sprintf("%s:%d", agent.Host, port), c.streams, c.id, c.change)
		})
	}
}

// tellProxies measures how long a change takes until all proxies know it, and what that costs the server.
func tellProxies(b *testing.B, agent *testcluster.Agent, address string, n int, id func(int) string, change func()) {
	pages, pid := net.JoinHostPort(agent.Host, strconv.Itoa(agent.HTTP)), agent.Cmd.Process.Pid
	before := live(b, pages)
	all := openProxies(b, address, n, id)
	defer all.close()
	memory := live(b, pages) - before
	used := processorTime(b, pid)
	var took []time.Duration
	b.ResetTimer()
	for range b.N {
		all.updates.Add(n)
		began := time.Now()
		change()
		all.updates.Wait()
		took = append(took, time.Since(began))
	}
	b.StopTimer()
	slices.Sort(took)
	b.ReportMetric(memory/float64(n), "KiB/proxy")
	b.ReportMetric(float64((processorTime(b, pid)-used).Microseconds())/float64(b.N*n), "µs-CPU/proxy")
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "median-ms")
}

// openedProxies are streams that were opened together.
type openedProxies struct {
	b       *testing.B
	conns   []*grpc.ClientConn
	updates sync.WaitGroup // of the endpoints, that are to come
}

// openProxies opens streams, and waits for the endpoints that each gets first.
func openProxies(b *testing.B, address string, n int, id func(int) string) *openedProxies {
	all := &openedProxies{b: b}
	all.updates.Add(n)
	for i := range n {
		if i%perConn == 0 {
			conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
			require.NoError(b, err)
			all.conns = append(all.conns, conn)
		}
		node, err := structpb.NewStruct(map[string]any{"node_name": "pods"})
		require.NoError(b, err)
		go all.follow(all.conns[i/perConn], &core.Node{Id: id(i), Metadata: node})
	}
	all.updates.Wait()
	return all
}

// follow counts the responses with endpoints.
func (all *openedProxies) follow(conn *grpc.ClientConn, node *core.Node) {
	err := proxy.Follow(all.b.Context(), conn, node, func(r *discovery.DeltaDiscoveryResponse) {
		if r.TypeUrl == xds.Endpoint {
			all.updates.Done()
		}
	})
	if conn.GetState() != connectivity.Shutdown {
		all.b.Error(err)
	}
}

func (all *openedProxies) close() {
	for _, c := range all.conns {
		_ = c.Close()
	}
}
