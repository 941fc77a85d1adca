//go:build system && linux

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/agent/test/testcluster"
)

// envoyDrain is the number of seconds after which an Envoy cuts the connections of a filter chain that has changed.
const envoyDrain = "3"

// meshSite is a cluster whose proxies talk to their agent through a relay.
type meshSite struct {
	*envoyMesh
	name    string
	relay   *controlRelay
	proxies []*meshProxy
}

func newMeshSite(name string, m *envoyMesh) *meshSite {
	agent := m.client.HTTPAddr()
	if m.program != "" {
		agent = fmt.Sprint(m.client.Host, ":", m.grpc)
	}
	return &meshSite{envoyMesh: m, name: name, relay: startControlRelay(m.t, agent)}
}

// meshProxy is a sidecar or a gateway. The test sets the status of its check.
type meshProxy struct {
	*agentproc.Process
	site       *meshSite
	id         string
	port       int
	certified  bool     // it presents a leaf at its port
	serverName string   // for which it does so
	started    bool     // it has been seen running
	complaints []string // the counters of an Envoy's trouble with its configuration, as last seen
}

// sidecar starts an instance of a service with its proxy.
func (s *meshSite) sidecar(id, service string, app int, upstreams ...map[string]any) *meshProxy {
	p := &meshProxy{site: s, id: id + "-sidecar-proxy", port: testcluster.FreePort(s.t), certified: true}
	agent := s.agentOf(id, service)
	s.client.Must("PUT", "/v1/agent/service/register", map[string]any{"ID": id, "Name": service, "Port": app,
		"Connect": map[string]any{"SidecarService": map[string]any{"Address": "127.0.0.1", "Port": p.port,
			"Check": p.check(), "Proxy": map[string]any{"Upstreams": upstreams, "Config": p.config()}}}})
	p.start(agent)
	return p
}

// gateway starts a gateway, whose name is that of its kind.
func (s *meshSite) gateway(id, kind string) *meshProxy {
	p := &meshProxy{site: s, id: id, port: testcluster.FreePort(s.t)}
	var agent *testcluster.Agent
	switch kind {
	case "mesh-gateway", "api-gateway":
		agent = s.agentOfGateway(id, kind)
	case "terminating-gateway":
		agent = s.agentOf(id, kind, "bank", "post")
		domain := testcluster.Get[struct{ TrustDomain string }](s.client, "/v1/connect/ca/roots").TrustDomain
		p.certified, p.serverName = true, "bank.default."+s.name+".internal."+domain
	case "ingress-gateway":
		agent = s.agentOf(id, kind)
	}
	var flags []string
	if kind == "ingress-gateway" || kind == "api-gateway" { // they listen at the ports of their entries
		flags = []string{"-envoy-ready-bind-address", "127.0.0.1", "-envoy-ready-bind-port", fmt.Sprint(p.port)}
	}
	s.client.Must("PUT", "/v1/agent/service/register", map[string]any{"ID": id, "Name": kind, "Kind": kind,
		"Address": "127.0.0.1", "Port": p.port, "Check": p.check(), "Proxy": map[string]any{"Config": p.config()},
		"TaggedAddresses": map[string]any{"wan": map[string]any{"Address": "127.0.0.1", "Port": p.port}}})
	p.start(agent, flags...)
	return p
}

func (p *meshProxy) check() map[string]any { return map[string]any{"CheckID": p.id, "TTL": "1h"} }

// config spares an Envoy the extraction of tags from the names of its metrics, which no event concerns.
func (p *meshProxy) config() map[string]any {
	return map[string]any{"envoy_stats_config_json": `{"use_all_default_tags": false}`}
}

// start runs the proxy with the program of its agent.
func (p *meshProxy) start(agent *testcluster.Agent, envoyFlags ...string) {
	s, t := p.site, p.site.t
	cmd, api := exec.Command(agent.Binary, "connect", "proxy", "-proxy-id", p.id), s.relay.address
	if s.program != "" {
		s.admin[p.id], api = freeAddress(t), agent.HTTPAddr()
		cmd = exec.Command(agent.Binary, "connect", "envoy", "-proxy-id", p.id, "-envoy-binary", s.program,
			"-admin-bind", s.admin[p.id], "-grpc-addr", s.relay.address)
		cmd.Args = append(append(cmd.Args, envoyFlags...), "--", "--concurrency", "1", "-l", "warning",
			"--drain-time-s", envoyDrain)
	}
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+api, "CONSUL_HTTP_TOKEN="+agent.Token)
	p.Process = &agentproc.Process{Name: p.id + " in " + s.name, Dir: t.TempDir()}
	awaitText(t, agent, "/v1/agent/connect/state/"+p.id, "TrustDomain") // connect envoy asks only once
	require.NoError(t, p.Start(cmd))
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("--- log of %s\n%s", p.Name, p.Tail(2000))
		}
	})
	s.proxies = append(s.proxies, p)
}

// admit lets the proxy's check pass once it listens.
func (p *meshProxy) admit() {
	testcluster.Eventually(p.site.t, p.Name+" listens", func() string {
		c, err := net.Dial("tcp", p.address())
		if err != nil {
			return err.Error()
		}
		c.Close()
		return ""
	}, p.Process)
	p.report("pass")
}

func (p *meshProxy) address() string { return fmt.Sprint("127.0.0.1:", p.port) }

// report sets its check to pass or fail.
func (p *meshProxy) report(status string) {
	p.site.client.Must("PUT", "/v1/agent/check/"+status+"/"+p.id, nil)
}

// maintain begins or ends its maintenance mode.
func (p *meshProxy) maintain(enable bool) {
	p.site.client.Must("PUT", fmt.Sprint("/v1/agent/service/maintenance/", p.id, "?enable=", enable), nil)
}

func (p *meshProxy) deregister() {
	p.site.client.Must("PUT", "/v1/agent/service/deregister/"+strings.TrimSuffix(p.id, "-sidecar-proxy"), nil)
}

// leaf is the certificate that it presents; nil: it presents none.
func (p *meshProxy) leaf() (leaf *x509.Certificate) {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: testcluster.Patience}, "tcp", p.address(),
		&tls.Config{InsecureSkipVerify: true, ServerName: p.serverName, VerifyConnection: func(s tls.ConnectionState) error {
			leaf = s.PeerCertificates[0]
			return nil
		}})
	if err == nil {
		c.Close()
	}
	return leaf
}

var (
	envoyEndpoint   = regexp.MustCompile(`:(\d+)::health_flags::(\S+)`)
	builtInEndpoint = regexp.MustCompile(`"Port":(\d+),"Healthy":(\w+)`)
)

// endpoints tells for each port that the proxy may connect to whether it takes that for healthy. The built-in proxy
// does not show them, so its agent is asked.
func (p *meshProxy) endpoints() map[string]bool {
	var found [][]string
	if p.site.program != "" {
		found = envoyEndpoint.FindAllStringSubmatch(p.site.page(p.id, "/clusters"), -1)
	} else {
		found = builtInEndpoint.FindAllStringSubmatch(string(p.site.client.Must("GET", "/v1/agent/connect/state/"+p.id, nil)), -1)
	}
	healthy := map[string]bool{}
	for _, f := range found {
		healthy[f[1]] = healthy[f[1]] || f[2] != "false" && !strings.Contains(f[2], "failed_eds_health")
	}
	return healthy
}

var (
	envoyBusy      = regexp.MustCompile(`(?m)^.*((warming_clusters|_warming|_draining): [1-9].*|connected_state: 0)$`)
	envoyComplains = regexp.MustCompile(`(?m)^.*(init_fetch_timeout|update_rejected): [1-9].*$`)
)

// busy says what an Envoy is still doing with its configuration. The test fails if it has rejected a part, or has waited
// in vain for one: that wait holds up all other updates, also a deny. A busy machine can cause the same while Envoy
// starts, so that does not count.
func (p *meshProxy) busy(event string) string {
	if p.site.program == "" {
		return ""
	}
	stats := p.site.page(p.id, "/stats?usedonly&filter=warming|draining|connected_state|init_fetch_timeout|update_rejected")
	now := envoyComplains.FindAllString(stats, -1)
	for _, c := range now {
		if !slices.Contains(p.complaints, c) && (p.started || strings.Contains(c, "update_rejected")) {
			p.site.t.Errorf("%s: %s has %s", event, p.Name, c)
		}
	}
	p.complaints, p.started = now, true
	return envoyBusy.FindString(stats)
}
