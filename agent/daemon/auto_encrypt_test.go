package daemon

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/internal/ca"
	"concord/transport"
	"concord/transport/certs"
	"concord/transport/tcp"
)

// certified returns the settings of a server with a certificate, and those of an agent that only has its authority.
func certified(t *testing.T) (server func(*Config), agent certs.Config) {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		return path
	}
	a, root, err := ca.New(ca.Root{Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	own, err := a.Issue(ca.Leaf{DNS: []string{"server.dc1.consul"}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	cfg := certs.Config{Datacenter: "dc1", Domain: "consul", RPC: certs.Settings{CAFile: write("ca", root.Cert)}}
	return func(c *Config) {
		c.Node.Server, c.Node.Bootstrap, c.TLS = true, true, cfg
		rpc := &c.TLS.RPC
		rpc.CertFile, rpc.KeyFile = write("cert", own.Cert), write("key", own.Key)
		rpc.VerifyIncoming, rpc.VerifyServerHostname = true, true
	}, cfg
}

// enrolling is a server that gives certificates, and a client agent that only has the authority of the server.
func enrolling(t *testing.T, more ...func(*Config)) (server, client *Agent) {
	t.Helper()
	certify, cfg := certified(t)
	server = start(t, "server", func(c *Config) {
		certify(c)
		c.TLS.Enrolls = true
		for _, f := range more {
			f(c)
		}
	})
	client = start(t, "client", func(c *Config) {
		c.TLS, c.Enrollment = cfg, Enrollment{DNS: []string{"web.example"}, IPs: []string{"10.0.0.1"}}
		c.TLS.Enroll = true
		for _, f := range more {
			f(c)
		}
		c.LAN.Retry, c.LAN.RetryInterval = []string{server.lanAddr().String()}, 50*time.Millisecond
	})
	return server, client
}

// A client agent gets a certificate with its names, and the next one in the same way. The servers let it in.
func TestEnrollment(t *testing.T) {
	t.Parallel()
	server, client := enrolling(t)
	require.Eventually(t, func() bool { return !client.certs.Expiry().IsZero() }, soon, 10*time.Millisecond)
	leader := func() bool {
		leader, err := leaderOf(t, client)
		return err == nil && leader != ""
	}
	require.Eventually(t, leader, soon, 10*time.Millisecond)
	cert, err := client.certs.Outgoing("").GetClientCertificate(nil)
	require.NoError(t, err)
	require.Equal(t, []string{"web.example", "localhost"}, cert.Leaf.DNSNames)
	require.Len(t, cert.Leaf.IPAddresses, 3)
	require.Regexp(t, `^spiffe://[-0-9a-f]{36}\.consul/agent/client/dc/dc1/id/client$`, cert.Leaf.URIs[0].String())
	life, err := client.askForCertificate()
	require.NoError(t, err)
	require.InDelta(t, 3*ca.Day, life, float64(time.Minute))
	next, err := client.certs.Outgoing("").GetClientCertificate(nil)
	require.NoError(t, err)
	require.NotEqual(t, cert.Leaf.SerialNumber, next.Leaf.SerialNumber)
	roots, _, err := server.roots.Now(within(t))
	require.NoError(t, err)
	require.Len(t, roots.List, 1)
	require.Equal(t, "spiffe://"+roots.List[0].ExternalTrustDomain+".consul/agent/client/dc/dc1/id/client",
		cert.Leaf.URIs[0].String())
}

// A certificate may have expired when it arrives, or seem to last for decades, if this host's clock is wrong.
func TestEnrollmentAtAnotherTime(t *testing.T) {
	t.Parallel()
	_, cfg := certified(t)
	client := start(t, "client", func(c *Config) {
		c.TLS = cfg
		c.TLS.Enroll = true
	})
	for _, offset := range []time.Duration{-4 * ca.Day, 20000 * ca.Day} {
		then := time.Now().Add(offset)
		signer, _, err := ca.New(ca.Root{Valid: ca.Day}, then)
		require.NoError(t, err)
		pair, err := signer.Issue(ca.Leaf{DNS: []string{"localhost"}, Valid: ca.Day}, then)
		require.NoError(t, err)
		life, err := client.present(&Certified{Cert: string(pair.Cert), Key: string(pair.Key)})
		require.NoError(t, err)
		wait := enrollAfter(life, enrollRetryMin)
		require.GreaterOrEqual(t, wait, enrollRetryMin)
		require.Less(t, wait, ca.Day)
	}
}

// A guest gets nothing but an answer to its question, and without the gossip key not even that.
func TestWhatGuestsMayAsk(t *testing.T) {
	t.Parallel()
	server, client := enrolling(t)
	var servers []transport.Addr
	require.Eventually(t, func() bool {
		require.NoError(t, client.runner.Call(within(t), func(n *node.Node) { servers = n.Servers() }))
		return len(servers) == 1
	}, soon, 10*time.Millisecond)
	visit := func(own transport.Credentials) (net.Conn, error) {
		return tcp.Visit(within(t), servers[0], client.certs.Visit(), own)
	}
	_, err := visit(transport.Credentials{})
	require.ErrorContains(t, err, "knows none of this agent's gossip keys")
	for question, want := range map[string]string{
		`{"Datacenter": "dc2"}`:               "mismatched datacenter (client_dc='dc2' server_dc='dc1')",
		`{"Datacenter": "dc1"}`:               "no PEM-encoded data found",
		`{"Datacenter": "dc1", "IPs": ["x"]}`: "unable to parse IP",
		`{"DNS": [` + strings.Repeat(`"a",`, 40) + `"a"]` + `, "Datacenter": "dc1"}`: errAltNames.Error(),
		`{"IPs": [` + strings.Repeat(`"a",`, 40) + `"a"]` + `, "Datacenter": "dc1"}`: errAltNames.Error(),
		`{"Datacenter": "dc1", "DNS": ["web.example", "server.dc2.consul"]}`:         "is reserved for servers",
		"\x00\x00\x00\x01a":                  "", // a frame, as agents send them
		strings.Repeat("[", 2*maxEnrollment): "",
	} {
		c, err := visit(server.runner.Credentials())
		require.NoError(t, err)
		require.NoError(t, c.SetDeadline(time.Now().Add(soon)))
		_, _ = io.WriteString(c, question) // the server may close the connection before its end
		var a enrollAnswer
		if err := json.NewDecoder(c).Decode(&a); want == "" {
			require.Error(t, err, "%.40q", question)
		} else {
			require.NoError(t, err, "%.40q", question)
			require.Contains(t, a.Error, want)
		}
		require.Empty(t, a.Cert)
		_ = c.Close()
	}
}

// With ACLs, an agent gets a certificate only if its token may write its node.
func TestEnrollmentNeedsPermission(t *testing.T) {
	t.Parallel()
	const management = "10000000-0000-4000-8000-000000000001"
	_, client := enrolling(t, func(c *Config) { c.Node.ACL = node.ACLConfig{Enabled: true, InitialManagement: management} })
	asks := func() error { _, err := client.askForCertificate(); return err }
	require.Eventually(t, func() bool {
		err := asks()
		return err != nil && strings.Contains(err.Error(), "lacks permission 'node:write' on \"client\"")
	}, soon, 10*time.Millisecond)
	require.NoError(t, client.setToken("agent", management))
	require.Eventually(t, func() bool { return asks() == nil }, soon, 10*time.Millisecond)
}
