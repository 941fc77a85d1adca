package agenttest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// listener is a port that an agent can listen on.
type listener struct {
	key string // in the section ports
	// plaintext tells whether a client without TLS is served; nil: the protocol has no TLS.
	plaintext func(a *Agent, at netip.AddrPort) bool
}

const (
	httpRequest  = "GET /v1/status/leader HTTP/1.0\r\n\r\n"
	http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	consulsPing  = "\x00\x82\xa3Seq\x01\xadServiceMethod\xabStatus.Ping\x80" // the first byte selects plain msgpack
)

var listeners = map[uint16]listener{
	8300: {"server", servesPlainRPC},
	8301: {key: "serf_lan"}, // the gossip key protects gossip
	8302: {key: "serf_wan"},
	8500: {"http", responds(httpRequest, `^HTTP/1.. 200`)},
	8501: {"https", responds(httpRequest, `^HTTP/1.. 200`)},
	8502: {"grpc", responds(http2Preface, "^\x00\x00.\x04")},
	8503: {"grpc_tls", responds(http2Preface, "^\x00\x00.\x04")},
	8600: {key: "dns"},
}

func dialListener(a *Agent, at netip.AddrPort) net.Conn {
	c, err := a.Host.Dial(context.Background(), "tcp", at.String(), network.Options{})
	require.NoError(a.w, err)
	require.NoError(a.w, c.SetDeadline(time.Now().Add(time.Second)))
	return c
}

func responds(request, response string) func(*Agent, netip.AddrPort) bool {
	return func(a *Agent, at netip.AddrPort) bool {
		c, got := dialListener(a, at), make([]byte, 64)
		defer c.Close()
		_, _ = c.Write([]byte(request)) // the agent may have closed the connection already
		n, _ := c.Read(got)
		return regexp.MustCompile("(?s)" + response).Match(got[:n])
	}
}

// servesPlainRPC tries the protocols of Consul's agents and of ours.
func servesPlainRPC(a *Agent, at netip.AddrPort) bool {
	plain := a.w.NewAgent("plain", retryJoin(a.IP)).Start()
	defer plain.Stop()
	return responds(consulsPing, "Status.Ping")(a, at) || plain.Try("GET", "/v1/status/peers?stale", "").OK()
}

// showsCertificate tells whether a listener begins a handshake of TLS. It may still ask for the client's certificate.
func showsCertificate(a *Agent, at netip.AddrPort) (shown bool) {
	c := tls.Client(dialListener(a, at), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"},
		VerifyConnection: func(tls.ConnectionState) error { shown = true; return nil }})
	defer c.Close()
	_ = c.Handshake()
	return shown
}

// requireTLS checks all listeners of an agent. Those with the given keys serve only TLS, and the others plaintext.
func requireTLS(a *Agent, keys ...string) {
	a.w.Helper()
	for _, at := range a.Host.Listeners() {
		l, known := listeners[at.Port()]
		require.True(a.w, known, "the listener at %s needs a case in this test", at)
		if l.plaintext == nil {
			continue
		}
		asked := slices.Contains(keys, l.key)
		require.Equal(a.w, !asked, l.plaintext(a, at), "plaintext at ports.%s", l.key)
		require.True(a.w, !asked || showsCertificate(a, at), "TLS at ports.%s", l.key)
	}
}

// certificateFiles are the keys that give an agent a server's certificate.
func certificateFiles(a *Agent) string {
	a.w.certify(a, "server.dc1.consul")
	own := filepath.Join(a.w.dir, a.IP.String())
	return fmt.Sprintf("ca_file = %q, cert_file = %q, key_file = %q", filepath.Join(a.w.dir, "ca.pem"), own+".pem",
		own+"-key.pem")
}

// certifiedServer returns a server that is not started. In its configuration, FILES stands for its certificateFiles.
func certifiedServer(config string) func(*World) *Agent {
	return func(w *World) *Agent {
		a := w.NewAgent("server", "server = true, bootstrap = true, consul_agents = true")
		a.Config = append(a.Config, strings.ReplaceAll(config, "FILES", certificateFiles(a)))
		return a
	}
}

// enrolledClient starts a server, and returns a client agent that will get its certificate there.
func enrolledClient(introduced bool, config string) func(*World) *Agent {
	return func(w *World) *Agent {
		gives, asks := "auto_encrypt { allow_tls = true }", "auto_encrypt { tls = true }"
		c := w.NewCluster(Spec{Servers: 1, TLS: true})
		if introduced {
			key, token := introToken(w)
			gives = fmt.Sprintf(`auto_config { authorization { enabled = true, static { jwt_validation_pub_keys = [%q],
				jwt_supported_algs = ["ES256"] } } }`, key)
			asks = fmt.Sprintf("auto_config { enabled = true, intro_token = %q, server_addresses = %s }", token,
				addresses(c.Servers))
		}
		c.Servers[0].Config = append(c.Servers[0].Config, gives)
		c.Start()
		return w.NewAgent("client", c.join, asks, config,
			fmt.Sprintf("verify_server_hostname = true, ca_file = %q", filepath.Join(w.dir, "ca.pem")))
	}
}

func introToken(w *World) (publicKey, token string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(w, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(w, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(w, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iat": %d}`, time.Now().Unix()))
	require.NoError(w, err)
	token, err = signed.CompactSerialize()
	require.NoError(w, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), token
}

func secureServer(config string) func(*World) *Agent {
	return func(w *World) *Agent {
		a := w.NewAgent("server", closedConfig, "server = true, bootstrap_expect = 1")
		a.Config = append(a.Config, retryJoin(a.IP), strings.ReplaceAll(config, "FILES", certificateFiles(a)))
		return a
	}
}

// If the configuration asks for TLS on a listener, the listener serves only TLS, or the agent refuses to start.
func TestListenersServeTLSOrTheAgentRefuses(t *testing.T) {
	t.Parallel()
	const autoCert = "tls { grpc { use_auto_cert = true } }"
	for name, way := range map[string]struct {
		agent     func(*World) *Agent
		grpc, rpc bool // it asks for TLS there
	}{
		"top-level keys":        {certifiedServer("FILES, verify_incoming = true, verify_outgoing = true"), true, true},
		"verify_incoming_rpc":   {certifiedServer("FILES, verify_incoming_rpc = true"), true, true},
		"verify_incoming_https": {certifiedServer("FILES, verify_incoming_https = true"), true, false},
		"tls.defaults":          {certifiedServer("tls { defaults { FILES, verify_incoming = true } }"), true, true},
		"only a certificate":    {certifiedServer("tls { defaults { FILES } }"), true, false},
		"tls.grpc":              {certifiedServer("tls { grpc { FILES }, https { FILES } }"), true, false},
		"tls.https":             {certifiedServer("tls { https { FILES } }"), false, false},
		"tls.internal_rpc": {certifiedServer("tls { internal_rpc { FILES, verify_incoming = true }, https { FILES } }"),
			false, true},
		"auto_encrypt":           {enrolledClient(false, ""), false, false},
		"auto_encrypt for gRPC":  {enrolledClient(false, autoCert), true, false},
		"auto_encrypt with mTLS": {enrolledClient(false, "tls { grpc { verify_incoming = true } }"), true, false},
		"auto_config":            {enrolledClient(true, ""), false, false},
		"auto_config for gRPC":   {enrolledClient(true, autoCert), true, false},
		"secure":                 {secureServer(""), false, true},
		"secure with tls.grpc":   {secureServer("tls { grpc { FILES } }"), true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				a, protected := way.agent(w), []string{"https", "grpc_tls"}
				if way.rpc {
					protected = append(protected, "server")
				}
				a.Config = append(a.Config, "ports { https = 8501, grpc = 8502 }")
				if way.grpc {
					require.ErrorContains(w, a.TryStart(), "ports.grpc_tls")
					a.Config = append(a.Config, "ports { grpc_tls = 8503 }")
				}
				a.Start().awaitLeader()
				requireTLS(a, protected...)
			})
		})
	}
}

// Each key for a port has a case, also if no configuration of the test above turns it on.
func TestEachPortIsCheckedForTLS(t *testing.T) {
	t.Parallel()
	reference, err := os.ReadFile("../../../docs/configuration.md")
	require.NoError(t, err)
	var documented, checked []string
	for _, row := range regexp.MustCompile("(?m)^\\| `ports\\.(\\w+)` \\| number").FindAllSubmatch(reference, -1) {
		if key := string(row[1]); !strings.HasSuffix(key, "_port") { // those are ranges for proxies
			documented = append(documented, key)
		}
	}
	for _, l := range listeners {
		checked = append(checked, l.key)
	}
	require.ElementsMatch(t, documented, checked)
}

// A reload cannot move a port. So it accepts a certificate only if the plaintext port is meant to stay.
func TestAReloadLeavesNoPlaintextByMistake(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := certifiedServer("ports { https = 8501, grpc = 8502 }")(w).Start()
		a.awaitLeader()
		base := append(a.Config, certificateFiles(a), "verify_incoming = true")
		a.Config = base
		require.Contains(w, a.refuses("reload"), "ports.grpc_tls")
		a.Config = append(base, "ports { grpc = -1, grpc_tls = 8502 }")
		require.Contains(w, a.refuses("reload"), "only after a restart")
		a.Config = append(base, "ports { grpc_tls = 8503 }")
		a.run("reload")
		requireTLS(a, "https", "grpc_tls", "server")

		a.Config = append(base, "ports { grpc = -1, grpc_tls = 8502 }")
		a.Restart()
		requireTLS(a, "https", "grpc", "server") // the usual port of ports.grpc
		a.Config = append(base, "ports { grpc_tls = -1 }")
		a.Restart()
		requireTLS(a, "https", "server")
	})
}
