package testcluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// Production is a federation and a peer, set up as the guides ask: mTLS with verify_server_hostname, a gossip key,
// ACLs that deny, and for each agent a local token with only its node identity. Tests should enter at a client agent.
//
// Datacenter N has the LAN addresses 127.N.0.x and the WAN addresses 127.N.1.x. At a server's LAN address, the RPC port
// admits only its own datacenter (see firewall), and the ports for WAN gossip and peering are closed. LAN gossip, HTTP,
// DNS and the ports of services are not filtered.
type Production struct {
	Primary, Secondary *Datacenter // dc1 and dc2
	Peer               *Datacenter // the cluster "partner", which dials dc1; nil with NoPeer or Consul18
}

// ProductionOptions vary the fixture.
type ProductionOptions struct {
	Binary   string         // Concord or Consul; empty: the program of this module
	Servers  int            // in each datacenter; 0: one
	NoPeer   bool           // leaves the peer out
	Consul18 bool           // uses only what Consul 1.8 has: its configuration keys, and no peer
	Config   map[string]any // a second configuration file for each agent
}

// Datacenter is one cluster of a Production. Requests to its servers carry the management token, and those to its
// client agent a local token with AppRules. As changes that.
type Datacenter struct {
	Cluster
	Name string

	t       testing.TB
	options ProductionOptions
	number  int
	primary *Datacenter
	ports   Ports // of each agent
	peering int   // the servers' port for gRPC with TLS
	certs   string
}

// AppRules are the permissions of an application. The anonymous token may read nodes, services and queries, for DNS.
const AppRules = discoveryRules + `service "web" { policy = "write" }
service "web-sidecar-proxy" { policy = "write" }
key_prefix "app/" { policy = "write" }
session_prefix "" { policy = "write" }
`

const (
	discoveryRules = `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
query_prefix "" { policy = "read" }
`
	replicationRules = `acl = "write"
operator = "write"
service_prefix "" { policy = "read" intentions = "read" }
`
	anonymousAccessor = "00000000-0000-0000-0000-000000000002"
)

// ManagementToken has every permission, in the federation and in the peer.
var ManagementToken = FixedID("management")

// FixedID returns a UUID that depends only on a name, so that two fixtures have the same node IDs and tokens.
func FixedID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("00000000-0000-0000-0000-%x", sum[:6])
}

// StartProduction starts the fixture, and waits until its clusters reach each other.
func StartProduction(t testing.TB, o ProductionOptions) *Production {
	t.Helper()
	if runtime.GOOS != "linux" {
		need.Missing(t, "linux", "only there all of 127.0.0.0/8 is local")
	}
	if o.Binary == "" {
		o.Binary = Program(t)
	}
	o.Servers = max(o.Servers, 1)
	p := &Production{Primary: newDatacenter(t, o, "dc1", 1, nil)}
	p.Secondary = newDatacenter(t, o, "dc2", 2, p.Primary)
	p.Primary.startServers()
	if !o.NoPeer && !o.Consul18 {
		p.Peer = newDatacenter(t, o, "partner", 3, nil)
		p.Peer.startServers()
	}
	p.Primary.createPolicies()
	p.Primary.CreateToken("replication", false, "replication")
	p.Secondary.startServers()
	p.Primary.startClient()
	if p.Peer != nil {
		p.Peer.createPolicies()
		p.Peer.startClient()
		p.Peer.Servers[0].awaitText("POST", "/v1/peering/establish",
			map[string]any{"PeerName": p.Primary.Name, "PeeringToken": p.Primary.PeeringToken(p.Peer.Name)}, "")
	}
	p.Secondary.startClient()
	p.Await()
	for _, d := range p.Datacenters() {
		UseIfWanted(t, ManagementToken, append([]*Agent{d.Client}, d.Servers...)...)
	}
	return p
}

// Datacenters returns the primary, the secondary, and the peer if there is one.
func (p *Production) Datacenters() []*Datacenter {
	if p.Peer == nil {
		return []*Datacenter{p.Primary, p.Secondary}
	}
	return []*Datacenter{p.Primary, p.Secondary, p.Peer}
}

// Await waits until each agent is healthy and synced, and the clusters reach each other, as after a restart.
func (p *Production) Await() {
	p.Primary.t.Helper()
	for _, d := range p.Datacenters() {
		for _, a := range d.All() {
			a = a.As(ManagementToken)
			a.awaitText("GET", "/v1/health/node/"+a.Name+"?consistent", nil, `"passing"`)
			a.awaitText("GET", "/v1/catalog/node/"+a.Name, nil, `"wan"`)
		}
		d.Servers[0].awaitText("GET", "/v1/connect/ca/roots", nil, "BEGIN CERTIFICATE")
	}
	for from, to := range map[*Datacenter]*Datacenter{p.Primary: p.Secondary, p.Secondary: p.Primary} {
		for _, a := range from.All() {
			a.As(ManagementToken).awaitText("GET", "/v1/catalog/nodes?dc="+to.Name, nil, to.Client.Name)
		}
	}
	if p.Peer != nil {
		p.Primary.Servers[0].awaitText("GET", "/v1/peering/"+p.Peer.Name, nil, `"ACTIVE"`)
		p.Peer.Servers[0].awaitText("GET", "/v1/peering/"+p.Primary.Name, nil, `"ACTIVE"`)
	}
}

// PeeringToken returns a token with which a peer dials the servers at their WAN addresses.
func (d *Datacenter) PeeringToken(peer string) string {
	var addresses []string
	for i := range d.Servers {
		addresses = append(addresses, net.JoinHostPort(d.wan(i+1), strconv.Itoa(d.peering)))
	}
	out := d.Servers[0].awaitText("POST", "/v1/peering/token",
		map[string]any{"PeerName": peer, "ServerExternalAddresses": addresses}, "")
	var token struct{ PeeringToken string }
	require.NoError(d.t, json.Unmarshal(out, &token))
	return token.PeeringToken
}

// AdmitGateways opens the peering port at the servers' LAN addresses, where mesh gateways dial it. Gateways bind no
// source address, and neither do peers, so the firewall cannot tell them apart.
func (d *Datacenter) AdmitGateways() {
	for i, s := range d.Servers {
		firewall(d.t, s.at(d.peering), net.JoinHostPort(d.wan(i+1), strconv.Itoa(d.peering)), "127.0.0.1")
	}
}

// newDatacenter prepares the agents and their certificates. A cluster without a primary has a CA of its own.
func newDatacenter(t testing.TB, o ProductionOptions, name string, number int, primary *Datacenter) *Datacenter {
	d := &Datacenter{Name: name, t: t, options: o, number: number, ports: FreePorts(t), peering: FreePort(t)}
	d.ports.WAN, d.primary = FreePort(t), cmp.Or(primary, d)
	if primary == nil {
		d.certs = t.TempDir()
		d.tls("ca", "create")
	}
	d.tls("cert", "create", "-server", "-dc", name)
	d.tls("cert", "create", "-client", "-dc", name)
	for i := 1; i <= o.Servers; i++ {
		d.Servers = append(d.Servers, d.newAgent(fmt.Sprintf("%s-server-%d", name, i), "server", i))
	}
	d.Client = d.newAgent(name+"-client", "client", 100)
	return d
}

func (d *Datacenter) tls(args ...string) {
	cmd := exec.Command(d.options.Binary, append([]string{"tls"}, args...)...)
	cmd.Dir = d.primary.certs
	out, err := cmd.CombinedOutput()
	require.NoError(d.t, err, "%s", out)
}

func (d *Datacenter) lan(host int) string { return fmt.Sprintf("127.%d.0.%d", d.number, host) }
func (d *Datacenter) wan(host int) string { return fmt.Sprintf("127.%d.1.%d", d.number, host) }

func (d *Datacenter) newAgent(name, role string, host int) *Agent {
	key := sha256.Sum256([]byte(d.primary.Name))
	tokens := map[string]any{}
	ports := map[string]any{"http": d.ports.HTTP, "dns": d.ports.DNS, "server": d.ports.RPC, "serf_lan": d.ports.LAN,
		"serf_wan": d.ports.WAN}
	c := map[string]any{
		"datacenter": d.Name, "primary_datacenter": d.primary.Name, "node_id": FixedID("node " + name),
		"advertise_addr": d.lan(host), "advertise_addr_wan": d.wan(host), "translate_wan_addrs": true, "ports": ports,
		"retry_join": []string{net.JoinHostPort(d.lan(1), strconv.Itoa(d.ports.LAN))},
		"encrypt":    base64.StdEncoding.EncodeToString(key[:]),
		"connect":    map[string]any{"enabled": true}, "disable_update_check": true, "log_level": "info",
		"acl": map[string]any{"enabled": true, "default_policy": "deny", "enable_token_persistence": true,
			"enable_token_replication": d != d.primary, "tokens": tokens},
	}
	maps.Copy(c, d.tlsConfig(role))
	if role == "client" {
		tokens["agent"] = FixedID(name)
		if !d.options.Consul18 {
			ports["grpc_tls"] = -1 // so that a test may add a plaintext ports.grpc
		}
	} else {
		maps.Copy(c, map[string]any{"server": true, "bootstrap_expect": d.options.Servers,
			"bind_addr": d.wan(host), "serf_lan": d.lan(host), "retry_interval_wan": "200ms",
			"retry_join_wan": []string{net.JoinHostPort(d.primary.wan(1), strconv.Itoa(d.primary.ports.WAN))}})
		management := "master"
		if !d.options.Consul18 {
			management, ports["grpc_tls"] = "initial_management", d.peering
			c["addresses"] = map[string]any{"grpc_tls": d.wan(host)}
		}
		if d == d.primary {
			tokens[management] = ManagementToken
		} else {
			tokens["replication"] = FixedID("replication")
		}
	}
	a := NewAgentAt(d.t, name, d.lan(host), d.ports, c)
	a.Binary, a.Token = d.options.Binary, ManagementToken
	if d.options.Config != nil {
		AddConfigFile(a, "options.json", d.options.Config)
	}
	return a
}

func (d *Datacenter) tlsConfig(role string) map[string]any {
	own := filepath.Join(d.primary.certs, d.Name+"-"+role+"-consul-0")
	files := map[string]any{"ca_file": filepath.Join(d.primary.certs, "consul-agent-ca.pem"),
		"cert_file": own + ".pem", "key_file": own + "-key.pem"}
	verify := map[string]any{"verify_incoming": true, "verify_outgoing": true,
		"verify_server_hostname": true}
	if d.options.Consul18 {
		maps.Copy(files, verify)
		return files
	}
	return map[string]any{"tls": map[string]any{"defaults": files, "internal_rpc": verify}}
}

func (d *Datacenter) startServers() {
	for i, s := range d.Servers {
		firewall(d.t, s.at(s.RPC), net.JoinHostPort(d.wan(i+1), strconv.Itoa(s.RPC)), s.Host)
		s.Start()
	}
}

func (d *Datacenter) createPolicies() {
	d.CreatePolicy("discovery", discoveryRules)
	d.CreatePolicy("app", AppRules)
	d.CreatePolicy("replication", replicationRules)
	d.Servers[0].awaitText("PUT", "/v1/acl/token/"+anonymousAccessor,
		map[string]any{"Policies": []any{map[string]any{"Name": "discovery"}}}, "")
}

// startClient creates the local tokens first, because agents remember for a while that a token was unknown.
func (d *Datacenter) startClient() {
	d.Servers[0].awaitText("GET", "/v1/acl/token/"+anonymousAccessor, nil, "discovery")
	for _, a := range d.All() {
		d.createToken(a.Name, map[string]any{"Local": true,
			"NodeIdentities": []any{map[string]any{"NodeName": a.Name, "Datacenter": d.Name}}})
	}
	for _, s := range d.Servers {
		s.awaitText("PUT", "/v1/agent/token/agent", map[string]any{"Token": FixedID(s.Name)}, "")
	}
	d.Client.Token = d.CreateToken("app of "+d.Name, true, "app")
	d.Client.Start()
}

// CreatePolicy creates a policy, which all datacenters of the federation get.
func (d *Datacenter) CreatePolicy(name, rules string) {
	d.t.Helper()
	d.Servers[0].awaitText("PUT", "/v1/acl/policy", map[string]any{"Name": name, "Rules": rules}, "")
}

// CreateToken creates a token with a policy, and returns its secret: FixedID(name).
func (d *Datacenter) CreateToken(name string, local bool, policy string) string {
	d.t.Helper()
	return d.createToken(name, map[string]any{"Local": local, "Policies": []any{map[string]any{"Name": policy}}})
}

// CreateServiceToken creates a local token with the identities of services, as a proxy has, and returns its secret.
func (d *Datacenter) CreateServiceToken(name string, services ...string) string {
	d.t.Helper()
	var identities []any
	for _, s := range services {
		identities = append(identities, map[string]any{"ServiceName": s})
	}
	return d.createToken(name+" of "+d.Name, map[string]any{"Local": true, "ServiceIdentities": identities})
}

func (d *Datacenter) createToken(name string, token map[string]any) string {
	d.t.Helper()
	token["Description"], token["SecretID"], token["AccessorID"] = name, FixedID(name), FixedID("accessor "+name)
	d.Servers[0].awaitText("PUT", "/v1/acl/token", token, "")
	return FixedID(name)
}

// As returns a view of the agent whose requests and commands carry another token.
func (p *Agent) As(token string) *Agent {
	view := *p
	view.Token = token
	return &view
}

// awaitText repeats a request until it succeeds with a text in its response, and returns the response.
func (p *Agent) awaitText(method, path string, body any, text string) (out []byte) {
	p.t.Helper()
	Eventually(p.t, fmt.Sprint(method, " ", path, " at ", p.Name), func() string {
		status, _, got, err := p.Try(method, path, body)
		if out = got; status != 200 || !strings.Contains(string(got), text) {
			return fmt.Sprintf("%d %s %v, want %s", status, got, err, text)
		}
		return ""
	}, p.Process)
	return out
}
