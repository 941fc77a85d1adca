//go:build system && linux

package e2e

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var _ = flag.Bool("namespaces", false, "run the tests that need root, for networks of their own")

// familyMesh is an agent whose proxies are told no address.
type familyMesh struct{ envoyMesh }

func startFamilyMesh(t *testing.T, name, host string, config map[string]any, args ...string) *familyMesh {
	m := &familyMesh{envoyMesh{t: t}}
	ports := testcluster.FreePorts(t)
	if config["datacenter"] != nil {
		ports.WAN = testcluster.FreePort(t)
	}
	config["addresses"] = map[string]any{"grpc": map[bool]string{true: "::1", false: "127.0.0.1"}[isIPv6(host)]}
	m.client = testcluster.NewAgentAt(t, name, host, ports, config)
	m.client.Args = append(append(m.client.Args, "-grpc-port", strconv.Itoa(testcluster.FreePort(t))), args...)
	m.client.Start()
	m.client.WaitForLeader()
	return m
}

func isIPv6(host string) bool { return strings.Contains(host, ":") }

// service starts one that listens at one address only and answers with its name, and its sidecar.
func (m *familyMesh) service(name, host string, envoy bool, proxy map[string]any) {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	require.NoError(m.t, err)
	app := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(
		func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })}}
	app.Start()
	m.t.Cleanup(app.Close)
	m.client.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": name, "Port": l.Addr().(*net.TCPAddr).Port,
		"Connect": map[string]any{"SidecarService": map[string]any{"Port": testcluster.FreePort(m.t), "Proxy": proxy,
			"Check": map[string]any{"TTL": "1h", "Status": "passing"}}}})
	m.proxy(envoy, "-sidecar-for", name)
}

func (m *familyMesh) proxy(envoy bool, args ...string) {
	if !envoy {
		program(m.t, m.client, append([]string{"connect", "proxy"}, args...)...)
		return
	}
	program(m.t, m.client, append(append([]string{"connect", "envoy", "-admin-bind",
		fmt.Sprint("localhost:", testcluster.FreePort(m.t))}, args...), "--", "--concurrency", "1", "-l", "warning")...)
}

// caller starts a service that calls others, and returns their local ports.
func (m *familyMesh) caller(name, host string, envoy bool, datacenter string, called ...string) map[string]int {
	ports, upstreams := map[string]int{}, []any{}
	for _, to := range called {
		ports[to] = testcluster.FreePort(m.t)
		upstreams = append(upstreams, map[string]any{"DestinationName": to, "LocalBindPort": ports[to],
			"Datacenter": datacenter, "MeshGateway": map[string]any{"Mode": "local"}})
	}
	m.service(name, host, envoy, map[string]any{"Upstreams": upstreams})
	return ports
}

func (m *familyMesh) reaches(ports map[string]int, hosts ...string) {
	m.t.Helper()
	for name, port := range ports {
		for _, host := range hosts {
			m.await(name+" at "+host, "http://"+net.JoinHostPort(host, strconv.Itoa(port)), nil, "200 "+name)
		}
	}
}

// virtual is the answer to a question for the virtual address of a service.
func (m *familyMesh) virtual(service string, kind uint16) (address string) {
	for _, rr := range m.client.Lookup(service+".virtual.consul.", kind).Answer {
		require.Equal(m.t, kind, rr.Header().Rrtype)
		address = dns.Field(rr, 1)
	}
	return address
}

// transparently starts a transparent proxy, and calls a service by its virtual addresses as another user.
func (m *familyMesh) transparently(name, host string, envoy bool, called string, kinds ...uint16) {
	if need.Optional(m.t, "ip6tables") == "" {
		return
	}
	m.service(name, host, envoy, map[string]any{"Mode": "transparent",
		"TransparentProxy": map[string]any{"OutboundListenerPort": testcluster.FreePort(m.t)}})
	out, code := m.client.Run("connect", "redirect-traffic", "-proxy-id", name+"-sidecar-proxy", "-proxy-uid", "0")
	require.Zero(m.t, code, out)
	for _, kind := range kinds {
		testcluster.Eventually(m.t, name+" calls "+called+" by "+dns.TypeToString[kind], func() string {
			curl := exec.Command("curl", "-qsS", "--noproxy", "*", "-m", "5", net.JoinHostPort(m.virtual(called, kind), "80"))
			curl.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			if out, err := curl.CombinedOutput(); string(out) != called {
				return fmt.Sprintf("%s %v", out, err)
			}
			return ""
		})
	}
}

// An agent that binds IPv6 gives its mesh the addresses of that family. Programs that only know IPv4 go on working.
func TestMeshOnIPv6Loopback(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		need.Missing(t, "ipv6", "%v", err)
	}
	l.Close()
	t.Parallel()
	m := startFamilyMesh(t, "six", "::1", map[string]any{"server": true, "bootstrap": true,
		"connect": map[string]any{"virtual_ip_cidr_v4": "198.18.0.0/16", "virtual_ip_cidr_v6": "fd12::/64"}})
	m.service("api", "::1", false, nil)
	m.service("old", "127.0.0.1", false, nil)
	m.reaches(m.caller("web", "::1", false, "", "api", "old"), "::1", "127.0.0.1")
	testcluster.Eventually(t, "the ranges count", func() string {
		return strings.TrimPrefix("not "+m.virtual("api", dns.TypeA), "not 198.18.0.1")
	})
	require.Equal(t, "fd12::c612:1", m.virtual("api", dns.TypeAAAA))
	config, _ := m.client.Run("connect", "envoy", "-sidecar-for", "api", "-bootstrap")
	require.Equal(t, 2, strings.Count(config, `"address": "::1"`), config)
	rules, _ := m.client.Run("connect", "redirect-traffic", "-proxy-id=api-sidecar-proxy", "-proxy-uid=5", "-dry-run")
	require.Contains(t, rules, "ip6tables -w -t nat -A CONSUL_PROXY_OUTPUT -d ::1/128 -j RETURN")
	members, _ := m.client.Run("members")
	require.Contains(t, members, m.client.LANAddr())
}

func needsNamespace(t *testing.T, commands ...string) bool {
	need.Flag(t, "namespaces")
	need.Program(t, "envoy")
	return testcluster.InNamespace(t, commands...)
}

// Two datacenters on a machine without any IPv4 address: both kinds of proxy, of mesh gateway, and transparent mode.
func TestMeshOverIPv6Alone(t *testing.T) {
	if !needsNamespace(t, "addr del 127.0.0.1/8 dev lo", "addr add fd00:46::1/128 dev lo",
		"addr add fd00:46::2/128 dev lo", "route add ::/0 dev lo") {
		return
	}
	start := func(name, host string, args ...string) *familyMesh {
		return startFamilyMesh(t, name, host, map[string]any{"server": true, "bootstrap": true, "datacenter": name,
			"primary_datacenter": "dc1", "bind_addr": "::", "client_addr": "::", "advertise_addr": host}, args...)
	}
	here := start("dc1", "fd00:46::1")
	there := start("dc2", "fd00:46::2", "-retry-join-wan", fmt.Sprintf("[fd00:46::1]:%d", here.client.WAN))
	here.service("api", "::1", false, nil)
	here.service("db", "::1", true, nil)
	here.reaches(here.caller("web", "::1", false, "", "api", "db"), "::1")
	here.reaches(here.caller("shop", "::1", true, "", "api", "db"), "::1")

	here.proxy(true, "-gateway", "mesh", "-register", "-address", fmt.Sprint(":", testcluster.FreePort(t)))
	there.proxy(false, "-gateway", "mesh", "-listen", fmt.Sprint("[fd00:46::2]:", testcluster.FreePort(t)))
	there.reaches(there.caller("far", "::1", true, "dc1", "api", "db"), "::1")

	here.transparently("plain", "::1", false, "db", dns.TypeAAAA)
	here.transparently("fancy", "::1", true, "api", dns.TypeAAAA)
}

// A server with both families, and a client agent of each.
func TestMeshOverBothFamilies(t *testing.T) {
	if !needsNamespace(t, "addr add fd00:46::1/128 dev lo", "addr add fd00:46::2/128 dev lo",
		"addr add 10.46.0.1/32 dev lo", "addr add 10.46.0.3/32 dev lo", "route add ::/0 dev lo",
		"route add 0.0.0.0/0 dev lo") {
		return
	}
	server := startFamilyMesh(t, "server", "10.46.0.1", map[string]any{"server": true, "bootstrap": true,
		"bind_addr": "::", "advertise_addr": "10.46.0.1", "advertise_addr_ipv6": "fd00:46::1"})
	six := startFamilyMesh(t, "six", "fd00:46::2", map[string]any{"bind_addr": "::", "advertise_addr": "fd00:46::2"},
		"-retry-join", fmt.Sprint("[fd00:46::1]:", server.client.LAN))
	four := startFamilyMesh(t, "four", "10.46.0.3", map[string]any{"bind_addr": "0.0.0.0", "advertise_addr": "10.46.0.3"},
		"-retry-join", server.client.LANAddr())
	server.service("both", "127.0.0.1", true, nil)
	six.service("api", "::1", true, nil)
	four.service("db", "127.0.0.1", false, nil)
	six.reaches(six.caller("web", "::1", true, "", "both", "api", "db"), "::1", "127.0.0.1")
	four.reaches(four.caller("shop", "127.0.0.1", false, "", "both", "api", "db"), "127.0.0.1")
	require.Empty(t, four.virtual("api", dns.TypeAAAA), "its proxies catch no IPv6")
	six.transparently("plain", "::1", false, "db", dns.TypeA, dns.TypeAAAA)
	six.transparently("fancy", "::1", true, "db", dns.TypeA, dns.TypeAAAA)
}
