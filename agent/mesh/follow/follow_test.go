package follow

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/level"
	"concord/internal/ca"
	"concord/store"
	"concord/store/memstore"
)

// fake is an agent with a catalog of its own.
type fake struct {
	t  *testing.T
	db *memstore.Store

	mu       sync.Mutex
	index    uint64
	services map[string]*catalog.NodeService
	down     bool   // no server answers
	early    bool   // the servers run concord.2
	denied   string // the service whose intentions the token may not read
	changed  chan struct{}
	cert     string // that services get
	renewed  chan string
}

func start(t *testing.T) (*fake, *Follower) {
	a := &fake{t: t, db: memstore.Open(memstore.NewDisk()), services: map[string]*catalog.NodeService{},
		changed: make(chan struct{}), renewed: make(chan string, 9)}
	return a, New(t.Context(), Config{Datacenter: "dc1", Node: "n1", DefaultAllow: true}, a)
}

// change changes the agent, and wakes all who wait for that.
func (a *fake) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *fake) apply(c catalog.Command) {
	a.change(func() {
		b := a.db.NewBatch()
		a.index++
		result, _, err := catalog.Apply(b, a.index, c, nil)
		require.NoError(a.t, err)
		require.Empty(a.t, result.Err)
		require.NoError(a.t, b.Commit(store.NoSync))
	})
}

func (a *fake) write(e entry.Entry) {
	c, err := catalog.NewConfigEntry(e)
	require.NoError(a.t, err)
	a.apply(&catalog.WriteConfigEntry{Entry: *c})
}

// register adds an instance of a service with its proxy to the catalog.
func (a *fake) register(node, service, status string, meta map[string]string) {
	proxy := catalog.ProxyConfig{DestinationServiceName: service}
	a.apply(&catalog.Register{Node: node, Address: "10.0.0." + node[1:], Service: &catalog.NodeService{
		Kind: catalog.KindProxy, ID: service + "-proxy", Service: service + "-proxy", Port: 20000, Meta: meta,
		Weights: &catalog.Weights{Passing: 1, Warning: 1}, Mesh: catalog.Mesh{Proxy: proxy.Proxy()}},
		Checks: []*catalog.HealthCheck{{CheckID: service, ServiceID: service + "-proxy", Status: status}}})
}

// local registers a proxy with the agent itself.
func (a *fake) local(id string, c catalog.ProxyConfig) {
	a.change(func() {
		a.services = maps.Clone(a.services)
		a.services[id] = &catalog.NodeService{Kind: catalog.KindProxy, ID: id, Service: "web-proxy", Port: 21000,
			Mesh: catalog.Mesh{Proxy: c.Proxy()}}
	})
}

func (a *fake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := req.Procedure.(*wire.Datacenters); ok {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1"}}}
	}
	for ctx.Err() == nil {
		q, _ := req.Read.Query.(*catalog.IntentionsQuery)
		switch {
		case a.down:
			return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
		case a.early && req.Level() >= level.Concord3:
			return &wire.Response{Code: wire.Refused, Reason: wire.ReasonNeedsUpgrade, Err: "upgrade all servers first"}
		case q != nil && q.Destination == a.denied && a.denied != "":
			return &wire.Response{Code: wire.Denied, Err: "Permission denied"}
		}
		answer, err := catalog.Run(a.db, req.Read.Query)
		require.NoError(a.t, err)
		if max(1, answer.Index) > req.Read.MinIndex {
			return &wire.Response{Answer: &answer}
		}
		a.wait(ctx)
	}
	return &wire.Response{Code: wire.Failed}
}

func (a *fake) wait(ctx context.Context) {
	changed := a.changed
	a.mu.Unlock()
	defer a.mu.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	}
}

func (a *fake) Services(context.Context) (map[string]*catalog.NodeService, <-chan struct{}, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.services, a.changed, nil
}

func (a *fake) Roots(ctx context.Context, after uint64, _ time.Duration) (authority.RootList, error) {
	if after > 0 {
		<-ctx.Done()
	}
	return authority.RootList{List: []*catalog.Root{{ID: "r", Active: true, ExternalTrustDomain: "t"}}, Index: 1}, nil
}

func (a *fake) Leaf(ctx context.Context, _, service string, after uint64, _ time.Duration) (*authority.Leaf, error) {
	if after > 0 {
		<-ctx.Done()
	}
	if service == "forbidden" {
		return nil, &authority.Refusal{Response: &wire.Response{Code: wire.Denied, Err: "Permission denied"}}
	}
	return &authority.Leaf{Service: service, CertPEM: a.cert, RaftIndex: catalog.RaftIndex{ModifyIndex: 1}}, nil
}

func (a *fake) Renew(service string) { a.renewed <- service }

// await returns the first state that fits.
func await(t *testing.T, v *View, fits func(*State) bool) *State {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var index uint64
	for {
		s, err := v.Next(ctx, index, time.Minute)
		require.NoError(t, err)
		if fits(s) {
			return s
		}
		index = s.Index
	}
}

func follow(t *testing.T, f *Follower, k Key) *View {
	v, err := f.Follow(k)
	require.NoError(t, err)
	t.Cleanup(v.Close)
	return v
}

var calls = catalog.ProxyConfig{DestinationServiceName: "web",
	Upstreams: []catalog.Upstream{{DestinationName: "api", LocalBindPort: 9100}}}

func TestSidecar(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	v := follow(t, f, Key{ID: "web-1-proxy"})
	s := await(t, v, func(*State) bool { return true })
	require.ErrorIs(t, s.Err, ErrUnknown)

	a.register("n2", "api", "passing", map[string]string{"version": "1"})
	a.local("web-1-proxy", calls)
	const target = "api.default.default.dc1"
	endpoints := func(s *State) []state.Endpoint { return s.Proxy.Upstreams[0].Endpoints[target] }
	s = await(t, v, func(s *State) bool { return s.Proxy != nil })
	require.Equal(t, "web", s.Proxy.Leaf.Service)
	require.Equal(t, "t.consul", s.Proxy.TrustDomain)
	require.Equal(t, state.Access{DefaultAllow: true}, s.Proxy.Access)
	first := state.Endpoint{Address: "10.0.0.2", Port: 20000, Healthy: true, Weight: 1}
	require.Equal(t, []state.Endpoint{first}, endpoints(s))

	a.register("n3", "api", "critical", map[string]string{"version": "2"})
	s = await(t, v, func(s *State) bool { return len(endpoints(s)) == 2 })
	require.Equal(t, state.Endpoint{Address: "10.0.0.3", Port: 20000, Weight: 1}, endpoints(s)[1])

	// The entries of the service lead to a part of its instances, and say who may connect.
	a.write(&entry.ServiceResolver{Head: entry.Head{Kind: "service-resolver", Name: "api"}, DefaultSubset: "old",
		Subsets: map[string]entry.Subset{"old": {Filter: "Service.Meta.version == 1"}}})
	s = await(t, v, func(s *State) bool { return s.Proxy.Upstreams[0].Endpoints["old."+target] != nil })
	require.Equal(t, map[string][]state.Endpoint{"old." + target: {first}}, s.Proxy.Upstreams[0].Endpoints)
	a.write(&entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "web"},
		Sources: []*entry.Source{{Name: "db", Action: "deny", Type: "consul"}}})
	s = await(t, v, func(s *State) bool { return len(s.Proxy.Access.Intentions) == 1 })
	require.Equal(t, "db", s.Proxy.Access.Intentions[0].Name)

	text, err := json.Marshal(s.Proxy)
	require.NoError(t, err)
	var again state.Proxy
	require.NoError(t, json.Unmarshal(text, &again))
	back, err := json.Marshal(&again)
	require.NoError(t, err)
	require.JSONEq(t, string(text), string(back), "the built-in proxy reads what the agent writes")
}

// Entries that no proxy can read deny what they are about, and keep nothing else from the proxies.
func TestBrokenExpressions(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.local("web-1-proxy", calls)
	head := func(kind, name string) entry.Head { return entry.Head{Kind: kind, Name: name} }
	fine, broken := &entry.Permission{Action: "allow", HTTP: &entry.HTTPPermission{PathExact: "/a"}},
		&entry.Permission{Action: "allow", HTTP: &entry.HTTPPermission{PathRegex: "(", Methods: []string{"GET"},
			Header: []entry.HeaderPermission{{Name: "a", Regex: "["}, {Name: "b", Regex: "b"}}}}
	a.write(&entry.ServiceDefaults{Head: head("service-defaults", "web"), Protocol: "http", RateLimits: &entry.RateLimits{
		InstanceLevel: entry.InstanceRateLimits{RequestsPerSecond: 9, Routes: []entry.RouteRateLimit{{PathRegex: "("}}}}})
	a.write(&entry.ServiceIntentions{Head: head("service-intentions", "web"), Sources: []*entry.Source{
		{Name: "db", Type: "consul", Permissions: []*entry.Permission{fine, broken}}}})
	a.write(&entry.ServiceDefaults{Head: head("service-defaults", "api"), Protocol: "http"})
	a.write(&entry.ServiceRouter{Head: head("service-router", "api"), Routes: []entry.Route{
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathRegex: "("}}},
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathRegex: "/b"}}}}})

	s := await(t, follow(t, f, Key{ID: "web-1-proxy"}), func(s *State) bool {
		return s.Proxy != nil && s.Proxy.RateLimits != nil && len(s.Proxy.Access.Intentions) == 1 &&
			len(s.Proxy.Upstreams) == 1 && s.Proxy.Upstreams[0].Chain != nil
	})
	require.Equal(t, []*entry.Permission{fine, {Action: "deny", HTTP: &entry.HTTPPermission{Methods: []string{"GET"},
		Header: []entry.HeaderPermission{{Name: "b", Regex: "b"}}}}}, s.Proxy.Access.Intentions[0].Permissions)
	require.Equal(t, &entry.RateLimits{InstanceLevel: entry.InstanceRateLimits{RequestsPerSecond: 9,
		Routes: []entry.RouteRateLimit{}}}, s.Proxy.RateLimits)
	chain := s.Proxy.Upstreams[0].Chain
	routes := chain.Nodes[chain.StartNode].Routes
	require.Len(t, routes, 2, "that of the entry, and the one for all other requests")
	require.Equal(t, "/b", routes[0].Definition.Match.HTTP.PathRegex)

	at := func(path string) entry.HTTPRouteMatch {
		return entry.HTTPRouteMatch{Path: entry.PathMatch{Match: "regex", Value: path}}
	}
	rules := func(all ...[]entry.HTTPRouteMatch) *entry.HTTPRoute {
		r := &entry.HTTPRoute{}
		for _, m := range all {
			r.Rules = append(r.Rules, entry.HTTPRule{Matches: m})
		}
		return r
	}
	b := &builder{p: &proxy{f: f}}
	kept := b.readableRules(rules(nil, []entry.HTTPRouteMatch{at("(")}, []entry.HTTPRouteMatch{at("("), at("/a")}))
	require.Equal(t, rules(nil, []entry.HTTPRouteMatch{at("/a")}), kept, "a rule without a match is for all requests")
}

// A proxy can start right after its registration, also while the agent follows others.
func TestJustRegistered(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.local("web-0-proxy", calls)
	await(t, follow(t, f, Key{ID: "web-0-proxy"}), func(s *State) bool { return s.Proxy != nil })
	for i := range 9 {
		id := fmt.Sprintf("web-%d-proxy", i+1)
		a.local(id, calls)
		s, err := follow(t, f, Key{ID: id}).Next(t.Context(), 0, time.Minute)
		require.NoError(t, err)
		require.NoError(t, s.Err)
	}
}

// A transparent proxy reaches services behind terminating gateways at their virtual addresses.
func TestBehindGateway(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: catalog.KindTerminatingGateway, Name: "exit"},
		Services: []entry.LinkedService{{Name: "legacy"}, {Name: "*"}}})
	a.local("web-1-proxy", catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent"})
	s := await(t, follow(t, f, Key{ID: "web-1-proxy"}), func(s *State) bool {
		return s.Proxy != nil && len(s.Proxy.Upstreams) > 0
	})
	require.Len(t, s.Proxy.Upstreams, 1)
	require.Equal(t, "legacy", s.Proxy.Upstreams[0].DestinationName)
	require.Equal(t, []string{"240.0.0.1"}, s.Proxy.Upstreams[0].Chain.AutoVirtualIPs)
}

// A transparent proxy reaches the addresses of a Destination, and is not sent the other service-defaults.
func TestDestination(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	outside := &entry.Destination{Addresses: []string{"example.org"}, Port: 443}
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "site"}, Destination: outside})
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "other"}})
	a.local("web-1-proxy", catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent"})
	s := await(t, follow(t, f, Key{ID: "web-1-proxy"}), func(s *State) bool { return s.Proxy != nil })
	require.Len(t, s.Proxy.Upstreams, 1)
	require.Equal(t, outside, s.Proxy.Upstreams[0].Destination)
	sent, err := catalog.Run(a.db, &catalog.ConfigEntriesQuery{Kind: "service-defaults", Destinations: true})
	require.NoError(t, err)
	require.Len(t, sent.Value, 1)
}

// A transparent proxy reaches a service that has no instances, but leads to another one.
func TestRedirectedService(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.write(&entry.ServiceResolver{Head: entry.Head{Kind: "service-resolver", Name: "alias"},
		Redirect: &entry.Redirect{Service: "api"}})
	a.local("web-1-proxy", catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent"})
	s := await(t, follow(t, f, Key{ID: "web-1-proxy"}), func(s *State) bool {
		return s.Proxy != nil && len(s.Proxy.Upstreams) > 0
	})
	require.Equal(t, []string{"240.0.0.1"}, s.Proxy.Upstreams[0].VirtualAddresses())
}

// A terminating gateway checks the tokens that its services want.
func TestTokensAtGateway(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.change(func() {
		a.services = map[string]*catalog.NodeService{"exit": {Kind: catalog.KindTerminatingGateway, ID: "exit",
			Service: "exit"}}
	})
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: catalog.KindTerminatingGateway, Name: "exit"},
		Services: []entry.LinkedService{{Name: "api"}}})
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "api"}, Protocol: "http"})
	provider := &entry.JWTProvider{Head: entry.Head{Kind: "jwt-provider", Name: "corp"}, Issuer: "corp"}
	a.write(provider)
	a.write(&entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "api"}, JWT: &entry.JWTRequirement{
		Providers: []*entry.JWTSource{{Name: "corp"}}}, Sources: []*entry.Source{{Name: "web", Action: "allow",
		Type: "consul"}}})
	await(t, follow(t, f, Key{ID: "exit"}), func(s *State) bool {
		return s.Proxy != nil && s.Proxy.JWTProviders["corp"] != nil && len(s.Proxy.Terminating.Services) == 1
	})
}

// The subset of a service outside the mesh has the instances that its filter finds, behind the gateway.
func TestSubsetBehindGateway(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: catalog.KindTerminatingGateway, Name: "exit"},
		Services: []entry.LinkedService{{Name: "api"}}})
	a.write(&entry.ServiceResolver{Head: entry.Head{Kind: "service-resolver", Name: "api"}, DefaultSubset: "v1",
		Subsets: map[string]entry.Subset{"v1": {Filter: "Service.Meta.version == v1"}}})
	a.apply(&catalog.Register{Node: "n9", Address: "10.0.0.9", Service: &catalog.NodeService{ID: "exit", Service: "exit",
		Kind: catalog.KindTerminatingGateway, Port: 8443}})
	a.local("web-1-proxy", calls)
	v := follow(t, f, Key{ID: "web-1-proxy"})
	for _, c := range []struct {
		version, status string
		healthy         bool
	}{{"v2", "passing", false}, {"v1", "passing", true}, {"v1", "critical", false}} {
		a.apply(&catalog.Register{Node: "n8", Address: "10.0.0.8", Service: &catalog.NodeService{ID: "api", Service: "api",
			Port: 80, Meta: map[string]string{"version": c.version}},
			Checks: []*catalog.HealthCheck{{CheckID: "api", ServiceID: "api", Status: c.status}}})
		await(t, v, func(s *State) bool {
			return s.Proxy != nil && slices.Equal(s.Proxy.Upstreams[0].Endpoints["v1.api.default.default.dc1"],
				[]state.Endpoint{{Address: "10.0.0.9", Port: 8443, Healthy: c.healthy, Weight: 1}})
		})
	}
}

// Mesh gateways lead to another datacenter as long as that has a healthy instance.
func TestThroughGateways(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	gateway := &catalog.NodeService{Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw", Address: "10.0.0.9", Port: 443,
		TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.9", Port: 8443}}}
	a.apply(&catalog.Register{Node: "n9", Address: "10.0.0.9", Service: gateway})
	c := catalog.ProxyConfig{DestinationServiceName: "web"}
	for _, mode := range []string{"local", "remote"} {
		c.Upstreams = append(c.Upstreams, catalog.Upstream{DestinationName: "api", Datacenter: "dc2",
			MeshGateway: catalog.MeshGateway{Mode: mode}})
	}
	a.local("web-1-proxy", c)
	v := follow(t, f, Key{ID: "web-1-proxy"})
	for _, status := range []string{"passing", "critical"} {
		a.register("n2", "api", status, nil)
		await(t, v, func(s *State) bool {
			if s.Proxy == nil {
				return false
			}
			const target = "api.default.default.dc2"
			lan, wan := s.Proxy.Upstreams[0].Endpoints[target], s.Proxy.Upstreams[1].Endpoints[target]
			healthy := status == "passing"
			return slices.Equal(lan, []state.Endpoint{{Address: "10.0.0.9", Port: 443, Healthy: healthy, Weight: 1}}) &&
				slices.Equal(wan, []state.Endpoint{{Address: "192.0.2.9", Port: 8443, Healthy: healthy, Weight: 1}})
		})
	}
}

// reads are the names of the sources at hand.
func (f *Follower) reads() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.sources))
}

// A mesh gateway leads other clusters to what they may use, and proxies here to what those show.
func TestGatewayBetweenClusters(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.change(func() {
		a.services = map[string]*catalog.NodeService{"gw": {Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}}
	})
	a.write(&entry.ExportedServices{Head: entry.Head{Kind: "exported-services", Name: "default"},
		Services: []entry.ExportedService{{Name: "api", Consumers: []entry.ServiceConsumer{{Peer: "west"}}}}})
	a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "id", Name: "west", State: catalog.PeeringActive}})
	a.apply(&catalog.WriteTrust{PeeringID: "id", Trust: catalog.Trust{Peer: "west", Domain: "w.consul",
		Roots: []string{"PEM"}, NameThere: "east"}})
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: "terminating-gateway", Name: "out"},
		Services: []entry.LinkedService{{Name: "bank"}}})
	proxy := catalog.ProxyConfig{DestinationServiceName: "db"}
	a.apply(&catalog.WriteImported{PeeringID: "id", Imported: catalog.Imported{Peer: "west", Service: "db",
		Instances: []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "w", Address: "192.0.2.1"},
			Service: &catalog.NodeService{Kind: catalog.KindProxy, ID: "p", Service: "db-sidecar-proxy", Port: 443,
				Mesh: catalog.Mesh{Proxy: proxy.Proxy()}}}}}})
	v := follow(t, f, Key{ID: "gw"})
	s := await(t, v, func(s *State) bool {
		return s.Proxy != nil && len(s.Proxy.MeshGateway.Imported) > 0
	})
	require.Equal(t, "bank", s.Proxy.MeshGateway.Services[0].Name)
	before := f.reads()
	a.register("n2", "web", "passing", nil)
	await(t, v, func(s *State) bool { return len(s.Proxy.MeshGateway.Services) == 2 })
	require.Subset(t, f.reads(), before, "the same reads go on after a change")
	require.Equal(t, []*catalog.Exported{{Service: "api", Peers: []string{"west"}}}, s.Proxy.MeshGateway.Exported)
	require.Equal(t, map[string][]state.Endpoint{"db.default.default.east.external.w.consul": {{Address: "192.0.2.1",
		Port: 443, Healthy: true, Weight: 1}}}, s.Proxy.MeshGateway.Imported)
}

// A mesh gateway leads the servers to those of the peers that they dial. No token makes it reroute another name.
func TestGatewayToPeerServers(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.change(func() {
		a.services = map[string]*catalog.NodeService{"gw": {Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}}
	})
	v := follow(t, f, Key{ID: "gw"})
	domain := await(t, v, func(s *State) bool { return s.Proxy != nil }).Proxy.TrustDomain
	const east = "server.east.peering.e.consul"
	for name, server := range map[string]string{"east": east, "self": catalog.PeeringServer("dc1", domain),
		"service": "db.default.dc1.internal." + domain, "acceptor": ""} {
		a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: name, Name: name, State: catalog.PeeringActive,
			PeerID: server, PeerServerName: server, PeerServerAddresses: []string{"192.0.2.1:8503", "no-port", "big:70000"}}})
	}
	a.write(&entry.Mesh{Head: entry.Head{Kind: "mesh", Name: "mesh"}, Peering: &entry.MeshPeering{
		PeerThroughMeshGateways: true}})
	s := await(t, v, func(s *State) bool { return len(s.Proxy.MeshGateway.PeerServers) > 0 })
	want := []state.Endpoint{{Address: "192.0.2.1", Port: 8503, Healthy: true, Weight: 1}}
	require.Equal(t, map[string][]state.Endpoint{east: want}, s.Proxy.MeshGateway.PeerServers)
	require.Equal(t, want, s.Proxy.Ways()[east])
}

// A proxy that starts while no server answers gets what the agent knows.
func TestServersAway(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.local("web-1-proxy", calls)
	v := follow(t, f, Key{ID: "web-1-proxy"})
	before := await(t, v, func(s *State) bool { return s.Proxy != nil })
	v2, err := f.Follow(Key{ID: "web-1-proxy", Node: "n1"})
	require.NoError(t, err)
	a.change(func() { a.down = true })
	after, _ := v2.Now()
	v2.Close()
	require.Same(t, before, after)
	a.change(func() { a.down, a.denied = false, "web" })
	s := await(t, v, func(s *State) bool { return s.Err != nil })
	require.EqualError(t, s.Err, "Permission denied", "the agent does not go on with what the token may not see any more")
}

// A proxy need not be registered.
func TestUnregistered(t *testing.T) {
	t.Parallel()
	_, f := start(t)
	c := catalog.ProxyConfig{DestinationServiceName: "web", Upstreams: []catalog.Upstream{{DestinationName: "api"}}}
	s := await(t, follow(t, f, Key{ID: "mine", Proxy: c.Proxy()}), func(s *State) bool { return s.Proxy != nil })
	require.Equal(t, "web", s.Proxy.Leaf.Service)
	require.Len(t, s.Proxy.Upstreams, 1)
}

// Proxies of one service that need the same share what was made of it.
func TestOneComputation(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.local("web-1-proxy", calls)
	a.local("web-2-proxy", calls)
	made := 0
	derive := func(id string) {
		s := await(t, follow(t, f, Key{ID: id}), func(s *State) bool { return s.Proxy != nil })
		s.Derive(func(*state.Proxy) any { made++; return nil })
	}
	derive("web-1-proxy")
	derive("web-2-proxy")
	require.Equal(t, 1, made)
}

// When nobody asks for a proxy any more, nothing is followed: soon, or at once if there is no such proxy.
func TestEnd(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	unknown, err := f.Follow(Key{ID: "other"})
	require.NoError(t, err)
	unknown.Close()
	a.local("web-1-proxy", calls)
	v, err := f.Follow(Key{ID: "web-1-proxy"})
	require.NoError(t, err)
	await(t, v, func(s *State) bool { return s.Proxy != nil })
	v.Close()
	f.end(v.p)
	require.Eventually(t, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.sources)+len(f.proxies) == 0
	}, 10*time.Second, time.Millisecond)
}

// An ingress gateway whose certificate lacks a name gets another one, and asks once for each change of the names.
func TestGatewayNames(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	_, pair, err := ca.New(ca.Root{CommonName: "c", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	a.cert = string(pair.Cert)
	a.change(func() {
		a.services = map[string]*catalog.NodeService{"edge": {Kind: catalog.KindIngressGateway, ID: "edge", Service: "edge"}}
	})
	write := func(encrypts bool, host string) {
		a.write(&entry.IngressGateway{Head: entry.Head{Kind: catalog.KindIngressGateway, Name: "edge"},
			TLS: entry.GatewayTLS{Enabled: encrypts}, Listeners: []entry.IngressListener{{Port: 1, Protocol: "http",
				Services: []entry.IngressService{{Name: "web", Hosts: []string{host}}}}}})
	}
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"}, Protocol: "http"})
	write(false, "a.example.org")
	v := follow(t, f, Key{ID: "edge"})
	has := func(host string) func(*State) bool {
		return func(s *State) bool {
			return s.Proxy != nil && s.Proxy.Ingress.Entry != nil &&
				s.Proxy.Ingress.Entry.Listeners[0].Services[0].Hosts[0] == host
		}
	}
	await(t, v, has("a.example.org"))
	require.Empty(t, a.renewed)
	for _, host := range []string{"b.example.org", "c.example.org"} {
		write(true, host)
		await(t, v, has(host))
		require.Equal(t, "edge", <-a.renewed)
	}
	require.Empty(t, a.renewed)
}

// A TCP listener cannot follow a splitter, which its service may get with a new protocol.
func TestTCPListenerOfHTTPService(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.services["edge"] = &catalog.NodeService{Kind: catalog.KindIngressGateway, ID: "edge", Service: "edge"}
	a.write(&entry.IngressGateway{Head: entry.Head{Kind: catalog.KindIngressGateway, Name: "edge"},
		Listeners: []entry.IngressListener{{Port: 1, Protocol: "tcp", Services: []entry.IngressService{{Name: "web"}}}}})
	defaults, err := catalog.NewConfigEntry(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"},
		Protocol: "http"})
	require.NoError(t, err)
	a.apply(&catalog.WriteConfigEntry{Entry: *defaults, AnyBehindTCP: true})
	a.write(&entry.ServiceSplitter{Head: entry.Head{Kind: "service-splitter", Name: "web"},
		Splits: []entry.Split{{Weight: 100}}})
	chain := await(t, follow(t, f, Key{ID: "edge"}), func(s *State) bool {
		return s.Proxy != nil && s.Proxy.UpstreamOf("web") != nil
	}).Proxy.UpstreamOf("web").Chain
	require.Equal(t, "tcp", chain.Protocol)
	require.NotNil(t, chain.Nodes[chain.StartNode].Resolver)
}

// A terminating gateway hears why it cannot stand for a service.
func TestUncertified(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.services["g"] = &catalog.NodeService{Kind: catalog.KindTerminatingGateway, ID: "g", Service: "g", Port: 1}
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: catalog.KindTerminatingGateway, Name: "g"},
		Services: []entry.LinkedService{{Name: "db"}, {Name: "forbidden"}}})
	g := await(t, follow(t, f, Key{ID: "g"}), func(s *State) bool { return s.Proxy != nil }).Proxy.Terminating
	require.Len(t, g.Services, 1)
	require.Len(t, g.Uncertified, 1)
	require.Regexp(t, `"forbidden".*Permission denied`, g.Uncertified[0])
}
