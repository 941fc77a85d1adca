package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"concord/agent/mesh/xds"
	"concord/bench/cluster"
	"concord/bench/proxy"
	"concord/internal/sys/sleep"
)

const (
	transparentRow = "transparent"

	// The estate around the transparent proxies, before -scale.
	estateInstances, estateSidecars = 3000, 1000
	servicesInEstate, onEachNode    = 200, 6

	// Intentions let every proxy call these services. The late upstream is registered after the measurement.
	firstUpstream, lateUpstream = "first", "late"
)

// sidecarRules are the permissions of a service identity.
const sidecarRules = `service %[1]q { policy = "write" }
service "%[1]s-sidecar-proxy" { policy = "write" }
service_prefix "" { policy = "read" }
node_prefix "" { policy = "read" }
`

// transparentProxies measures what the registration of an unrelated instance costs a server with transparent proxies.
func (t *trial) transparentProxies(ctx context.Context) error {
	if err := t.registerMesh(ctx); err != nil {
		return err
	}
	proxies := make([]*playedProxy, t.sized(t.work.size))
	for i := range proxies {
		// Each real proxy has a connection of its own, and a server bounds the streams of one connection.
		conn, err := grpc.NewClient(t.grpc, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		defer conn.Close()
		if proxies[i], err = t.startProxy(ctx, conn, fmt.Sprint("pod-", i)); err != nil {
			return err
		}
	}
	if err := awaitUpstream(proxies, firstUpstream); err != nil {
		return err
	}
	t.settle(ctx)
	changes := max(1, int(t.time/time.Second))
	c, err := t.measured(ctx, func() error {
		for i := range changes {
			if err := t.leader.Call(ctx, "PUT", "/v1/catalog/register", registration(i, "batch", 1, ""), nil); err != nil {
				return err
			}
			sleep.For(ctx, changeInterval) // both products gather changes for a moment
			t.settle(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}
	t.Values[changeCPU], t.Values[memory] = millis(c.servers)/float64(changes), t.leader.Memory()
	// A server that ignored the catalog would cost nothing.
	if err := t.registerUpstream(ctx, lateUpstream); err != nil {
		return err
	}
	return awaitUpstream(proxies, lateUpstream)
}

// registerMesh registers the estate, and the first upstream.
func (t *trial) registerMesh(ctx context.Context) error {
	service := func(i int) string { return fmt.Sprint("service-", i%servicesInEstate) }
	instance := func(i int) []byte { return registration(i/onEachNode, service(i), 1, "") }
	if err := fill(ctx, usualClients, t.sized(estateInstances), t.registrar(ctx, instance)); err != nil {
		return err
	}
	sidecar := func(i int) []byte { return sidecarRegistration(i/onEachNode, service(i)) }
	if err := fill(ctx, usualClients, t.sized(estateSidecars), t.registrar(ctx, sidecar)); err != nil {
		return err
	}
	return t.registerUpstream(ctx, firstUpstream)
}

// registerUpstream lets every proxy call a service, and then registers that service with a sidecar.
func (t *trial) registerUpstream(ctx context.Context, service string) error {
	entry := fmt.Appendf(nil, `{"Kind":"service-intentions","Name":%q,"Sources":[{"Name":"*","Action":"allow"}]}`, service)
	write := func(ctx context.Context) error { return t.leader.Call(ctx, "PUT", "/v1/config", entry, nil) }
	if err := t.cluster.Await(ctx, "an intention", write); err != nil { // a new Consul refuses intentions at first
		return err
	}
	if err := t.leader.Call(ctx, "PUT", "/v1/catalog/register", registration(0, service, 1, ""), nil); err != nil {
		return err
	}
	return t.leader.Call(ctx, "PUT", "/v1/catalog/register", sidecarRegistration(0, service), nil)
}

// sidecarRegistration is the sidecar of a service, on a node that exists.
func sidecarRegistration(node int, service string) []byte {
	return fmt.Appendf(nil, `{"Node":"node-%07d","SkipNodeUpdate":true,"Service":{"Kind":"connect-proxy",`+
		`"Service":"%[2]s-sidecar-proxy","Port":21000,"Proxy":{"DestinationServiceName":%[2]q}}}`, node, service)
}

// playedProxy is an xDS stream.
type playedProxy struct {
	clusters chan []string // the names in each response
	ended    chan error
}

// startProxy registers a transparent proxy with a token of its own, and opens its stream.
func (t *trial) startProxy(ctx context.Context, conn *grpc.ClientConn, service string) (*playedProxy, error) {
	token, err := t.cluster.NewToken(ctx, service, fmt.Sprintf(sidecarRules, service))
	if err != nil {
		return nil, err
	}
	h, id := newHTTP(ctx, t.leader.HTTP), service+"-sidecar-proxy"
	h.token = token
	body := fmt.Appendf(nil, `{"Name":%q,"Kind":"connect-proxy","Port":21000,`+
		`"Proxy":{"DestinationServiceName":%q,"Mode":"transparent"}}`, id, service)
	if err := h.do("PUT", "/v1/agent/service/register", body, nil); err != nil {
		return nil, err
	}
	p := &playedProxy{clusters: make(chan []string, 16), ended: make(chan error, 1)}
	got := func(r *discovery.DeltaDiscoveryResponse) {
		if r.TypeUrl != xds.Cluster {
			return
		}
		var names []string
		for _, c := range r.Resources {
			names = append(names, c.Name)
		}
		select {
		case p.clusters <- names:
		case <-ctx.Done():
		}
	}
	withToken := metadata.AppendToOutgoingContext(ctx, "x-consul-token", token)
	go func() { p.ended <- proxy.Follow(withToken, conn, &core.Node{Id: id}, got) }()
	return p, nil
}

// awaitUpstream waits until each proxy has got the cluster of a service.
func awaitUpstream(proxies []*playedProxy, service string) error {
	timeout := time.After(cluster.Patience)
	for _, p := range proxies {
		for has := false; !has; {
			select {
			case names := <-p.clusters:
				has = slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, service+".") })
			case err := <-p.ended:
				return fmt.Errorf("the stream of a proxy has ended: %w", err)
			case <-timeout:
				return fmt.Errorf("a proxy did not get the upstream %s", service)
			}
		}
	}
	return nil
}
