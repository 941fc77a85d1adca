// Package proxy plays Envoy's side of an xDS stream, so that benchmarks can have hundreds of proxies in one process.
package proxy

import (
	"context"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"

	"concord/agent/mesh/xds"
)

// Follow asks for the clusters, their endpoints and the listeners of a proxy. It acknowledges each response, and then
// passes the response to got. It returns the error that ends the stream.
func Follow(ctx context.Context, conn *grpc.ClientConn, node *core.Node, got func(*discovery.DeltaDiscoveryResponse)) error {
	stream, err := discovery.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		return err
	}
	// If Send fails, the next Recv has the reason.
	_ = stream.Send(&discovery.DeltaDiscoveryRequest{Node: node, TypeUrl: xds.Cluster})
	_ = stream.Send(&discovery.DeltaDiscoveryRequest{TypeUrl: xds.Listener})
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if r.TypeUrl == xds.Cluster {
			ask := &discovery.DeltaDiscoveryRequest{TypeUrl: xds.Endpoint}
			for _, c := range r.Resources {
				if c.Name != "local_app" {
					ask.ResourceNamesSubscribe = append(ask.ResourceNamesSubscribe, c.Name)
				}
			}
			_ = stream.Send(ask)
		}
		_ = stream.Send(&discovery.DeltaDiscoveryRequest{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce})
		got(r)
	}
}
