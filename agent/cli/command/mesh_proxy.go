package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"os"
	"os/signal"
	memory "runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/internal/logging"
	"concord/agent/mesh/sidecar"
	"concord/agent/mesh/state"
	"concord/catalog"
	following "concord/client"
	"concord/internal/sys/loopback"
	"concord/internal/sys/sleep"
)

// connectVerbs: https://developer.hashicorp.com/consul/commands/connect
var connectVerbs = []verb{
	{name: "connect proxy", usage: "[options]", synopsis: "Runs the built-in proxy of the service mesh",
		about: "Runs the built-in proxy as a sidecar. It accepts mTLS connections that intentions allow, and serves the " +
			"service's upstreams on local ports. Traffic continues while no server is reachable. With -gateway, or the " +
			"-proxy-id of a registered gateway, it runs as a gateway. API and ingress gateways listen on the ports of their " +
			"config entries, and serve /ready on their own address.",
		example: "connect proxy -sidecar-for web", setup: connectProxy},
	{name: "connect expose", usage: "[options]", synopsis: "Exposes a service through an ingress gateway",
		about: "Adds a service to a listener of an ingress gateway, and creates an intention that allows the gateway to " +
			"call it.",
		example: "connect expose -service web -ingress-gateway edge -port 8080 -protocol http -host www.example.org",
		setup:   exposeService},
	{name: "connect explain", usage: "[options] SOURCE DESTINATION", synopsis: "Explains how one service reaches another",
		checks: true, example: "connect explain web api", setup: none(explainConnection),
		about: "Shows whether a service may connect to another and why, how its requests are routed, which instances " +
			"serve them, and which certificates both sides present. The exit code is 0 if connections work, and 1 otherwise."},
	{name: "connect redirect-traffic", usage: "[options]", synopsis: "Redirects traffic through a transparent proxy",
		about: "Installs iptables rules that redirect a service's traffic through its transparent proxy. Run it as root, " +
			"in the network namespace of the service. For IPv6 it uses ip6tables.",
		example: "connect redirect-traffic -proxy-id web-sidecar-proxy -proxy-uid 1234", setup: redirectTraffic},
}

// proxyFlags are those of connect proxy.
type proxyFlags struct {
	sidecarFor, id              string
	service, serviceAddr        string
	listen, wan                 string
	gateway                     string
	upstreams                   list
	register, exposeServers     bool
	registerID                  string
	logLevel                    string
	logJSON                     bool
	metricsAddr, profileAddress string
	drain                       time.Duration
}

func connectProxy(fs *flag.FlagSet) func(*call) error {
	f := &proxyFlags{}
	fs.StringVar(&f.sidecarFor, "sidecar-for", os.Getenv("CONNECT_SIDECAR_FOR"),
		"ID of the local service instance whose sidecar to run; by default CONNECT_SIDECAR_FOR.")
	fs.StringVar(&f.id, "proxy-id", os.Getenv("CONNECT_PROXY_ID"),
		"Service ID of the proxy on the local agent; by default CONNECT_PROXY_ID.")
	fs.StringVar(&f.service, "service", "", "Name of the service that the proxy represents, if no proxy is registered.")
	fs.StringVar(&f.serviceAddr, "service-addr", "", "With -listen: local address of the service.")
	fs.StringVar(&f.listen, "listen", "",
		"Address to listen on for inbound mesh connections. Without it, the proxy serves only upstreams.")
	fs.Var(&f.upstreams, "upstream", "An upstream and its local port, as NAME:PORT or NAME:HOST:PORT. Can be repeated.")
	fs.StringVar(&f.gateway, "gateway", "", "Kind of gateway to run: api, ingress, mesh or terminating. Needs -listen. "+
		"The gateway is registered while it runs, under the name in -service or that of its kind.")
	fs.StringVar(&f.wan, "wan-address", "", "With -gateway: address at which other datacenters reach the gateway.")
	fs.BoolVar(&f.exposeServers, "expose-servers", false, exposeHelp+" It needs -gateway mesh.")
	fs.BoolVar(&f.register, "register", false, "Register the proxy with the agent while it runs, so that others find "+
		"it. It needs -service and -listen.")
	fs.StringVar(&f.registerID, "register-id", "",
		"With -register: suffix of the service ID, to distinguish several proxies.")
	fs.StringVar(&f.logLevel, "log-level", "INFO", "Log level: trace, debug, info, warn or error.")
	fs.BoolVar(&f.logJSON, "log-json", false, "Write the log in JSON.")
	fs.StringVar(&f.metricsAddr, "metrics-addr", "", "Address that serves /metrics for Prometheus.")
	fs.StringVar(&f.profileAddress, "pprof-addr", "", "Address that serves /debug/pprof.")
	fs.DurationVar(&f.drain, "drain-time", 10*time.Second, "How long open connections may drain after SIGINT or SIGTERM.")
	return func(c *call) error {
		if f.exposeServers && f.gateway != "mesh" {
			return errors.New("==> -expose-servers needs -gateway mesh")
		}
		c.ui.Output("==> Consul Connect proxy starting...")
		if err := f.run(c); err != nil {
			return fmt.Errorf("==> %w", err)
		}
		return nil
	}
}

// run is the proxy, from its registration to its end.
func (f *proxyFlags) run(c *call) error {
	level, err := logging.ParseLevel(f.logLevel)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	path, away, err := f.find(c)
	for err != nil && !refusal(err) {
		c.ui.Warn("Waiting for the agent: " + err.Error())
		if !sleep.For(ctx, agentPause) {
			return err
		}
		path, away, err = f.find(c)
	}
	if err != nil {
		return fmt.Errorf("Error preparing configuration: %w", err)
	}
	defer away()
	if os.Getenv("GOGC") == "" {
		memory.SetGCPercent(garbage)
	}
	log := logging.New(level, f.logJSON, os.Stdout).Named("proxy")
	p := sidecar.New(log)
	if err := f.watchers(p, log); err != nil {
		return err
	}
	follower, err := c.api.Follower(func(err error, retry time.Duration) {
		log.Warn(late(err)+", continuing with the last known configuration", "error", err, "retry", retry)
	})
	if err != nil {
		return err
	}
	id, _, _ := strings.Cut(strings.TrimPrefix(path, statePath), "?")
	c.ui.Output("    Proxy ID: " + id + "\n\n==> Log data will now stream in as it occurs:\n")
	states := make(chan *state.Proxy)
	failed := make(chan error, 1)
	go func() {
		failed <- following.Watch(ctx, follower, path, func(s *state.Proxy, _ uint64) {
			select {
			case states <- s:
			case <-ctx.Done():
			}
		})
		stop()
	}()
	p.Run(ctx, states, f.drain)
	return <-failed
}

// late says why there is no answer for the proxy.
func late(err error) string {
	var answer *following.Error
	if !errors.As(err, &answer) {
		return "the agent is unreachable"
	}
	if answer.Status == http.StatusForbidden {
		return "the agent rejects the proxy's token"
	}
	return "the agent returned an error"
}

// garbage is the value of GOGC. A proxy keeps little and allocates much. With Go's 100, it collected ten times a
// second, and requests waited for that. This costs some 30 MB.
const garbage = 800

// agentPause is how long the proxy waits for an agent that starts at the same time.
const agentPause = time.Second

// refusal tells whether an error will stay, because it does not come from the network.
func refusal(err error) bool {
	var broken *url.Error
	return !errors.As(err, &broken)
}

// watchers serves what operators look at.
func (f *proxyFlags) watchers(p *sidecar.Proxy, log hclog.Logger) error {
	metrics, profiles := http.NewServeMux(), http.NewServeMux()
	metrics.Handle("GET /metrics", p.Metrics())
	profiles.HandleFunc("/debug/pprof/", pprof.Index)
	profiles.HandleFunc("/debug/pprof/profile", pprof.Profile)
	profiles.HandleFunc("/debug/pprof/trace", pprof.Trace)
	for address, mux := range map[string]*http.ServeMux{f.metricsAddr: metrics, f.profileAddress: profiles} {
		if address == "" {
			continue
		}
		l, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		s := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, ErrorLog: log.StandardLogger(nil)}
		go s.Serve(l)
	}
	return nil
}

// registered is what the agent tells about its services.
type registered struct {
	ID, Service, Kind string
	Proxy             struct{ DestinationServiceID string }
}

// find returns the path of what this proxy has to know. away undoes its registration, if it was made here.
func (f *proxyFlags) find(c *call) (path string, away func(), err error) {
	id := f.id
	away = func() {}
	switch {
	case id != "":
	case f.sidecarFor != "":
		id, err = c.sidecarOf(f.sidecarFor)
	case f.gateway != "":
		return f.asGateway(c)
	case f.service == "":
		err = errors.New("-service or -proxy-id must be specified so that proxy can configure itself.")
	default:
		return f.itself(c)
	}
	return statePath + url.PathEscape(id), away, err
}

const statePath = "/v1/agent/connect/state/"

// itself makes the configuration from the flags. Without -register, only this process knows it.
func (f *proxyFlags) itself(c *call) (path string, away func(), err error) {
	away = func() {}
	id := f.service + "-proxy"
	if f.registerID != "" {
		id += "-" + f.registerID
	}
	proxy := catalog.ProxyConfig{DestinationServiceName: f.service}
	host, port := "", 0
	if f.listen != "" {
		if host, port, err = hostPort(f.listen); err != nil {
			return "", away, fmt.Errorf("-listen must be an address with a port: %w", err)
		}
		proxy.LocalServiceAddress, proxy.LocalServicePort, err = hostPort(f.serviceAddr)
		if err != nil {
			return "", away, fmt.Errorf("-listen needs -service-addr, the address of the service: %w", err)
		}
		proxy.Config = map[string]any{"bind_port": port}
		if host != "" {
			proxy.Config["bind_address"] = host
		}
	}
	for _, text := range f.upstreams {
		u, err := upstreamFlag(text)
		if err != nil {
			return "", away, err
		}
		proxy.Upstreams = append(proxy.Upstreams, u)
	}
	path = statePath + url.PathEscape(id)
	if !f.register {
		return path + "?proxy=" + url.QueryEscape(string(proxy.Proxy())), away, nil
	}
	if port == 0 {
		return "", away, errors.New("-register needs -listen: without it, others cannot connect to the proxy")
	}
	return f.enter(c, id, map[string]any{"Kind": catalog.KindProxy, "ID": id, "Name": f.service + "-proxy",
		"Address": host, "Port": port, "Proxy": proxy, "Check": listens(host, port)})
}

// asGateway registers a gateway while it runs.
func (f *proxyFlags) asGateway(c *call) (path string, away func(), err error) {
	kind := gatewayKinds[f.gateway]
	if kind == "" {
		return "", nil, errors.New("-gateway must be api, ingress, mesh or terminating")
	}
	name := cmp.Or(f.service, kind)
	id := strings.TrimSuffix(name+"-"+f.registerID, "-")
	host, port, err := hostPort(f.listen)
	if err != nil {
		return "", nil, fmt.Errorf("-gateway needs -listen, an address with a port: %w", err)
	}
	tagged := map[string]catalog.ServiceAddress{}
	if f.wan != "" {
		wan := catalog.ServiceAddress{}
		if wan.Address, wan.Port, err = hostPort(f.wan); err != nil {
			return "", nil, fmt.Errorf("-wan-address must be an address with a port: %w", err)
		}
		tagged["wan"] = wan
	}
	return f.enter(c, id, map[string]any{"Kind": kind, "ID": id, "Name": name, "Address": host,
		"Port": port, "TaggedAddresses": tagged, "Meta": gatewayMeta(f.exposeServers), "Check": listens(host, port)})
}

// listens is a check of the proxy's own address.
func listens(host string, port int) map[string]any {
	return map[string]any{"Name": "Connect Proxy Listening", "Interval": "10s",
		"TCP": net.JoinHostPort(cmp.Or(host, loopback.Usual()), strconv.Itoa(port))}
}

// enter registers the proxy with the agent. away undoes that.
func (f *proxyFlags) enter(c *call, id string, body map[string]any) (path string, away func(), err error) {
	if err := c.api.Put("/v1/agent/service/register", nil, body); err != nil {
		return "", nil, fmt.Errorf("Failed to register the proxy: %w", err)
	}
	return statePath + url.PathEscape(id), func() {
		if err := c.api.Put("/v1/agent/service/deregister/"+id, nil, nil); err != nil {
			c.ui.Error("Failed to deregister the proxy: " + err.Error())
		}
	}, nil
}

// sidecarOf finds the sidecar of a service.
func (c *call) sidecarOf(service string) (string, error) {
	out, err := c.api.Do(http.MethodGet, "/v1/agent/services", nil, nil)
	if err != nil {
		return "", fmt.Errorf("Failed looking up sidecar proxy info for %s: %w", service, err)
	}
	var all map[string]registered
	if err := json.Unmarshal(out, &all); err != nil {
		return "", err
	}
	var ids []string
	for id, s := range all {
		if s.Kind == "connect-proxy" && strings.EqualFold(s.Proxy.DestinationServiceID, service) {
			ids = append(ids, id)
		}
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("No sidecar proxy registered for %s", service)
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("More than one sidecar proxy registered for %s.\n    Start proxy with -proxy-id and one of the "+
		"following IDs: %s", service, strings.Join(ids, ", "))
}

func hostPort(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	return host, port, err
}

// upstreamFlag reads NAME:PORT or NAME:HOST:PORT.
func upstreamFlag(text string) (u catalog.Upstream, err error) {
	name, at, _ := strings.Cut(text, ":")
	if !strings.Contains(at, ":") {
		at = ":" + at
	}
	host, port, err := hostPort(at)
	if err != nil || name == "" {
		return u, fmt.Errorf("-upstream %q must be a service and a port, such as db:9191", text)
	}
	return catalog.Upstream{DestinationType: "service", DestinationName: name, LocalBindAddress: host,
		LocalBindPort: port}, nil
}
