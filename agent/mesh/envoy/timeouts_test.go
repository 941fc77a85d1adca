package envoy

import (
	"testing"
	"time"

	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

func TestNegativeTimeoutsAreOff(t *testing.T) {
	t.Parallel()
	a := &route.RouteAction{}
	new(builder).as(&entry.RouteDestination{RequestTimeout: -1e9, IdleTimeout: -1}, a, &entry.ChainResolver{RequestTimeout: time.Hour})
	require.NotNil(t, a.Timeout)
	require.NotNil(t, a.IdleTimeout)
	require.Zero(t, a.Timeout.AsDuration())
	require.Zero(t, a.IdleTimeout.AsDuration())
}

func TestTerminatingGatewayTakesTheResolversTimeout(t *testing.T) {
	t.Parallel()
	all, _ := Build(&state.Proxy{Datacenter: "dc1", TrustDomain: "t.consul", Roots: []*catalog.Root{{Active: true}},
		Registration: state.Registration{Kind: catalog.KindTerminatingGateway, Address: "127.0.0.1", Port: 8443},
		Terminating: &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{}, Leaf: &authority.Leaf{},
			Served: state.Served{Name: "db", Protocol: "http", Endpoints: map[string][]state.Endpoint{"": {}, "v1": {}},
				Resolver: &entry.ServiceResolver{RequestTimeout: entry.Span(time.Minute),
					Subsets: map[string]entry.Subset{"v1": {}}}}}}}})
	routes := all[TypeURL((*route.RouteConfiguration)(nil))]
	require.Len(t, routes, 2, "the service and its subset")
	for name, r := range routes {
		to := r.(*route.RouteConfiguration).VirtualHosts[0].Routes[0].GetRoute()
		require.Equal(t, time.Minute, to.Timeout.AsDuration(), name)
	}
}

func TestRetriesLeaveOutTheTargetsThatWereTried(t *testing.T) {
	t.Parallel()
	retries, a := &entry.RouteDestination{NumRetries: 2}, &route.RouteAction{}
	new(builder).as(retries, a, &entry.ChainResolver{})
	require.Nil(t, a.RetryPolicy.RetryPriority)
	new(builder).as(retries, a, &entry.ChainResolver{}, &entry.ChainResolver{Failover: &entry.ChainFailover{}})
	require.Equal(t, "envoy.retry_priorities.previous_priorities", a.RetryPolicy.RetryPriority.GetName())
}
