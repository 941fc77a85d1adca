//go:build system && linux

package e2e

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// gated is a datacenter whose servers others reach through its mesh gateways only. The production fixture cannot be
// one, because its servers federate directly before any gateway runs.
type gated struct {
	t       *testing.T
	name    string
	servers []*testcluster.Agent
}

const gatedKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="

// newGated prepares servers that have certificates, a gossip key, and no address of a server elsewhere.
func newGated(t *testing.T, ca *authority, name string, size int, config map[string]any) *gated {
	return newGatedAt(t, ca, name, "127.0.0.1", size, config)
}

// newGatedAt is newGated at any loopback address.
func newGatedAt(t *testing.T, ca *authority, name, host string, size int, config map[string]any) *gated {
	g, join := &gated{t: t, name: name}, []string{}
	for n := range size {
		ports := testcluster.FreePorts(t)
		ports.WAN = testcluster.FreePort(t)
		p := testcluster.NewAgentAt(t, fmt.Sprint("Server-", n), host, ports, map[string]any{"server": true,
			"bootstrap_expect": size, "datacenter": name, "primary_datacenter": "dc1", "encrypt": gatedKey,
			"connect": map[string]any{"enable_mesh_gateway_wan_federation": true}, "primary_gateways_interval": "500ms",
			"gossip_wan": map[string]any{"preset": "fast"}})
		p.Args = append(p.Args, "-grpc-port", strconv.Itoa(testcluster.FreePort(t)))
		write(t, p, "ca.pem", ca.cert())
		ca.certify(p, "server", "-dc", name, "-additional-dnsname", fmt.Sprint("server.", name, ".", cmp.Or(config["domain"], "consul")))
		testcluster.AddConfigFile(p, "gated.json", config)
		g.servers, join = append(g.servers, p), append(join, p.LANAddr())
	}
	for _, p := range g.servers {
		testcluster.AddConfig(p, secured(p, map[string]any{"verify_incoming": true, "verify_server_hostname": true}), join)
	}
	return g
}

func (g *gated) start() {
	for _, p := range g.servers {
		p.Start()
	}
	g.servers[0].WaitForLeader()
}

// gateway starts one at an address, and returns what kills it.
func (g *gated) gateway(envoy bool, at string) (kill func()) {
	id := strings.NewReplacer(":", "-", ".", "-").Replace(at)
	args := []string{"connect", "proxy", "-gateway", "mesh", "-expose-servers", "-listen", at, "-register-id", id}
	if envoy {
		args = []string{"connect", "envoy", "-gateway", "mesh", "-register", "-expose-servers", "-address", at, "-proxy-id",
			id, "-admin-bind", freeAddress(g.t), "--", "--concurrency", "1", "-l", "warning"}
	}
	cmd, _ := program(g.t, g.servers[0], args...)
	return func() {
		require.NoError(g.t, cmd.Process.Kill())
		cmd.Wait()
	}
}

func freeAddress(t *testing.T) string { return fmt.Sprint("127.0.0.1:", testcluster.FreePort(t)) }

// allTalk waits until each server has all others alive in the pool, and writes in each datacenter.
func allTalk(t *testing.T, what string, all ...*gated) {
	t.Helper()
	var servers []*testcluster.Agent
	for _, g := range all {
		servers = append(servers, g.servers...)
	}
	for _, p := range servers {
		testcluster.Eventually(t, what, func() string {
			alive := 0
			for _, m := range testcluster.Get[[]wanMember](p, "/v1/agent/members?wan=1") {
				if m.Status == 1 {
					alive++
				}
			}
			if alive != len(servers) {
				return fmt.Sprint(alive, " servers are alive")
			}
			for _, to := range all {
				if status, _, out, err := p.Try("PUT", "/v1/kv/said?dc="+to.name, what); status != 200 {
					return fmt.Sprint(to.name, " ", string(out), err)
				}
			}
			return ""
		})
		for _, to := range all {
			require.Equal(t, what, string(p.Must("GET", "/v1/kv/said?raw&dc="+to.name, nil)))
		}
	}
}

// unreachable are addresses to advertise at which no server listens. So nothing gets through without a gateway.
func unreachable(n int, more map[string]any) map[string]any {
	more["advertise_addr_wan"] = fmt.Sprint("127.0.46.", n)
	return more
}

// A datacenter that knows one gateway of the primary one joins it, and both go on when gateways and servers are lost.
// The gateways that are left are Envoys, if there is that program.
func TestFederationThroughGateways(t *testing.T) {
	t.Parallel()
	envoy := need.Optional(t, "envoy") != ""
	ca, door := newAuthority(t), freeAddress(t)
	one := newGated(t, ca, "dc1", 1, unreachable(1, map[string]any{}))
	two := newGated(t, ca, "dc2", 1, unreachable(2, map[string]any{"primary_gateways": []string{door}}))
	two.start() // before there is anybody to join
	one.start()
	first := []func(){one.gateway(false, door), two.gateway(false, freeAddress(t))}
	allTalk(t, "from nothing", one, two)
	testcluster.Eventually(t, "dc2 signs for its services, below the authority of dc1", func() string {
		status, _, out, err := two.servers[0].Try("GET", "/v1/agent/connect/ca/leaf/web", nil)
		return map[bool]string{false: fmt.Sprint(string(out), err)}[status == 200]
	})
	out, code := two.servers[0].Run("join", "-wan", door)
	require.NotZero(t, code)
	require.Contains(t, out, "WAN join is disabled")

	spare := freeAddress(t)
	one.gateway(envoy, spare)
	testcluster.Eventually(t, "dc2 hears of the other gateway", func() string {
		if text := string(two.servers[0].Must("GET", "/v1/agent/members?wan=1", nil)); !strings.Contains(text, spare) {
			return text
		}
		return ""
	})
	first[0]()
	allTalk(t, "without the gateway of the configuration", one, two)

	first[1]()
	testcluster.Eventually(t, "no way leads to dc2", func() string {
		if status, _, _, _ := one.servers[0].Try("GET", "/v1/kv/said?dc=dc2", nil); status == 200 {
			return "it answers"
		}
		return ""
	})
	two.gateway(false, freeAddress(t))
	allTalk(t, "with a gateway at a new address", one, two)

	one.servers[0].Kill()
	one.start()
	allTalk(t, "after a restart of the primary datacenter", one, two)
	require.Len(t, testcluster.Get[[]any](one.servers[0], "/v1/internal/federation-states"), 2)
}
