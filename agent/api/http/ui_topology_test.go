package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// meshFake is a mesh: edge and door are gateways that lead to api. The proxy of api is transparent, and so is one of
// the two of web, whose other one names redis and split. There is no split, but a splitter of this name.
type meshFake struct{ fake }

func (f *meshFake) As(string) endpoint.Agent { return f }

func (f *meshFake) Do(_ context.Context, req *wire.Request) *wire.Response {
	node := &catalog.Node{Node: "n"}
	service := func(name, kind string, proxy catalog.ProxyConfig) *catalog.NodeService {
		s := &catalog.NodeService{ID: fmt.Sprint(name, proxy.Mode), Service: name}
		s.Kind, s.Proxy = kind, proxy.Proxy()
		return s
	}
	proxy := func(of, mode string, upstreams ...string) *catalog.NodeService {
		c := catalog.ProxyConfig{DestinationServiceName: of, Mode: mode}
		for _, name := range upstreams {
			name, dc, _ := strings.Cut(name, "@")
			c.Upstreams = append(c.Upstreams, catalog.Upstream{DestinationName: name, Datacenter: dc})
		}
		return service(of+"-proxy", catalog.KindProxy, c)
	}
	var v any
	switch q := req.Read.Query.(type) {
	case *catalog.OverviewQuery:
		o := &catalog.NodeOverview{Node: node, Services: []*catalog.NodeService{
			service("edge", catalog.KindIngressGateway, catalog.ProxyConfig{}),
			service("door", catalog.KindAPIGateway, catalog.ProxyConfig{}),
			proxy("api", "transparent"), proxy("web", "transparent"),
			proxy("web", "", "redis", "split", "split"), proxy("redis", ""),
			proxy("front", "", "store@dc2", "store@dc1", "store@dc2", "ledger@dc2", "legacy@dc2")}}
		for _, name := range []string{"api", "web", "redis", "legacy", "front", "store"} {
			o.Services = append(o.Services, service(name, "", catalog.ProxyConfig{}))
		}
		v = []*catalog.NodeOverview{o}
	case *catalog.GatewayServicesQuery:
		v = []*catalog.GatewayService{{Service: catalog.ServiceName{Name: "api"}}}
	case *catalog.ConfigEntriesQuery:
		v = []*catalog.ConfigEntry{{Kind: "bound-api-gateway", Name: "door",
			Text: `{"Kind": "bound-api-gateway", "Name": "door", "Services": {"api": []}}`}}
	case *catalog.IntentionsQuery:
		v = []*catalog.Intention{{Source: "api", Destination: "web", Text: `{"Name": "api", "Action": "allow"}`},
			{Source: "*", Destination: "*", Text: `{"Name": "*", "Action": "deny"}`}}
	case *catalog.RightsQuery:
		v = catalog.NewRights("someone", true)
	case *catalog.ChainQuery:
		chain := &entry.Chain{Protocol: "http", Default: q.Service != "split"}
		text, _ := json.Marshal(chain)
		v = &catalog.CompiledChain{Text: string(text)}
	}
	return &wire.Response{Answer: &catalog.Answer{Value: v, Index: 5}}
}

// A gateway calls what it leads to, and a transparent proxy can call what intentions allow.
func TestSurroundings(t *testing.T) {
	t.Parallel()
	for service, want := range map[string]string{
		"edge": "calls api by proxy-registration",
		"door": "calls api by proxy-registration",
		"api": "transparent, calls web by specific-intention, called by door by proxy-registration, " +
			"called by edge by proxy-registration",
		"web":   "calls redis by proxy-registration, calls split by routing-config, called by api by specific-intention",
		"redis": "called by web by proxy-registration",
	} {
		var found struct {
			TransparentProxy       bool
			Upstreams, Downstreams []struct{ Name, Source string }
		}
		w := serve(t, &meshFake{}, "GET", "/v1/internal/ui/service-topology/"+service+"?kind=", "")
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &found), w.Body)
		var says []string
		if found.TransparentProxy {
			says = append(says, "transparent")
		}
		for _, n := range found.Upstreams {
			says = append(says, "calls "+n.Name+" by "+n.Source)
		}
		for _, n := range found.Downstreams {
			says = append(says, "called by "+n.Name+" by "+n.Source)
		}
		require.Equal(t, want, strings.Join(says, ", "), service)
	}
}

// An upstream in another datacenter is not the service of that name here.
func TestUpstreamsInOtherDatacenters(t *testing.T) {
	t.Parallel()
	type service struct {
		Name, Datacenter string
		InstanceCount    int
	}
	type topology struct {
		Upstreams, Downstreams []service
		RemoteDownstreams      map[string][]service
	}
	read := func(name string) (found topology) {
		cfg := Config{Config: endpoint.Config{Datacenter: "dc1"}}
		w := serveFor(t.Context(), cfg, &meshFake{}, "GET", "/v1/internal/ui/service-topology/"+name+"?kind=&verdict", "")
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &found), w.Body)
		return found
	}
	require.Equal(t, []service{{"store", "dc2", 0}, {"store", "dc1", 1}, {"ledger", "dc2", 0}, {"legacy", "dc2", 0}},
		read("front").Upstreams)
	legacy := read("legacy")
	require.Empty(t, legacy.Downstreams)
	require.Equal(t, map[string][]service{"dc2": {{"front", "dc1", 1}}}, legacy.RemoteDownstreams)
}

func TestTopologyNamesTheDefaultPolicy(t *testing.T) {
	t.Parallel()
	const path = "/v1/internal/ui/service-topology/web?kind="
	for _, c := range []struct {
		cfg   Config
		query string
		want  any
	}{
		{Config{}, "", nil}, // as in Consul
		{Config{}, "&verdict", true},
		{Config{Config: endpoint.Config{IntentionPolicy: "deny"}}, "&verdict", false},
		{Config{Config: endpoint.Config{ACLs: true, DefaultPolicy: "deny"}}, "&verdict", false},
		{Config{Config: endpoint.Config{ACLs: true, DefaultPolicy: "deny", IntentionPolicy: "allow"}}, "&verdict", true},
	} {
		c.cfg.Datacenter = "dc1"
		w := serveFor(t.Context(), c.cfg, &meshFake{}, "GET", path+c.query, "")
		var found map[string]any
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &found), w.Body)
		require.Equal(t, c.want, found["DefaultAllow"], c)
	}
}
