//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// authority is a folder with what `tls ca create` and `tls cert create` make.
type authority struct {
	t   *testing.T
	dir string
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t, t.TempDir()}
	a.run("ca", "create")
	return a
}

func (a *authority) run(args ...string) string {
	a.t.Helper()
	cmd := exec.Command(testcluster.Program(a.t), append([]string{"tls"}, args...)...)
	cmd.Dir = a.dir
	out, err := cmd.CombinedOutput()
	require.NoError(a.t, err, "%s", out)
	return string(out)
}

func (a *authority) read(name string) string {
	a.t.Helper()
	text, err := os.ReadFile(filepath.Join(a.dir, name))
	require.NoError(a.t, err)
	return string(text)
}

// certify gives an agent a new certificate.
func (a *authority) certify(p *testcluster.Agent, role string, more ...string) {
	a.t.Helper()
	out := a.run(append([]string{"cert", "create", "-" + role}, more...)...)
	name := strings.TrimSuffix(out[strings.LastIndex(out, " ")+1:], "-key.pem\n")
	write(a.t, p, "cert.pem", a.read(name+".pem"))
	write(a.t, p, "key.pem", a.read(name+"-key.pem"))
}

func (a *authority) cert() string { return a.read("consul-agent-ca.pem") }

func write(t *testing.T, p *testcluster.Agent, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600))
}

// secured is the configuration of an agent that has its certificates in its folder.
func secured(p *testcluster.Agent, more map[string]any) map[string]any {
	in := func(name string) string { return filepath.Join(p.Dir, name) }
	return map[string]any{"tls": map[string]any{"internal_rpc": more,
		"defaults": map[string]any{"ca_file": in("ca.pem"), "cert_file": in("cert.pem"), "key_file": in("key.pem")}}}
}

// hasty agents soon tell that they find nobody who answers.
var hasty = map[string]any{"raft_multiplier": 1, "rpc_hold_timeout": "500ms"}

// TestTLS takes a cluster from plain connections to mutual TLS, and then to another authority, by reloads alone. No
// client notices. Then it refuses strangers.
func TestTLS(t *testing.T) {
	t.Parallel()
	old, next := newAuthority(t), newAuthority(t)
	c := &testcluster.Cluster{Client: testcluster.NewAgent(t, "client", nil)}
	var join []string
	for i := range 3 {
		p := testcluster.NewAgent(t, fmt.Sprint("server-", i+1), map[string]any{"server": true, "bootstrap_expect": 3})
		c.Servers, join = append(c.Servers, p), append(join, p.LANAddr())
	}
	https := testcluster.FreePort(t)
	testcluster.AddConfigFile(c.Client, "https.json", map[string]any{"ports": map[string]any{"https": https}})
	for _, p := range c.All() {
		write(t, p, "ca.pem", old.cert())
		old.certify(p, role(c, p))
		testcluster.AddConfig(p, secured(p, nil), join)
		testcluster.AddConfigFile(p, "step.json", nil)
		p.Start()
	}
	for _, p := range c.All() {
		p.WaitForLeader()
		allAlive(t, p, 4)
	}
	load := startLoad(c)
	reload := func(change func(p *testcluster.Agent)) {
		for _, p := range c.All() {
			change(p)
			out, code := p.Run("reload")
			require.Zero(t, code, out)
		}
	}
	for _, step := range []map[string]any{{"verify_outgoing": true}, {"verify_server_hostname": true},
		{"verify_server_hostname": true, "verify_incoming": true}} {
		reload(func(p *testcluster.Agent) {
			text, err := json.Marshal(secured(p, step))
			require.NoError(t, err)
			write(t, p, "step.json", string(text))
		})
	}
	reload(func(p *testcluster.Agent) { write(t, p, "ca.pem", old.cert()+next.cert()) })
	reload(func(p *testcluster.Agent) { next.certify(p, role(c, p)) })
	reload(func(p *testcluster.Agent) { write(t, p, "ca.pem", next.cert()) })
	load.stop(t)

	// All connections are new after a restart.
	for _, p := range c.All() {
		awaitVoters(t, c)
		p.Kill()
		p.Start()
		p.WaitForLeader()
		allAlive(t, p, 4)
	}
	c.Client.Must("PUT", "/v1/kv/a", "over TLS")
	plainAndForeignAgents(t, c, old, next)
	webClients(t, c.Client, next, https)
	onlyCertifiedClients(t, c.Client, next, https)
}

func role(c *testcluster.Cluster, p *testcluster.Agent) string {
	if p == c.Client {
		return "client"
	}
	return "server"
}

// plainAndForeignAgents may gossip, because the pool has no key. The servers take nothing from them, and say why.
func plainAndForeignAgents(t *testing.T, c *testcluster.Cluster, old, next *authority) {
	plain, foreign := testcluster.NewAgent(t, "plain", map[string]any{"performance": hasty}),
		testcluster.NewAgent(t, "foreign", map[string]any{"performance": hasty})
	old.certify(foreign, "server")
	write(t, foreign, "ca.pem", next.cert())
	testcluster.AddConfigFile(foreign, "tls.json", secured(foreign, map[string]any{"verify_outgoing": true}))
	for p, why := range map[*testcluster.Agent]string{plain: "Non-TLS connection attempted with VerifyIncoming set",
		foreign: "x509: certificate signed by unknown authority"} {
		p.Start()
		allAlive(t, p, 1)
		out, code := p.Run("join", c.Servers[0].LANAddr())
		require.Zero(t, code, out)
		status, _, body, err := p.Try("GET", "/v1/kv/a", nil)
		require.NoError(t, err)
		require.Equal(t, 500, status, "%s", body)
		testcluster.Eventually(t, "a server says why", func() string {
			for _, s := range c.Servers {
				if strings.Contains(s.Log(), why) {
					return ""
				}
			}
			return why
		})
		require.Zero(t, p.Stop(syscall.SIGTERM))
	}
}

// try is a program that uses HTTPS, and what it has to say.
type try struct {
	args []string
	want string
	fail bool
}

func (c *try) run(t *testing.T) {
	t.Helper()
	if need.Optional(t, c.args[0]) == "" {
		return
	}
	out, err := exec.Command(c.args[0], c.args[1:]...).CombinedOutput()
	require.Equal(t, c.fail, err != nil, "%v: %s", c.args, out)
	require.Contains(t, string(out), c.want, "%v", c.args)
}

// webClients are curl, OpenSSL and the command line.
func webClients(t *testing.T, p *testcluster.Agent, a *authority, port int) {
	roots, url := filepath.Join(a.dir, "consul-agent-ca.pem"), fmt.Sprintf("https://localhost:%d", port)
	for _, c := range []try{
		{[]string{"curl", "-sS", "--cacert", roots, url + "/v1/kv/a?raw"}, "over TLS", false},
		{[]string{"curl", "-sS", url + "/v1/kv/a?raw"}, "certificate", true},
		{[]string{"openssl", "s_client", "-verify_return_error", "-CAfile", roots, "-servername", "client.dc1.consul",
			"-connect",
			fmt.Sprint("127.0.0.1:", port)}, "Verify return code: 0 (ok)", false},
		{[]string{testcluster.Program(t), "kv", "get", "-http-addr", url, "-ca-file", roots, "a"}, "over TLS", false},
		{[]string{testcluster.Program(t), "kv", "get", "-http-addr", url, "a"}, "certificate signed by unknown authority",
			true},
	} {
		c.run(t)
	}
}

// onlyCertifiedClients: with tls.https.verify_incoming each client needs a certificate, such as that of -cli.
func onlyCertifiedClients(t *testing.T, p *testcluster.Agent, a *authority, port int) {
	config := secured(p, map[string]any{"verify_server_hostname": true, "verify_incoming": true})
	config["tls"].(map[string]any)["https"] = map[string]any{"verify_incoming": true}
	text, err := json.Marshal(config)
	require.NoError(t, err)
	write(t, p, "step.json", string(text))
	out, code := p.Run("reload")
	require.Zero(t, code, out)
	a.run("cert", "create", "-cli")
	roots, cert := filepath.Join(a.dir, "consul-agent-ca.pem"), filepath.Join(a.dir, "dc1-cli-consul-0")
	url := fmt.Sprintf("https://localhost:%d", port)
	command := []string{testcluster.Program(t), "kv", "get", "-http-addr", url, "-ca-file", roots}
	for _, c := range []try{
		{[]string{"curl", "-sS", "--cacert", roots, url + "/v1/kv/a?raw"}, "certificate required", true},
		{[]string{"curl", "-sS", "--cacert", roots, "--cert", cert + ".pem", "--key", cert + "-key.pem", url +
			"/v1/kv/a?raw"},
			"over TLS", false},
		{append(command, "a"), "certificate required", true},
		{append(command, "-client-cert", cert+".pem", "-client-key", cert+"-key.pem", "a"), "over TLS", false},
	} {
		c.run(t)
	}
}
