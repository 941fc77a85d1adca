package command

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-sockaddr/template"

	"concord/agent/cli/client"
	"concord/agent/mesh/envoy/bootstrap"
	"concord/agent/mesh/state"
	"concord/catalog"
)

// envoyVerbs: https://developer.hashicorp.com/consul/commands/connect/envoy
var envoyVerbs = []verb{{name: "connect envoy", usage: "[options] [-- options of Envoy]", checks: true,
	synopsis: "Runs Envoy as a sidecar or gateway", example: "connect envoy -sidecar-for web",
	about: "Runs Envoy as a sidecar or gateway that gets its configuration from the agent over xDS. With -bootstrap, " +
		"it only prints the bootstrap configuration.", setup: connectEnvoy}}

// envoyFlags are those of connect envoy.
type envoyFlags struct {
	sidecarFor, id, nodeName, gateway, service string
	binary, adminBind, adminLog                string
	bootstrap, noCentral, omitOldTags          bool
	grpcAddr, grpcCAFile, grpcCAPath           string
	readyAddress                               string
	readyPort                                  int
	prometheus                                 bootstrap.Prometheus
	prometheusCAFile, prometheusCAPath         string
	mesh                                       bool

	register, exposeServers bool
	lan, wan                string
	binds                   list
	reap                    string
}

func connectEnvoy(fs *flag.FlagSet) func(*call) error {
	f := &envoyFlags{}
	text := func(to *string, name, value, help string) { fs.StringVar(to, name, value, help) }
	text(&f.sidecarFor, "sidecar-for", os.Getenv("CONNECT_SIDECAR_FOR"),
		"ID of the local service instance whose sidecar to run; by default CONNECT_SIDECAR_FOR.")
	text(&f.id, "proxy-id", os.Getenv("CONNECT_PROXY_ID"),
		"Service ID of the proxy on the local agent; by default CONNECT_PROXY_ID.")
	text(&f.nodeName, "node-name", "",
		"Catalog node of the proxy, if it is not registered with an agent. Needs -proxy-id.")
	text(&f.gateway, "gateway", "", "Kind of gateway to run: api, ingress, mesh or terminating.")
	text(&f.binary, "envoy-binary", "", "Path of the Envoy binary; by default envoy in PATH.")
	text(&f.adminBind, "admin-bind", "localhost:19000", "Address of Envoy's admin interface.")
	text(&f.adminLog, "admin-access-log-path", "",
		"Access log of Envoy's admin interface. Prefer AccessLogs in proxy-defaults.")
	fs.BoolVar(&f.bootstrap, "bootstrap", false, "Print the bootstrap configuration instead of running Envoy.")
	fs.BoolVar(&f.noCentral, "no-central-config", false,
		"Ignore the proxy's envoy_* settings in the bootstrap configuration.")
	fs.BoolVar(&f.omitOldTags, "omit-deprecated-tags", false,
		"Omit the metric tags that Consul deprecated in Consul 1.9.")
	f.agentFlags(fs)
	text(&f.readyAddress, "envoy-ready-bind-address", "", "Address of Envoy's readiness probe.")
	fs.IntVar(&f.readyPort, "envoy-ready-bind-port", 0, "Port for -envoy-ready-bind-address.")
	const metrics = " Applies to proxies with envoy_prometheus_bind_addr."
	text(&f.prometheus.BackendPort, "prometheus-backend-port", "", "Local port that serves metrics instead of Envoy."+
		metrics)
	text(&f.prometheus.Path, "prometheus-scrape-path", "/metrics", "Path at which metrics are scraped."+metrics)
	text(&f.prometheus.CertFile, "prometheus-cert-file", "", "TLS certificate of the metrics endpoint."+metrics)
	text(&f.prometheus.KeyFile, "prometheus-key-file", "", "Private key for -prometheus-cert-file."+metrics)
	text(&f.prometheusCAFile, "prometheus-ca-file", "",
		"CA certificates that verify the client certificates of scrapers."+
			metrics)
	text(&f.prometheusCAPath, "prometheus-ca-path", "", "Directory with such CA certificates."+metrics)
	f.gatewayFlags(fs)
	const none = "Has no effect: Envoy's version is not checked."
	fs.Bool("ignore-envoy-compatibility", false, none)
	fs.String("envoy-version", "", none)
	fs.Bool("enable-config-gen-logging", false, "Has no effect.")
	return f.run
}

// agentFlags say where the agent serves gRPC.
func (f *envoyFlags) agentFlags(fs *flag.FlagSet) {
	text := func(to *string, name, variable, help string) {
		fs.StringVar(to, name, os.Getenv(variable), help+" Also "+variable+".")
	}
	text(&f.grpcAddr, "grpc-addr", "CONSUL_GRPC_ADDR",
		"Address of the agent's gRPC API; use https:// for TLS. By default it is requested from the agent.")
	text(&f.grpcCAFile, "grpc-ca-file", "CONSUL_GRPC_CACERT", "File with the CA certificates that verify the gRPC API.")
	text(&f.grpcCAPath, "grpc-ca-path", "CONSUL_GRPC_CAPATH",
		"Directory with the CA certificates that verify the gRPC API.")
}

func (f *envoyFlags) gatewayFlags(fs *flag.FlagSet) {
	fs.BoolVar(&f.mesh, "mesh-gateway", false, "The same as -gateway mesh.")
	fs.BoolVar(&f.register, "register", false, "Register the gateway with the agent first.")
	fs.StringVar(&f.service, "service", "", "Name of the gateway, with -register; by default its kind.")
	fs.StringVar(&f.lan, "address", "",
		"With -register: LAN address of the gateway. An ingress gateway serves its readiness probe there.")
	fs.StringVar(&f.wan, "wan-address", "", "With -register: address at which other datacenters reach the gateway.")
	fs.Var(&f.binds, "bind-address", "With -register: address to listen on, as NAME=IP:PORT. Can be repeated. "+
		"Ingress and API gateways take the ports from their config entry.")
	fs.StringVar(&f.reap, "deregister-after-critical", "6h",
		"Deregister the gateway after its check has been critical for this long. An API gateway gets no check.")
	fs.BoolVar(&f.exposeServers, "expose-servers", false, exposeHelp+" It needs -register.")
}

// gatewayKinds are the kinds of services by the value of -gateway.
var gatewayKinds = map[string]string{"": "", "api": catalog.KindAPIGateway, "ingress": catalog.KindIngressGateway,
	"mesh": catalog.KindMeshGateway, "terminating": catalog.KindTerminatingGateway}

func (f *envoyFlags) run(c *call) error {
	if f.mesh {
		f.gateway = "mesh"
	}
	kind, known := gatewayKinds[f.gateway]
	switch tls := &f.prometheus; {
	case !known:
		return errors.New("Gateway must be one of: api, terminating, mesh, or ingress")
	case f.nodeName != "" && f.id == "":
		return errors.New("'-node-name' requires '-proxy-id'")
	case f.nodeName != "" && f.register:
		return errors.New("'-register' cannot be used with '-node-name'")
	case f.register && kind == "":
		return errors.New("Auto-Registration can only be used for gateways")
	case f.exposeServers && kind != catalog.KindMeshGateway:
		return errors.New("'-expose-servers' can only be used for mesh gateways")
	case f.exposeServers && !f.register:
		return errors.New("'-expose-servers' requires '-register'")
	case tls.CertFile+tls.KeyFile+f.prometheusCAFile+f.prometheusCAPath != "" &&
		(tls.CertFile == "" || tls.KeyFile == "" || f.prometheusCAFile+f.prometheusCAPath == ""):
		return errors.New("Must provide a CA (-prometheus-ca-file or -prometheus-ca-path) as well as " +
			"-prometheus-cert-file and -prometheus-key-file to enable TLS for prometheus metrics")
	}
	if f.register {
		if err := f.enroll(c, kind); err != nil {
			return err
		}
	}
	if err := f.find(c, kind); err != nil {
		return err
	}
	config, err := f.configuration(c)
	if err != nil {
		return err
	}
	if f.bootstrap {
		c.outputJSON(string(config))
		return nil
	}
	return f.start(config, c.args)
}

// find chooses the proxy among the services of the agent.
func (f *envoyFlags) find(c *call, kind string) (err error) {
	switch {
	case f.id != "":
		return nil
	case f.sidecarFor != "":
		f.id, err = c.sidecarOf(f.sidecarFor)
		return err
	case kind == "":
		return errors.New("No proxy ID specified. One of -proxy-id, -sidecar-for, or -gateway is required")
	}
	var all map[string]registered
	if err := c.api.Get("/v1/agent/services", nil, &all); err != nil {
		return fmt.Errorf("Failed looking up %s instances: %w", kind, err)
	}
	var ids []string
	for id, s := range all {
		if s.Kind == kind {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	switch len(ids) {
	case 0:
		return fmt.Errorf("No %s services registered with this agent", kind)
	case 1:
		f.id = ids[0]
		return nil
	}
	return fmt.Errorf("Cannot lookup the %s's proxy ID because multiple are registered with the agent: name one of them "+
		"with -proxy-id: %s", kind, strings.Join(ids, ", "))
}

// configuration is what Envoy starts with.
func (f *envoyFlags) configuration(c *call) ([]byte, error) {
	p, err := f.proxy(c)
	if err != nil {
		return nil, err
	}
	o := &bootstrap.Options{Proxy: p, NodeName: f.nodeName, Token: c.api.Token(), AdminLog: f.adminLog,
		Prometheus: f.prometheus, OmitOldTags: f.omitOldTags, Central: !f.noCentral}
	own := p.Registration.Loopbacks()
	if o.Ready, err = f.ready(&p.Registration); err != nil {
		return nil, err
	}
	if o.Admin, err = numeric(f.adminBind, own[:1]); err != nil {
		return nil, fmt.Errorf("Failed to resolve admin bind address: %w", err)
	}
	if o.Agent, err = f.agent(c, own); err != nil {
		return nil, err
	}
	roots, err := client.Authorities(f.prometheusCAFile, f.prometheusCAPath)
	o.Prometheus.Roots, o.Prometheus.CAFile, o.Prometheus.CAPath = string(roots), f.prometheusCAFile, f.prometheusCAPath
	if err != nil {
		return nil, err
	}
	return o.JSON()
}

// ready is the address that answers probes; empty: none. An ingress gateway has one at its -address, where port 0 is
// any free port: Nomad starts several gateways on a machine so.
func (f *envoyFlags) ready(r *state.Registration) (string, error) {
	switch {
	case f.readyAddress != "" && f.readyPort != 0:
		return net.JoinHostPort(f.readyAddress, strconv.Itoa(f.readyPort)), nil
	case r.Kind != catalog.KindIngressGateway:
		return "", nil
	}
	at, err := gatewayAddress(f.lan)
	own, _ := net.InterfaceAddrs() // without them, loopback is the safe choice
	return net.JoinHostPort(cmp.Or(at.Address, probedHost(r, own), r.Loopbacks()[0]), strconv.Itoa(at.Port)), err
}

// probedHost is the registered address of an ingress gateway; empty: its settings keep it from listening there. One that
// binds all addresses listens there only if that is among the machine's own, which it is not behind NAT.
func probedHost(r *state.Registration, own []net.Addr) string {
	binding, _ := r.Binding() // the agent reports malformed settings
	hosts, _ := r.EntranceHosts()
	local := slices.ContainsFunc(own, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(net.ParseIP(r.Address))
	})
	if !binding.NoDefaultBind || slices.Contains(hosts, r.Address) || local && slices.Contains(hosts, r.Everywhere()) {
		return r.Address
	}
	return ""
}

// proxy asks how the proxy is registered.
func (f *envoyFlags) proxy(c *call) (*state.Proxy, error) {
	if f.nodeName == "" {
		var p state.Proxy
		if err := c.api.Get(statePath+f.id, url.Values{"registration": {""}}, &p); err != nil {
			return nil, fmt.Errorf("failed fetch proxy config from local agent: %w", err)
		}
		return &p, nil
	}
	path := "/v1/catalog/node-services/" + f.nodeName
	var node struct {
		Node     catalog.Node
		Services []*catalog.NodeService
	}
	if err := c.api.Get(path, url.Values{"merge-central-config": {""}}, &node); err != nil {
		return nil, fmt.Errorf("failed to fetch proxy config from catalog for node %q: %w", f.nodeName, err)
	}
	for _, s := range node.Services {
		if s.ID == f.id && s.Kind != "" {
			return &state.Proxy{Datacenter: node.Node.Datacenter, Registration: state.Registration{ID: s.ID, Kind: s.Kind,
				Service: s.Service, Address: s.Address, Port: s.Port, Config: s.Proxy.Config(),
				TaggedAddresses: s.TaggedAddresses, IPv6: state.IsIPv6(s.Address)}}, nil
		}
	}
	return nil, fmt.Errorf("Proxy service with ID %q not found", f.id)
}

// numeric replaces the name in an address by its IP address, because Envoy wants that. For localhost it takes the
// first of the machine's own addresses at which the port is open.
func numeric(address string, own []string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	if host == "localhost" {
		open := func(host string) bool {
			c, err := net.DialTimeout("tcp", net.JoinHostPort(host, port), time.Second)
			return err == nil && c.Close() == nil
		}
		if host = own[0]; len(own) > 1 {
			host = own[max(0, slices.IndexFunc(own, open))]
		}
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(ip.String(), port), nil
}

// agent finds the agent's gRPC API.
func (f *envoyFlags) agent(c *call, own []string) (a bootstrap.Agent, err error) {
	roots, err := client.Authorities(f.grpcCAFile, f.grpcCAPath)
	if err != nil {
		return a, err
	}
	addr := f.grpcAddr
	if addr == "" {
		if addr, err = f.lookUp(c, roots != nil); err != nil {
			return a, err
		}
	}
	socket, local := strings.CutPrefix(addr, "unix://")
	host, secure := strings.CutPrefix(addr, "https://")
	a = bootstrap.Agent{TLS: secure || local && roots != nil, Roots: string(roots)}
	if local {
		a.Socket = socket
		return a, nil
	}
	if a.Address, err = numeric(strings.TrimPrefix(host, "http://"), own); err != nil {
		err = fmt.Errorf("Failed to resolve agent address: %w", err)
	}
	return a, err
}

// lookUp asks the agent where its gRPC API is. Tokens of sidecars may not know.
func (f *envoyFlags) lookUp(c *call, secure bool) (string, error) {
	var self struct {
		XDS struct{ Ports struct{ Plaintext, TLS int } }
	}
	err := c.api.Get("/v1/agent/self", nil, &self)
	var status *client.StatusError
	ports := &self.XDS.Ports
	switch {
	case errors.As(err, &status) && status.Code == http.StatusForbidden:
		c.hint("The token lacks agent:read to look up the gRPC port, so localhost:8502 is assumed. Set -grpc-addr for " +
			"another.")
		return "localhost:8502", nil
	case err != nil:
		return "", fmt.Errorf("Error looking up xDS port: %w", err)
	case ports.TLS > 0 && (secure || ports.Plaintext <= 0):
		return fmt.Sprintf("https://localhost:%d", ports.TLS), nil
	case ports.Plaintext > 0:
		return fmt.Sprintf("localhost:%d", ports.Plaintext), nil
	}
	return "", errors.New("the agent's gRPC port is disabled: start it with -grpc-port 8502")
}

// gatewayPort is where gateways listen if nobody says otherwise.
const gatewayPort = 8443

const exposeHelp = "Expose this datacenter's servers to other datacenters through the mesh gateway."

// gatewayMeta is the metadata of a gateway.
func gatewayMeta(exposeServers bool) map[string]string {
	if !exposeServers {
		return nil
	}
	return map[string]string{catalog.MetaFederation: "1"}
}

// gatewayAddress reads an address, which may be a template of go-sockaddr, and may have no port.
func gatewayAddress(text string) (a catalog.ServiceAddress, err error) {
	a.Port = gatewayPort
	if text == "" {
		return a, nil
	}
	if text, err = template.Parse(text); err != nil {
		return a, fmt.Errorf("Error parsing address %q: %w", text, err)
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		a.Address = strings.Trim(text, "[]")
		return a, nil
	}
	if a.Address = host; port != "" {
		if a.Port, err = strconv.Atoi(port); err != nil {
			return a, fmt.Errorf("Error parsing port %q: %w", port, err)
		}
	}
	return a, nil
}

// withUsual adds to the user's arguments for Envoy those that it needs here.
func withUsual(args []string) []string {
	all := slices.Clone(args)
	has := func(names ...string) bool {
		return slices.ContainsFunc(args, func(a string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return strings.Contains(a, name) })
		})
	}
	if !has("--restart-epoch", "base-id", "hot-restart") {
		all = append(all, "--disable-hot-restart") // else two Envoys on one machine disturb each other
	}
	// After a change of the intentions, connections that are open go on with the old ones for this time: 10 minutes if
	// nobody says otherwise.
	if !has("--drain-time-s") {
		all = append(all, "--drain-time-s", "10")
	}
	if !has("--drain-strategy") {
		all = append(all, "--drain-strategy", "immediate") // clients of HTTP connect again after their next request
	}
	return all
}

// withoutSecrets is an environment without what gives access to agents. Envoy's configuration has the token, and texts
// in other places of it, such as access logs, may name variables. Envoy itself needs others, such as those of AWS.
func withoutSecrets(environment []string) []string {
	secrets := []string{"CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE", "CONSUL_HTTP_AUTH", "CONSUL_INTRO_TOKEN",
		"CONSUL_CLIENT_KEY", "SERF_RPC_AUTH"}
	return slices.DeleteFunc(environment, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(secrets, name)
	})
}
