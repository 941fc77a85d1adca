package daemon

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	grpcapi "concord/agent/api/grpc"
	"concord/agent/mesh/authority"
	"concord/agent/mesh/envoy"
	"concord/agent/mesh/follow"
	"concord/agent/mesh/state"
	"concord/agent/mesh/xds"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/sys/loopback"
)

// meshAgent is this agent for what follows the proxies of the service mesh.
type meshAgent struct{ *Agent }

func (a meshAgent) Services(ctx context.Context) (map[string]*catalog.NodeService, <-chan struct{}, error) {
	changed := a.tasks.services.changed()
	all, err := a.Agent.Services(ctx)
	byID := make(map[string]*catalog.NodeService, len(all))
	for i := range all {
		byID[all[i].Service.ID] = &all[i].Service
	}
	if err == nil {
		err = a.exposeChecks(ctx, byID)
	}
	return byID, changed, err
}

// exposeChecks tells proxies which paths they have to pass on, so that the agent can look at the health of their
// services.
func (a meshAgent) exposeChecks(ctx context.Context, services map[string]*catalog.NodeService) error {
	checks, err := a.Agent.Checks(ctx)
	paths := map[string][]catalog.ExposePath{}
	for i := range checks {
		if p, ok := checks[i].ExposedPath(); ok {
			paths[checks[i].Check.ServiceID] = append(paths[checks[i].Check.ServiceID], p)
		}
	}
	if len(paths) == 0 {
		return err
	}
	for id, s := range services {
		if c := s.Proxy.Config(); s.Kind == catalog.KindProxy && paths[c.DestinationServiceID] != nil {
			next := *s
			c.Expose.Paths = append(c.Expose.Paths, paths[c.DestinationServiceID]...)
			next.Proxy = c.Proxy()
			services[id] = &next
		}
	}
	return err
}

func (a meshAgent) Roots(ctx context.Context, after uint64, wait time.Duration) (authority.RootList, error) {
	return a.roots.Get(ctx, after, wait)
}

// Leaf implements follow.Agent. The agent may have the certificate already, so the token counts, and not only what the
// servers say.
func (a meshAgent) Leaf(ctx context.Context, token, service string, after uint64, wait time.Duration) (*authority.Leaf,
	error) {
	c := authorizedAgent{agent: a.Agent, token: token}
	leaf, _, err := c.Leaf(ctx, service, after, wait)
	return leaf, err
}

func (a meshAgent) Renew(service string) { a.leafs.Renew(service) }

// openMesh begins to serve proxies.
func (a *Agent) openMesh() error {
	a.mesh = follow.New(a.ctx, follow.Config{Datacenter: a.cfg.Node.Datacenter, Node: a.cfg.Node.Name,
		Address:      a.cfg.Advertise.String(),
		IPv6:         a.cfg.Node.Agent.IPv6,
		NoIPv4:       a.cfg.Node.Agent.IPv6 && loopback.LacksIPv4(),
		DefaultAllow: a.cfg.HTTP.OpenMesh(), Log: a.log}, meshAgent{a})
	go a.followProxyConfigs()
	return nil
}

// Proxy implements endpoint.Agent. The client needs the permission before the agent begins to follow anything, and after
// it has waited.
func (c *authorizedAgent) Proxy(ctx context.Context, k follow.Key, after uint64, wait time.Duration) (*follow.State,
	error) {
	one := &catalog.NodeService{Service: k.ID, Mesh: catalog.Mesh{Proxy: k.Proxy}}
	if k.Proxy == "" {
		all, err := c.agent.Services(ctx)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(all, func(s local.Service) bool { return s.Service.ID == k.ID })
		if i < 0 {
			_, err := c.rights(ctx)
			return nil, cmp.Or(err, fmt.Errorf("%w: %s", follow.ErrUnknown, k.ID))
		}
		one = &all[i].Service
	}
	if err := c.standsFor(ctx, one.Service, one.Proxy.Config()); err != nil {
		return nil, err
	}
	k.Token = c.token
	view, err := c.agent.mesh.Follow(k)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	s, err := view.Next(ctx, after, wait)
	switch {
	case err != nil:
		return nil, err
	case s.Err != nil:
		return nil, s.Err
	}
	return s, c.standsFor(ctx, s.Proxy.Registration.Service, s.Proxy.Registration.Config)
}

// standsFor returns nil if the client may be a proxy of that name and configuration.
func (c *authorizedAgent) standsFor(ctx context.Context, name string, of catalog.ProxyConfig) error {
	return c.need(ctx, acl.Service, acl.Write, cmp.Or(of.DestinationServiceName, name))
}

// proxyView is a proxy for the gRPC API.
type proxyView struct {
	*follow.View
	c *authorizedAgent
}

// Proxy implements grpcapi.Backend. A proxy may connect before it is registered, and then waits. Nobody knows yet whose
// proxy it is, so the client needs the permission to register some service.
func (b grpcBackend) Proxy(ctx context.Context, secret, node, id string) (grpcapi.Proxy, error) {
	rights, err := b.agent.as(secret).rights(ctx)
	if err == nil {
		err = rights.NeedAny(acl.Service, acl.Write)
	}
	if err != nil {
		return nil, err
	}
	return b.follow(ctx, secret, follow.Key{Node: node, ID: id})
}

// Program implements grpcapi.Backend. The client needs the permission to register the service.
func (b grpcBackend) Program(ctx context.Context, secret, as string, names []string) (grpcapi.Proxy, error) {
	if as != "" {
		if err := b.agent.as(secret).need(ctx, acl.Service, acl.Write, as); err != nil {
			return nil, err
		}
	}
	return b.follow(ctx, secret, follow.Key{Calls: strings.Join(names, " "), As: as})
}

func (b grpcBackend) follow(ctx context.Context, secret string, k follow.Key) (grpcapi.Proxy, error) {
	c := b.agent.as(secret)
	if _, err := c.rights(ctx); err != nil {
		return nil, err
	}
	k.Token = c.token
	view, err := b.agent.mesh.Follow(k)
	if err != nil {
		return nil, err
	}
	b.agent.streams.Add(1)
	return proxyView{view, c}, nil
}

func (p proxyView) Close() {
	p.c.agent.streams.Add(-1)
	p.View.Close()
}

func (p proxyView) Now(ctx context.Context, e grpcapi.Envoy) (xds.Snapshot, <-chan struct{}, error) {
	s, changed := p.View.Now()
	if err := p.authorize(ctx, s); err != nil || s == nil || s.Proxy == nil {
		return nil, changed, err
	}
	if s.Proxy.Terminating == nil { // the others do not depend on it
		e.Admin = netip.AddrPort{}
	}
	all := s.Derive(func(*state.Proxy) any { return &snapshots{of: map[grpcapi.Envoy]xds.Snapshot{}} }).(*snapshots)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.of[e] == nil {
		if len(all.of) >= maxSnapshots {
			clear(all.of)
		}
		all.of[e] = p.c.agent.snapshot(s.Proxy, e)
	}
	return all.of[e], changed, nil
}

// snapshots are what one state means for different Envoys. All share the state, and those that are alike what it means.
type snapshots struct {
	mu sync.Mutex
	of map[grpcapi.Envoy]xds.Snapshot
}

// maxSnapshots bounds how many of them are kept, because a client could claim to be ever other Envoys.
const maxSnapshots = 8

func (a *Agent) snapshot(proxy *state.Proxy, e grpcapi.Envoy) xds.Snapshot {
	own := *proxy
	own.RecentEnvoy, own.Admin, own.Authorities = e.Recent, e.Admin, authorities()
	all, problems := envoy.Build(&own)
	for _, problem := range problems {
		a.log.Warn("mesh: skipped part of a proxy's configuration", "proxy", proxy.Registration.ID, "error", problem)
	}
	snapshot := envoy.Snapshot(all)
	envoy.AddStandIns(snapshot, &own)
	return snapshot
}

// authorityFiles are where operating systems have the authorities that they trust.
var authorityFiles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
	"/etc/ssl/ca-bundle.pem", "/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
	"/etc/ssl/cert.pem"}

// authorities is the file of this machine, where its Envoys are, too; empty: it has none.
func authorities() string {
	for _, file := range append([]string{os.Getenv("SSL_CERT_FILE")}, authorityFiles...) {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return ""
}

// authorize returns nil if the client may have the state. For a program without a certificate, the servers decide for
// each service.
func (p proxyView) authorize(ctx context.Context, s *follow.State) error {
	if s != nil && authority.Denies(s.Err) {
		return s.Err
	}
	if s == nil || s.Proxy == nil || s.Proxy.Registration.Service == "" {
		_, err := p.c.rights(ctx)
		return err
	}
	return p.c.standsFor(ctx, s.Proxy.Registration.Service, s.Proxy.Registration.Config)
}
