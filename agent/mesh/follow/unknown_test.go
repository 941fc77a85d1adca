package follow

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

var limited = &wire.Response{Code: wire.Busy, Err: "rate limit exceeded"}

// flaky is an agent at which some reads fail. A read that is already waiting goes on.
type flaky struct {
	*fake
	f *Follower

	lock   sync.Mutex
	fails  func(*wire.Request) bool
	with   *wire.Response
	rotate chan struct{} // gives a service another leaf
}

// inBubble runs a test in virtual time, with an agent that has the sidecar "web-proxy" and an instance of its upstream.
func inBubble(t *testing.T, test func(*testing.T, *flaky)) {
	synctest.Test(t, func(t *testing.T) {
		fake, _ := start(t)
		a := &flaky{fake: fake, rotate: make(chan struct{})}
		a.f = New(t.Context(), Config{Datacenter: "dc1", Node: "n1", DefaultAllow: true}, a)
		a.local("web-proxy", calls)
		a.register("n2", "api", "passing", nil)
		test(t, a)
	})
}

func (a *flaky) fail(with *wire.Response, which func(*wire.Request) bool) {
	a.lock.Lock()
	defer a.lock.Unlock()
	a.fails, a.with = which, with
}

func (a *flaky) failure(req *wire.Request) *wire.Response {
	a.lock.Lock()
	defer a.lock.Unlock()
	if a.fails != nil && a.fails(req) {
		return a.with
	}
	return nil
}

func (a *flaky) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if resp := a.failure(req); resp != nil {
		return resp
	}
	return a.fake.Do(ctx, req)
}

func (a *flaky) Leaf(ctx context.Context, _, service string, after uint64, _ time.Duration) (*authority.Leaf, error) {
	if resp := a.failure(&wire.Request{Procedure: &wire.SignLeaf{}}); resp != nil {
		return nil, &authority.Refusal{Response: resp}
	}
	if after > 0 {
		select {
		case <-a.rotate:
		case <-ctx.Done():
		}
	}
	return &authority.Leaf{Service: service, RaftIndex: catalog.RaftIndex{ModifyIndex: after + 1}}, nil
}

func (a *flaky) gateway(kind string) {
	a.change(func() { a.services = map[string]*catalog.NodeService{"gw": {Kind: kind, ID: "gw", Service: "gw"}} })
}

// after returns a proxy's state after some time, or nil if it has none.
func after(d time.Duration, v *View) *state.Proxy {
	time.Sleep(d)
	synctest.Wait()
	if s, _ := v.Now(); s != nil {
		return s.Proxy
	}
	return nil
}

func readsOf[Q catalog.Query](fits func(Q) bool) func(*wire.Request) bool {
	return func(req *wire.Request) bool {
		if req.Read == nil {
			return false
		}
		q, ok := req.Read.Query.(Q)
		return ok && (fits == nil || fits(q))
	}
}

func entryReads(kind, name string) func(*wire.Request) bool {
	return readsOf(func(q *catalog.ConfigEntriesQuery) bool { return q.Kind == kind && q.Name == name })
}

func healthReads(service string) func(*wire.Request) bool {
	return readsOf(func(q *catalog.HealthServiceQuery) bool { return q.Service == service })
}

func headOf(kind, name string) entry.Head { return entry.Head{Kind: kind, Name: name} }

func denyAll(service string) entry.Entry {
	return &entry.ServiceIntentions{Head: headOf("service-intentions", service),
		Sources: []*entry.Source{{Name: "*", Action: "deny", Type: "consul"}}}
}

const apiTarget = "api.default.default.dc1"

// Each read of configuration holds back the first state of each kind of proxy, however long it fails.
func TestFirstStateWaitsForItsConfiguration(t *testing.T) {
	t.Parallel()
	signing := func(req *wire.Request) bool { _, ok := req.Procedure.(*wire.SignLeaf); return ok }
	listing := func(req *wire.Request) bool { _, ok := req.Procedure.(*wire.Datacenters); return ok }
	for name, c := range map[string]struct {
		gateway string
		reads   func(*wire.Request) bool
	}{
		"service-defaults":       {"", entryReads("service-defaults", "web")},
		"proxy-defaults":         {"", entryReads("proxy-defaults", "global")},
		"mesh":                   {"", entryReads("mesh", "mesh")},
		"chain":                  {"", readsOf[*catalog.ChainQuery](nil)},
		"intentions":             {"", readsOf[*catalog.IntentionsQuery](nil)},
		"peers that may call":    {"", readsOf[*catalog.TrustQuery](nil)},
		"ingress services":       {catalog.KindIngressGateway, readsOf[*catalog.GatewayServicesQuery](nil)},
		"bound routes":           {catalog.KindAPIGateway, entryReads("bound-api-gateway", "gw")},
		"terminating defaults":   {catalog.KindTerminatingGateway, entryReads("service-defaults", "db")},
		"terminating intentions": {catalog.KindTerminatingGateway, readsOf[*catalog.IntentionsQuery](nil)},
		"terminating leaf":       {catalog.KindTerminatingGateway, signing},
		"datacenters":            {catalog.KindMeshGateway, listing},
		"exports":                {catalog.KindMeshGateway, readsOf[*catalog.ExportedQuery](nil)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T, a *flaky) {
				id := "web-proxy"
				if c.gateway != "" {
					id = "gw"
					a.gateway(c.gateway)
				}
				if c.gateway == catalog.KindTerminatingGateway {
					a.write(&entry.TerminatingGateway{Head: headOf(c.gateway, "gw"), Services: []entry.LinkedService{{Name: "db"}}})
				}
				a.fail(limited, c.reads)
				v := follow(t, a.f, Key{ID: id})
				require.Nil(t, after(time.Hour, v))
				s, _ := v.Now()
				require.EqualError(t, s.Err, limited.Err)
				a.fail(nil, nil)
				require.NotNil(t, after(time.Minute, v))
			})
		})
	}
}

func TestDenialsAndRefusalsAreAnswers(t *testing.T) {
	t.Parallel()
	for _, resp := range []*wire.Response{{Code: wire.Denied}, {Code: wire.Refused, Reason: wire.ReasonNeedsUpgrade}} {
		inBubble(t, func(t *testing.T, a *flaky) {
			a.fail(resp, func(req *wire.Request) bool {
				return entryReads("mesh", "mesh")(req) || healthReads("api")(req)
			})
			v := follow(t, a.f, Key{ID: "web-proxy"})
			p := after(0, v)
			require.Equal(t, []state.Endpoint{}, p.Upstreams[0].Endpoints[apiTarget], "there are none, which is not unknown")

			a.fail(limited, entryReads("mesh", "mesh"))
			a.write(denyAll("web"))
			require.Len(t, after(time.Minute, v).Access.Intentions, 1)
		})
	}
}

// A CA that cannot sign refuses the request. That is no answer, or a terminating gateway would lose its services.
func TestRefusedLeafIsNoAnswer(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.gateway(catalog.KindTerminatingGateway)
		a.write(&entry.TerminatingGateway{Head: headOf(catalog.KindTerminatingGateway, "gw"),
			Services: []entry.LinkedService{{Name: "db"}}})
		a.fail(&wire.Response{Code: wire.Refused, Err: "Vault is sealed"},
			func(req *wire.Request) bool { return req.Procedure != nil })
		require.Nil(t, after(time.Hour, follow(t, a.f, Key{ID: "gw"})))
	})
}

func TestFirstStateGoesWithoutEndpoints(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.fail(limited, healthReads("api"))
		v := follow(t, a.f, Key{ID: "web-proxy"})
		require.Nil(t, after(patience/2, v))
		require.NotContains(t, after(patience, v).Upstreams[0].Endpoints, apiTarget)
		a.fail(nil, nil)
		require.Len(t, after(time.Minute, v).Upstreams[0].Endpoints[apiTarget], 1)
	})
}

// Some endpoints decide which filter chains or clusters a proxy has, so it could not keep its own in their place.
func TestFirstStateWaitsForEndpointsThatShapeIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reads string
		setUp func(*flaky)
	}{
		"federated servers": {catalog.ConsulServiceName, func(a *flaky) {
			a.gateway(catalog.KindMeshGateway)
			a.services["gw"].Meta = map[string]string{catalog.MetaFederation: "1"}
		}},
		"peering servers": {catalog.ConsulServiceName, func(a *flaky) {
			a.gateway(catalog.KindMeshGateway)
			a.write(&entry.Mesh{Head: headOf("mesh", "mesh"), Peering: &entry.MeshPeering{PeerThroughMeshGateways: true}})
		}},
		"named port": {"api", func(a *flaky) { a.local("gw", callsPort) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T, a *flaky) {
				c.setUp(a)
				a.fail(limited, healthReads(c.reads))
				v := follow(t, a.f, Key{ID: "gw"})
				require.Nil(t, after(time.Hour, v))
				s, _ := v.Now()
				require.EqualError(t, s.Err, limited.Err)
				a.fail(nil, nil)
				require.NotNil(t, after(time.Minute, v))
			})
		})
	}
}

var callsPort = catalog.ProxyConfig{DestinationServiceName: "web",
	Upstreams: []catalog.Upstream{{DestinationName: "api", DestinationPort: "admin", LocalBindPort: 1}}}

func TestDeniedPortHasNoEndpoints(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.local("web-proxy", callsPort)
		a.fail(&wire.Response{Code: wire.Denied}, healthReads("api"))
		p := after(0, follow(t, a.f, Key{ID: "web-proxy"}))
		require.Equal(t, []state.Endpoint{}, p.PortUpstreams[0].Endpoints[apiTarget])
	})
}

// The built-in proxy asks again after an error. Under a rate limit it would never start if all reads began anew.
func TestReadsOutlastAFailedRequest(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		first := entryReads("mesh", "mesh")
		a.fail(limited, first)
		v, err := a.f.Follow(Key{ID: "web-proxy"})
		require.NoError(t, err)
		require.Nil(t, after(time.Minute, v))
		v.Close()
		synctest.Wait()
		a.fail(limited, func(req *wire.Request) bool { return !first(req) })
		require.NotNil(t, after(time.Minute, follow(t, a.f, Key{ID: "web-proxy"})))
	})
}

// While the reads for a change fail, the upstream stays as it is, and all else still changes at once.
func TestUpstreamKeepsItsChain(t *testing.T) {
	t.Parallel()
	redirect := func(to entry.Redirect) func(*flaky) {
		return func(a *flaky) {
			a.write(&entry.ServiceResolver{Head: headOf("service-resolver", "api"), Redirect: &to})
		}
	}
	overHTTP := func(a *flaky) {
		c := calls
		c.Upstreams = slices.Clone(c.Upstreams)
		c.Upstreams[0].Config = map[string]any{"protocol": "http"}
		a.local("web-proxy", c)
	}
	for name, c := range map[string]struct {
		change func(*flaky)
		reads  func(*wire.Request) bool
	}{
		"the next chain": {overHTTP, readsOf(func(q *catalog.ChainQuery) bool { return q.Protocol != "" })},
		"its endpoints":  {redirect(entry.Redirect{Service: "next"}), healthReads("next")},
		"those elsewhere": {redirect(entry.Redirect{Datacenter: "dc2"}),
			func(req *wire.Request) bool { return req.Datacenter != "" }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T, a *flaky) {
				v := follow(t, a.f, Key{ID: "web-proxy"})
				kept := after(time.Second, v).Upstreams[0].Chain
				a.fail(limited, c.reads)
				c.change(a)
				a.write(denyAll("web"))
				a.write(&entry.ServiceDefaults{Head: headOf("service-defaults", "web"), MaxInboundConnections: 7})
				a.register("n3", "api", "passing", nil)
				a.rotate <- struct{}{}
				p := after(time.Second, v)
				require.Len(t, p.Access.Intentions, 1)
				require.EqualValues(t, 2, p.Leaf.ModifyIndex)
				require.EqualValues(t, 7, p.Registration.Config.Config["max_inbound_connections"])
				require.Len(t, p.Upstreams[0].Endpoints[apiTarget], 2)
				require.Same(t, kept, p.Upstreams[0].Chain)
				require.Same(t, kept, after(time.Hour, v).Upstreams[0].Chain)

				a.fail(nil, nil)
				require.NotSame(t, kept, after(time.Minute, v).Upstreams[0].Chain)
			})
		})
	}
}

// silent is an agent whose requests to other datacenters never end.
type silent struct{ *flaky }

func (a silent) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Datacenter != "" {
		<-ctx.Done()
	}
	return a.flaky.Do(ctx, req)
}

func TestUnreachableDatacenterHoldsNoChain(t *testing.T) {
	t.Parallel()
	for _, silently := range []bool{false, true} {
		inBubble(t, func(t *testing.T, a *flaky) {
			a.fail(&wire.Response{Code: wire.NoPath}, func(req *wire.Request) bool { return req.Datacenter != "" })
			if silently {
				a.f.agent = silent{a}
			}
			v := follow(t, a.f, Key{ID: "web-proxy"})
			after(time.Second, v)
			a.write(&entry.ServiceResolver{Head: headOf("service-resolver", "api"),
				Failover: map[string]entry.Failover{"*": {Datacenters: []string{"dc2"}}}})
			u := after(patience+time.Second, v).Upstreams[0]
			require.Len(t, u.Chain.Targets, 2)
			require.Len(t, u.Endpoints, 1)
		})
	}
}

// A proxy that is registered again for another service begins anew.
func TestAnotherServiceIsAFirstState(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		v := follow(t, a.f, Key{ID: "web-proxy"})
		require.NotNil(t, after(time.Second, v))
		a.fail(limited, entryReads("service-defaults", "shop"))
		a.local("web-proxy", catalog.ProxyConfig{DestinationServiceName: "shop"})
		require.Nil(t, after(time.Minute, v))
	})
}

func TestGatewayAddsAServiceOnceItIsKnown(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{catalog.KindTerminatingGateway, catalog.KindMeshGateway, catalog.KindIngressGateway} {
		inBubble(t, func(t *testing.T, a *flaky) {
			link := func(names ...string) {
				out := &entry.TerminatingGateway{Head: headOf(catalog.KindTerminatingGateway, "gw")}
				in := &entry.IngressGateway{Head: headOf(catalog.KindIngressGateway, "gw")}
				for i, name := range names {
					out.Services = append(out.Services, entry.LinkedService{Name: name})
					in.Listeners = append(in.Listeners, entry.IngressListener{Port: 1 + i, Protocol: "tcp",
						Services: []entry.IngressService{{Name: name}}})
				}
				a.write(map[bool]entry.Entry{false: out, true: in}[kind == catalog.KindIngressGateway])
			}
			serves := func(p *state.Proxy, name string) bool {
				switch {
				case p.Terminating != nil:
					return slices.ContainsFunc(p.Terminating.Services, func(s *state.Outside) bool { return s.Name == name })
				case p.MeshGateway != nil:
					return slices.ContainsFunc(p.MeshGateway.Services, func(s *state.Served) bool { return s.Name == name })
				}
				return slices.ContainsFunc(p.Ingress.Services, func(s *catalog.GatewayService) bool { return s.Service.Name == name })
			}
			a.gateway(kind)
			link("db")
			v := follow(t, a.f, Key{ID: "gw"})
			require.True(t, serves(after(time.Second, v), "db"), kind)

			chain := readsOf(func(q *catalog.ChainQuery) bool { return q.Service == "new" })
			a.fail(limited, func(req *wire.Request) bool { return chain(req) || entryReads("service-defaults", "new")(req) })
			link("db", "new")
			p := after(patience/2, v)
			require.True(t, serves(p, "db"), kind)
			require.False(t, serves(p, "new"), kind)
			require.Equal(t, kind == catalog.KindIngressGateway, serves(after(time.Minute, v), "new"),
				"only the listeners of an ingress gateway do not depend on the service's entries")
			if kind == catalog.KindTerminatingGateway {
				a.write(denyAll("db"))
				require.Len(t, after(time.Second, v).Terminating.Services[0].Access.Intentions, 1)
			}
			a.fail(nil, nil)
			require.True(t, serves(after(time.Minute, v), "new"), kind)
		})
	}
}

func TestAPIGatewayKeepsItsRoutes(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		bind := func(route string) {
			a.write(&entry.TCPRoute{Head: headOf("tcp-route", route), Services: []entry.TCPService{{Name: "api"}}})
			a.write(&entry.BoundAPIGateway{Head: headOf("bound-api-gateway", "gw"), Listeners: []entry.BoundListener{
				{Name: "l", Routes: []entry.Reference{{Kind: "tcp-route", Name: route}}}}})
		}
		a.gateway(catalog.KindAPIGateway)
		bind("old")
		v := follow(t, a.f, Key{ID: "gw"})
		require.Contains(t, after(time.Second, v).API.TCPRoutes, "old")

		a.fail(limited, entryReads("tcp-route", "new"))
		bind("new")
		a.register("n3", "api", "passing", nil)
		p := after(time.Minute, v)
		require.Contains(t, p.API.TCPRoutes, "old")
		require.Len(t, p.Upstreams[0].Endpoints[apiTarget], 2)
		a.fail(nil, nil)
		require.Contains(t, after(time.Minute, v).API.TCPRoutes, "new")

		a.fail(limited, healthReads("other"))
		a.write(&entry.TCPRoute{Head: headOf("tcp-route", "new"), Services: []entry.TCPService{{Name: "other"}}})
		require.Equal(t, "api", after(patience/2, v).API.TCPRoutes["new"].Services[0].Name)
		require.Equal(t, "other", after(patience, v).API.TCPRoutes["new"].Services[0].Name, "the change may be a deny")
	})
}

// One backend whose reads keep failing must not use up the wait of the changes that follow.
func TestEachChangeOfAGatewayWaitsForItsBackends(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		lead := func(route, service string) {
			a.write(&entry.TCPRoute{Head: headOf("tcp-route", route), Services: []entry.TCPService{{Name: service}}})
		}
		a.gateway(catalog.KindAPIGateway)
		lead("one", "api")
		lead("two", "api")
		a.write(&entry.BoundAPIGateway{Head: headOf("bound-api-gateway", "gw"), Listeners: []entry.BoundListener{
			{Name: "l", Routes: []entry.Reference{{Kind: "tcp-route", Name: "one"}, {Kind: "tcp-route", Name: "two"}}}}})
		v := follow(t, a.f, Key{ID: "gw"})
		require.NotNil(t, after(time.Second, v))
		a.fail(limited, readsOf(func(q *catalog.ChainQuery) bool { return q.Service != "api" }))
		for _, route := range []string{"one", "two"} {
			lead(route, "new-"+route)
			require.Equal(t, "api", after(patience/2, v).API.TCPRoutes[route].Services[0].Name, route)
			require.Equal(t, "new-"+route, after(patience, v).API.TCPRoutes[route].Services[0].Name, route)
		}
	})
}
