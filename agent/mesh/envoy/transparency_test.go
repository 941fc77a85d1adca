package envoy

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// slowTimeout is the request timeout of the path /slow.
const slowTimeout = 50 * time.Millisecond

// The built-in proxy is as transparent as Envoy. Both get the same bytes in the same steps, on each way through the
// mesh, and the client and the service must receive what the scripts say. testdata/transparency/README.md has their
// language.
func TestTransparency(t *testing.T) {
	withBoth(t, func(t *testing.T, v *live) {
		service := newRawService(t)
		v.app = service.Addr().(*net.TCPAddr).Port
		ways := map[string]map[string]string{"http2": v.ways("http2")} // first, so that Envoy's one local_app speaks both
		ways["http"] = v.ways("http")
		v.start()
		proxy := map[bool]string{true: "built-in", false: "envoy"}[v.builtIn]
		var running sync.WaitGroup
		var requests atomic.Int64
		for protocol, addresses := range ways {
			for _, s := range readScripts(t, protocol) {
				for way, at := range addresses {
					x, done := &exchange{protocol: protocol, at: at, listener: service, requests: &requests}, make(chan struct{})
					running.Go(func() {
						if err := x.run(s.stepsFor(proxy, way), done); err != nil {
							t.Errorf("%s, %s: %s: %v", protocol, way, s.name, err)
						}
					})
					<-done
				}
			}
		}
		running.Wait()
		t.Logf("%d raw requests", requests.Load())
	})
}

// The guide explains each difference that a script allows.
func TestDifferencesAreDocumented(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/guides/mesh.md")
	require.NoError(t, err)
	for _, s := range slices.Concat(readScripts(t, "http"), readScripts(t, "http2")) {
		differs := slices.ContainsFunc(s.steps, func(one step) bool {
			return slices.Contains(one.only, "envoy") || slices.Contains(one.only, "built-in")
		})
		require.Equal(t, differs, s.differs != "", s.name)
		require.True(t, !differs || strings.Contains(string(guide), "\n| "+s.differs+" |"), "%s: %s", s.name, s.differs)
	}
}

// ways adds sidecars and all gateways in front of the service, and returns where clients connect to each.
func (v *live) ways(protocol string) map[string]string {
	const prefix, rewritten = "/public", "/static/"
	e := entries{{"proxy-defaults", "global"}: &entry.ProxyDefaults{Config: map[string]any{"protocol": protocol}}}
	leadTo := func(name string, to *state.Proxy, routed bool) *state.Upstream {
		name += "-" + protocol
		delete(e, [2]string{"service-router", name})
		if routed {
			e[[2]string{"service-router", name}] = &entry.ServiceRouter{Head: entry.Head{Name: name}, Routes: []entry.Route{
				{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: prefix}},
					Destination: &entry.RouteDestination{PrefixRewrite: rewritten}},
				{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/files/"}},
					Destination: &entry.RouteDestination{PrefixRewrite: "/"}},
				{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/v2"}},
					Destination: &entry.RouteDestination{PrefixRewrite: "/"}},
				{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/slow"}},
					Destination: &entry.RouteDestination{RequestTimeout: entry.Span(slowTimeout)}}}}
		}
		chain, err := entry.Compile(e, name, entry.ChainOptions{Datacenter: "dc1", TrustDomain: liveDomain})
		require.NoError(v.t, err)
		u := &state.Upstream{Upstream: catalog.Upstream{DestinationName: name}, Chain: chain,
			Endpoints: map[string][]state.Endpoint{}}
		for id, target := range chain.Targets {
			target.Name += ".far" // the terminating gateway has a cluster of that name, and is the same Envoy
			u.Endpoints[id] = []state.Endpoint{{Address: "127.0.0.1", Port: to.Registration.Port, Healthy: true, Weight: 1}}
		}
		return u
	}
	api, _ := v.proxy(catalog.KindProxy, "api-"+protocol)
	api.Registration.Config.Config["protocol"], api.Access.DefaultAllow = protocol, true

	exit, _ := v.proxy(catalog.KindTerminatingGateway, "exit")
	exit.Leaf, exit.Terminating = nil, &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{},
		Leaf: v.leaf("db-" + protocol), Access: api.Access, Served: state.Served{Name: "db-" + protocol, Protocol: protocol,
			Endpoints: map[string][]state.Endpoint{"": {{Address: "127.0.0.1", Port: v.app, Healthy: true, Weight: 1}}}}}}}

	web, _ := v.proxy(catalog.KindProxy, "web")
	web.Registration.Config.Config["protocol"] = protocol
	web.Upstreams = []*state.Upstream{leadTo("api", api, true), leadTo("db", exit, true)}
	web.Upstreams[0].LocalBindPort, web.Upstreams[1].LocalBindPort = v.port(), v.port()

	ingress, atIngress := v.proxy(catalog.KindIngressGateway, "ingress")
	name, port := api.Registration.Service, ingress.Registration.Port
	ingress.Upstreams = []*state.Upstream{leadTo("api", api, true)}
	ingress.Ingress = trialIngress(&entry.IngressGateway{Listeners: []entry.IngressListener{{Port: port,
		Protocol: protocol, Services: []entry.IngressService{{Name: name, Hosts: []string{"*"}}}}}}).Ingress

	front, atFront := v.proxy(catalog.KindAPIGateway, "front")
	rule := func(path string, f entry.HTTPFilters) entry.HTTPRule {
		return entry.HTTPRule{Filters: f, Services: []entry.HTTPService{{Name: name}},
			Matches: []entry.HTTPRouteMatch{{Path: entry.PathMatch{Match: "prefix", Value: path}}}}
	}
	front.Upstreams = []*state.Upstream{leadTo("api", api, false)}
	front.API = trialAPI(&entry.APIGateway{Listeners: []entry.APIListener{{Name: "l", Port: front.Registration.Port,
		Protocol: protocol}}}, &entry.HTTPRoute{Rules: []entry.HTTPRule{
		rule(prefix, entry.HTTPFilters{URLRewrite: &entry.URLRewrite{Path: rewritten}}),
		rule("/files/", entry.HTTPFilters{URLRewrite: &entry.URLRewrite{Path: "/"}}),
		rule("/slow", entry.HTTPFilters{TimeoutFilter: &entry.TimeoutFilter{RequestTimeout: slowTimeout}}),
		rule("/", entry.HTTPFilters{})}}).API

	return map[string]string{"sidecar": loopbackAt(web.Upstreams[0].LocalBindPort), "ingress": atIngress, "api": atFront,
		"terminating": loopbackAt(web.Upstreams[1].LocalBindPort)}
}

// script is what a client and a service do, and what they must receive.
type script struct {
	name, differs string
	steps         []step
}

type step struct {
	only            []string // the kind of proxy and the ways that it is for; none: all
	who, verb, text string
	line            int
}

func readScripts(t *testing.T, protocol string) (all []*script) {
	text, err := os.ReadFile("testdata/transparency/" + protocol + ".txt")
	require.NoError(t, err)
	for i, line := range strings.Split(string(text), "\n") {
		switch first, rest, _ := strings.Cut(line, " "); first {
		case "", "#":
		case "==":
			all = append(all, &script{name: rest})
		case "differs:":
			all[len(all)-1].differs = rest
		default:
			s := step{line: i + 1}
			if only, ok := strings.CutSuffix(first, ":"); ok {
				s.only = strings.Split(only, ",")
				first, rest, _ = strings.Cut(rest, " ")
			}
			s.who = first
			if s.verb, s.text, _ = strings.Cut(rest, " "); strings.HasPrefix(s.text, `"`) {
				s.text, err = strconv.Unquote(strings.ReplaceAll(s.text, `\n`, `\r\n`))
				require.NoError(t, err, line)
			}
			all[len(all)-1].steps = append(all[len(all)-1].steps, s)
		}
	}
	require.NotEmpty(t, all)
	return all
}

func (s *script) stepsFor(proxy, way string) []step {
	return slices.DeleteFunc(slices.Clone(s.steps), func(one step) bool {
		ways := slices.DeleteFunc(slices.Clone(one.only), func(w string) bool { return w == "envoy" || w == "built-in" })
		return len(ways) < len(one.only) && !slices.Contains(one.only, proxy) || len(ways) > 0 && !slices.Contains(ways, way)
	})
}

// rawPeer is a client or a service without an HTTP library.
type rawPeer interface {
	act(verb, text string) error
	// head returns the first line, and the headers with names in lower case.
	head() (first string, headers []string, err error)
	// Read reads the body without its framing. It returns io.EOF only at its proper end.
	Read(p []byte) (int, error)
	trailers() []string
	// finish tells that the script is done with the message.
	finish()
}

// exchange is one run of a script.
type exchange struct {
	protocol, at    string
	listener        *rawService
	client, service rawPeer
	requests        *atomic.Int64
}

// run closes done when the next script may have the service. That is before a last wait for the end of a response,
// because Envoy delays its close by a second.
func (x *exchange) run(steps []step, done chan<- struct{}) error {
	handOver := sync.OnceFunc(func() {
		x.release()
		close(done)
	})
	defer handOver()
	c, err := net.Dial("tcp", x.at)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	if x.client = newHTTP1(c); x.protocol == "http2" {
		x.client = dialHTTP2(c)
	}
	for i, one := range steps {
		if i == len(steps)-1 && one.who == "client" && (one.verb == "cut" || one.verb == "end") {
			handOver()
		}
		if err := x.do(&one); err != nil {
			return fmt.Errorf("line %d: %w", one.line, err)
		}
	}
	return nil
}

func (x *exchange) release() {
	if x.service != nil {
		x.service.finish()
		x.service = nil
	}
}

func (x *exchange) do(s *step) error {
	if s.who == "service" && s.verb == "head" {
		x.release()
		select {
		case x.service = <-x.listener.arrivals:
		case <-time.After(patience):
			return fmt.Errorf("the service gets no request")
		}
	}
	p := x.service
	if s.who == "client" {
		p = x.client
		if s.verb == "opens" {
			x.requests.Add(1)
		} else if s.verb == "sends" {
			x.requests.Add(int64(strings.Count(s.text, " HTTP/1.")))
		}
	}
	switch s.verb {
	case "head", "reads", "end", "cut":
		if got := observe(p, s); got != s.text {
			return fmt.Errorf("%s %s: got %q, want %q", s.who, s.verb, got, s.text)
		}
		return nil
	case "waits":
		time.Sleep(3 * slowTimeout) // the script is about a timer that must not fire
		return nil
	}
	return p.act(s.verb, s.text)
}
