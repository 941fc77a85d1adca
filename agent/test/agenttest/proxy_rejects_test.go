package agenttest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/stretchr/testify/require"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/metadata"

	"concord/agent/mesh/xds"
)

// pickyEnvoy follows the listeners of db's proxy. Like Envoy, it rejects an access log in a missing directory.
type pickyEnvoy struct {
	hasDirectory atomic.Bool
	accepted     atomic.Value // the text of the last response that it has accepted
}

func (e *pickyEnvoy) judge(response fmt.Stringer) *rpcstatus.Status {
	if strings.Contains(response.String(), "/missing/log") && !e.hasDirectory.Load() {
		return &rpcstatus.Status{Message: "unable to open file '/missing/log' -----BEGIN PRIVATE KEY-----MIIC"}
	}
	e.accepted.Store(response.String())
	return nil
}

// start connects to an agent. Recv reports why a Send has failed.
func (e *pickyEnvoy) start(a *Agent, incremental bool) (stop func()) {
	ctx, stop := context.WithCancel(metadata.AppendToOutgoingContext(a.w.Context(), "x-consul-token", a.Token))
	client, node := discovery.NewAggregatedDiscoveryServiceClient(a.GRPC()), &core.Node{Id: "db-sidecar-proxy"}
	if incremental {
		go func() {
			stream, err := client.DeltaAggregatedResources(ctx)
			for last := new(discovery.DeltaDiscoveryResponse); err == nil; last, err = stream.Recv() {
				_ = stream.Send(&discovery.DeltaDiscoveryRequest{Node: node, TypeUrl: xds.Listener, ResponseNonce: last.Nonce,
					ErrorDetail: e.judge(last)})
			}
		}()
		return stop
	}
	go func() {
		stream, err := client.StreamAggregatedResources(ctx)
		for last := new(discovery.DiscoveryResponse); err == nil; last, err = stream.Recv() {
			_ = stream.Send(&discovery.DiscoveryRequest{Node: node, TypeUrl: xds.Listener, ResponseNonce: last.Nonce,
				ErrorDetail: e.judge(last)})
		}
	}()
	return stop
}

// The operator carries out both remedies that doctor prints.
func TestDoctorFindsAProxyThatRejectsItsConfiguration(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true, Config: `ports { grpc = 8502 }`}).Servers[0]
		a.Put("/v1/agent/service/register", `{"Name": "db", "Port": 80, "Connect": {"SidecarService": {}}}`)
		logTo := func(path string) {
			a.writeEntry(`{"Kind": "proxy-defaults", "Name": "global",
				"AccessLogs": {"Enabled": true, "Type": "file", "Path": "` + path + `"}}`)
		}
		diagnosis := func(rejecting int) string {
			a.awaitText("/v1/agent/metrics", fmt.Sprintf(`xds.server.streams_rejecting","Value":%d`, rejecting), true)
			out, _ := a.CLI("doctor", "-token="+RootToken)
			return strings.Join(strings.Fields(out), " ")
		}
		for _, incremental := range []bool{true, false} {
			envoy := &pickyEnvoy{}
			stop := envoy.start(a, incremental)
			logTo("/missing/log")
			found := diagnosis(1)
			require.Regexp(w, `"db-sidecar-proxy" rejects the Listener "public_listener.*unable to open file`, found)
			require.NotContains(w, found, "MIIC")
			w.await("the listener without its log", func() bool {
				accepted := envoy.accepted.Load().(string)
				return strings.Contains(accepted, "public_listener") && !strings.Contains(accepted, "/log")
			})
			require.Equal(w, 403, a.Do(pollTimeout, "GET", "/v1/agent/self", "", "X-Consul-Token", "anonymous").Status)

			logTo("/present/log")
			require.NotContains(w, diagnosis(0), "proxy-rejects")
			require.Contains(w, envoy.accepted.Load(), "/present/log")

			logTo("/missing/log")
			require.Contains(w, diagnosis(1), "proxy-rejects")
			envoy.hasDirectory.Store(true)
			stop()
			stop = envoy.start(a, incremental)
			w.await("the listener", func() bool { return strings.Contains(envoy.accepted.Load().(string), "/missing/log") })
			require.NotContains(w, diagnosis(0), "proxy-rejects")
			stop()
		}
	})
}
