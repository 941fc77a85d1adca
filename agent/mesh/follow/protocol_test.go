package follow

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

func (a *fake) peerWithEast() {
	a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "id", Name: "east", State: catalog.PeeringActive,
		Remote: catalog.PeerPlace{Datacenter: "e"}}})
	a.apply(&catalog.WriteTrust{PeeringID: "id", Trust: catalog.Trust{Peer: "east", Domain: "e.consul",
		Roots: []string{"PEM"}, NameThere: "west"}})
}

// importDB gives east's db a proxy for each status. An earlier release names no protocol.
func (a *fake) importDB(protocol, routing string, statuses ...string) {
	db, to := catalog.Imported{Peer: "east", Service: "db", Routing: routing}, catalog.ProxyConfig{DestinationServiceName: "db"}
	if protocol != "" {
		to.Config = map[string]any{"protocol": protocol}
	}
	for i, status := range statuses {
		id := string(rune('a' + i))
		db.Instances = append(db.Instances, &catalog.CheckServiceNode{Node: &catalog.Node{Node: "e", Address: "192.0.2.1"},
			Service: &catalog.NodeService{Kind: catalog.KindProxy, ID: id, Service: "db-sidecar-proxy", Port: 443 + i,
				Mesh: catalog.Mesh{Proxy: to.Proxy()}},
			Checks: []*catalog.HealthCheck{{Node: "e", CheckID: id, ServiceID: id, Status: status}}})
	}
	a.apply(&catalog.WriteImported{PeeringID: "id", Imported: db})
}

// settled is the state of a proxy once all changes have reached it. It needs synctest.
func settled(t *testing.T, v *View) *state.Proxy {
	time.Sleep(time.Minute)
	return await(t, v, func(s *State) bool { return s.Proxy != nil }).Proxy
}

func TestGatewayKnowsTheHealthOfImports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, f := start(t)
		a.services["gw"] = &catalog.NodeService{Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}
		a.local("web", catalog.ProxyConfig{DestinationServiceName: "web",
			Upstreams: []catalog.Upstream{{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 1}}})
		a.peerWithEast()
		gateway, sidecar := follow(t, f, Key{ID: "gw"}), follow(t, f, Key{ID: "web"})
		for _, statuses := range [][]string{{"passing", "warning"}, {"passing", "critical"}, {"critical", "critical"}} {
			a.importDB("", "", statuses...)
			list, u := settled(t, gateway).Ways()["db.default.default.west.external.e.consul"], settled(t, sidecar).Upstreams[0]
			require.Len(t, list, 2)
			require.Equal(t, u.Endpoints[u.Chain.Nodes[u.Chain.StartNode].Resolver.Target], list)
			require.Equal(t, statuses[1] != "critical", list[1].Healthy)
		}
	})
}

func TestProtocolOfPeersService(t *testing.T) {
	t.Parallel()
	head := func(kind, name string) entry.Head { return entry.Head{Kind: kind, Name: name} }
	defaults := func(name, protocol string, u *entry.Upstreams) entry.Entry {
		return &entry.ServiceDefaults{Head: head("service-defaults", name), Protocol: protocol, UpstreamConfig: u}
	}
	override := func(name, peer string) entry.Entry {
		return defaults("web", "", &entry.Upstreams{Overrides: []*entry.UpstreamConfig{{Name: name, Peer: peer, Protocol: "http"}}})
	}
	redirect := &entry.ServiceResolver{Head: head("service-resolver", "alias"), Redirect: &entry.Redirect{Service: "db", Peer: "east"}}
	failover := &entry.ServiceResolver{Head: head("service-resolver", "alias"),
		Failover: map[string]entry.Failover{"*": {Targets: []entry.FailoverTarget{{Service: "db", Peer: "east"}}}}}
	splitter := &entry.ServiceSplitter{Head: head("service-splitter", "alias"), Splits: []entry.Split{{Weight: 100}}}
	const routing = `"Chain":{"Datacenter":"e","Protocol":"tcp","StartNode":"r","Nodes":{"r":{"Resolver":{"Target":"t"}}},
		"Targets":{"t":{"Service":"next","Datacenter":"e"}}}}`
	for name, c := range map[string]struct {
		local, theirs, own string // by proxy-defaults, at the peer, and in the registration
		routing            string // in place of instances
		alias, transparent bool
		entries            []entry.Entry
		want               string
	}{
		"TCP":                          {theirs: "tcp", want: "tcp"},
		"gRPC by default":              {local: "grpc", theirs: "tcp", want: "tcp"},
		"HTTP":                         {theirs: "http", want: "http"},
		"TCP stays TCP":                {local: "tcp", theirs: "http", want: "tcp"},
		"an earlier release":           {want: "http"},
		"a local service of that name": {theirs: "tcp", entries: []entry.Entry{defaults("db", "http", nil)}, want: "tcp"},
		"the registration":             {theirs: "tcp", own: "http", want: "http"},
		"an override":                  {theirs: "tcp", entries: []entry.Entry{override("DB", "east")}, want: "http"},
		"an override for a local one":  {theirs: "tcp", entries: []entry.Entry{override("db", "")}, want: "tcp"},
		"routing":                      {routing: `{"Protocol":"tcp",` + routing, want: "tcp"},
		"an earlier release's routing": {routing: `{` + routing, want: "http"},
		"a redirect":                   {theirs: "tcp", alias: true, entries: []entry.Entry{redirect}, want: "tcp"},
		"a transparent proxy":          {theirs: "tcp", transparent: true, entries: []entry.Entry{redirect}, want: "tcp"},
		"its defaults for upstreams": {theirs: "tcp", transparent: true, want: "http", entries: []entry.Entry{redirect,
			defaults("web", "", &entry.Upstreams{Defaults: &entry.UpstreamConfig{Protocol: "http"}})}},
		"a redirect with a protocol": {theirs: "tcp", alias: true, want: "http",
			entries: []entry.Entry{redirect, defaults("alias", "http", nil)}},
		"a local service with a failover": {theirs: "tcp", alias: true, entries: []entry.Entry{failover}, want: "http"},
		"a local splitter":                {theirs: "tcp", alias: true, entries: []entry.Entry{redirect, splitter}, want: "http"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a, f := start(t)
				a.peerWithEast()
				a.write(&entry.ProxyDefaults{Head: head("proxy-defaults", "global"),
					Config: map[string]any{"protocol": cmp.Or(c.local, "http")}})
				for _, e := range c.entries {
					a.write(e)
				}
				if a.importDB(c.theirs, "", "critical"); c.routing != "" {
					a.importDB("", c.routing)
				}
				u := catalog.Upstream{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 1}
				if c.alias {
					u.DestinationName, u.DestinationPeer = "alias", ""
				}
				if c.own != "" {
					u.Config = map[string]any{"protocol": c.own}
				}
				config := catalog.ProxyConfig{DestinationServiceName: "web", Upstreams: []catalog.Upstream{u}}
				if c.transparent {
					config.Mode, config.Upstreams = "transparent", nil
				}
				a.local("web", config)
				v := follow(t, f, Key{ID: "web"})
				require.Equal(t, c.want, settled(t, v).Upstreams[0].Chain.Protocol)
				a.importDB("", "")
				require.Equal(t, c.want, settled(t, v).Upstreams[0].Chain.Protocol, "without instances")
				a.importDB("http", "", "passing")
				require.Equal(t, cmp.Or(c.local, "http"), settled(t, v).Upstreams[0].Chain.Protocol, "once it speaks HTTP")
			})
		})
	}
}

// After the agent's restart, a guessed protocol would replace the listener that a running proxy has.
func TestFirstStateWaitsForProtocolOfPeer(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.peerWithEast()
		a.importDB("tcp", "", "passing")
		a.write(&entry.ProxyDefaults{Head: entry.Head{Kind: "proxy-defaults", Name: "global"},
			Config: map[string]any{"protocol": "http"}})
		a.local("web", catalog.ProxyConfig{DestinationServiceName: "web",
			Upstreams: []catalog.Upstream{{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 1}}})
		a.fail(limited, readsOf[*catalog.PeerQuery](nil))
		v := follow(t, a.f, Key{ID: "web"})
		require.Nil(t, after(time.Minute, v))
		a.fail(nil, nil)
		require.Equal(t, "tcp", after(time.Minute, v).Upstreams[0].Chain.Protocol)
	})
}
