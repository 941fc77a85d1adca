//go:build system && linux

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// issuer signs intro tokens.
type issuer struct {
	t   *testing.T
	key *ecdsa.PrivateKey
}

func newIssuer(t *testing.T) *issuer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return &issuer{t, key}
}

// config has the settings of a server that believes the issuer.
func (i *issuer) config() map[string]any {
	der, err := x509.MarshalPKIXPublicKey(i.key.Public())
	require.NoError(i.t, err)
	return map[string]any{"authorization": map[string]any{"enabled": true, "static": map[string]any{
		"jwt_validation_pub_keys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
		"bound_issuer":            "robot", "bound_audiences": []string{"dc1"},
		"claim_mappings":   map[string]string{"/host/name": "node_name"},
		"claim_assertions": []string{`value.node_name == "${node}"`}}}}
}

// token is a file with a token for a node.
func (i *issuer) token(node string) string {
	i.t.Helper()
	with, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key}, new(jose.SignerOptions).WithType("JWT"))
	require.NoError(i.t, err)
	payload, err := json.Marshal(map[string]any{"iss": "robot", "aud": "dc1", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"host": map[string]any{"name": node}})
	require.NoError(i.t, err)
	signed, err := with.Sign(payload)
	require.NoError(i.t, err)
	text, err := signed.CompactSerialize()
	require.NoError(i.t, err)
	path := filepath.Join(i.t.TempDir(), "intro.jwt")
	require.NoError(i.t, os.WriteFile(path, []byte(text+"\n"), 0o600))
	return path
}

// A client agent with the servers' authority and an intro token gets all else from the servers. It starts again while
// none of them runs. Nobody can use the token for another node.
func TestAutoConfig(t *testing.T) {
	t.Parallel()
	const management = "10000000-0000-4000-8000-000000000001"
	a, robot := newAuthority(t), newIssuer(t)
	var servers []*testcluster.Agent
	var join []string
	for i := range 2 {
		p := testcluster.NewAgent(t, fmt.Sprint("server-", i+1), map[string]any{"server": true, "bootstrap_expect": 2,
			"encrypt": firstKey, "auto_config": robot.config(), "acl": map[string]any{"enabled": true, "default_policy": "deny",
				"tokens": map[string]any{"initial_management": management, "agent": management}}})
		write(t, p, "ca.pem", a.cert())
		a.certify(p, "server")
		servers, join = append(servers, p), append(join, p.LANAddr())
		testcluster.AddConfig(p, secured(p, map[string]any{"verify_incoming": true, "verify_server_hostname": true}), join)
		p.Start()
	}
	newcomer := func(name, token string) *testcluster.Agent {
		p := testcluster.NewAgent(t, name, map[string]any{"auto_config": map[string]any{"enabled": true,
			"intro_token_file": token, "server_addresses": []string{servers[0].RPCAddr(), servers[1].RPCAddr()}}})
		write(t, p, "ca.pem", a.cert())
		testcluster.AddConfig(p, map[string]any{"tls": map[string]any{
			"defaults":     map[string]any{"ca_file": filepath.Join(p.Dir, "ca.pem")},
			"internal_rpc": map[string]any{"verify_server_hostname": true}}}, nil)
		p.Start()
		return p
	}
	client := newcomer("client", robot.token("client"))
	client.WaitFor(t, "the agent is in the catalog", with(management, "/v1/catalog/nodes"), 3)
	thief := newcomer("thief", robot.token("client"))
	logs(t, thief, "the claims of the intro token do not match")
	thief.Kill()

	out, code := client.Run("acl", "token", "list", "-token", management)
	require.Zero(t, code, out)
	require.Contains(t, out, `Auto Config Token for Node "client"`)
	out, code = client.Run("kv", "put", "a", "1")
	require.Equal(t, 1, code, "the agent knows that ACLs are on: %s", out)
	require.Contains(t, out, "Permission denied")

	for _, p := range servers {
		p.Kill()
	}
	client.Kill()
	client.Start()
	testcluster.Eventually(t, "the agent starts without servers", func() string {
		if _, _, _, err := client.Try("GET", "/ui/", nil); err != nil {
			return err.Error()
		}
		return ""
	})
	for _, p := range servers {
		p.Start()
	}
	testcluster.Eventually(t, "the client agent works again", func() string {
		if out, code := client.Run("kv", "put", "-token", management, "a", "1"); code != 0 {
			return out
		}
		return ""
	})
}

// A host keeps the credentials that Consul's agent has received. Its intro token has usually expired by then.
func TestAutoConfigAfterConsul(t *testing.T) {
	t.Parallel()
	consul := need.Program(t, "consul")
	const management = "10000000-0000-4000-8000-000000000001"
	a, robot := newAuthority(t), newIssuer(t)
	server := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap_expect": 1, "encrypt": firstKey,
		"consul_agents": true, "auto_config": robot.config(), "acl": map[string]any{"enabled": true,
			"default_policy": "deny", "tokens": map[string]any{"initial_management": management}}})
	write(t, server, "ca.pem", a.cert())
	a.certify(server, "server")
	testcluster.AddConfig(server, secured(server, map[string]any{"verify_incoming": true,
		"verify_server_hostname": true}), nil)
	server.Start()
	server.WaitForLeader()

	host, token := testcluster.NewAgent(t, "host", nil), robot.token("host")
	write(t, host, "ca.pem", a.cert())
	run := func(program string) {
		write(t, host, "host.hcl", fmt.Sprintf(`node_name = "host", data_dir = %q, bind_addr = "127.0.0.1"
			disable_update_check = true, ports { http = %d, serf_lan = %d, dns = -1 }, node_meta { runs = %q }
			ca_file = %q, verify_outgoing = true, verify_server_hostname = true
			auto_config { enabled = true, intro_token_file = %q, server_addresses = [%q] }`, filepath.Join(host.Dir, "data"),
			host.HTTP, host.LAN, program, filepath.Join(host.Dir, "ca.pem"), token, server.RPCAddr()))
		host.Args = []string{"agent", "-config-file", filepath.Join(host.Dir, "host.hcl")}
		host.Start()
		server.WaitFor(t, program+" has written its node", with(management, "/v1/catalog/nodes?node-meta=runs:"+program), 1)
	}
	host.Binary = consul
	run("consul")
	host.Kill()
	require.NoError(t, os.WriteFile(token, []byte("expired"), 0o600))
	host.Binary = ""
	run("concord")
	out, code := host.Run("kv", "put", "a", "1")
	require.Equal(t, 1, code, "the agent knows that ACLs are on: %s", out)
	require.Contains(t, out, "Permission denied")
}
