package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/certs"
)

// A section of TLS has what tls.defaults says, unless it says otherwise. The old keys mean the same as the new ones.
func TestSectionsOfTLS(t *testing.T) {
	t.Parallel()
	rt := load(t, "-datacenter", "dc2", "-https-port", "8501", "-hcl", `tls { defaults { ca_file = "ca" cert_file = "cert"
		key_file = "key" verify_incoming = true verify_server_hostname = true } https { verify_incoming = false
		cert_file = "web" tls_min_version = "TLSv1_3" } grpc { verify_incoming = false } }`)
	rpc := certs.Settings{CAFile: "ca", CertFile: "cert", KeyFile: "key", MinVersion: "TLSv1_2", VerifyIncoming: true,
		VerifyServerHostname: true}
	web := certs.Settings{CAFile: "ca", CertFile: "web", KeyFile: "key", MinVersion: "TLSv1_3"}
	grpc := certs.Settings{CAFile: "ca", CertFile: "cert", KeyFile: "key", MinVersion: "TLSv1_2"}
	want := certs.Config{Datacenter: "dc2", Domain: "consul.", ServerName: "n1", RPC: rpc, HTTPS: web, GRPC: grpc}
	require.Equal(t, want, rt.Agent.TLS)
	require.Equal(t, []string{"127.0.0.1:8501"}, rt.Agent.HTTPSAddrs)
	old := load(t, "-datacenter", "dc2", "-hcl", `ca_file = "ca" cert_file = "cert" key_file = "key" verify_incoming_rpc = true
		verify_server_hostname = true tls { https { cert_file = "web" tls_min_version = "TLSv1_3" } }`)
	require.Equal(t, want, old.Agent.TLS)
}

// With a certificate from the servers, a plaintext gRPC port is usual. But before Consul 1.14 it had TLS.
func TestPlaintextGRPCWithAutoEncryptWarns(t *testing.T) {
	t.Parallel()
	for more, warns := range map[string]bool{"": false, "ports { https = 8501 }": true, "verify_incoming = true": true,
		"ports { https = 8501, grpc_tls = -1 }": false} {
		_, warnings, err := Load([]string{"-bind=127.0.0.1", "-data-dir", t.TempDir(), "-grpc-port=8502", "-hcl", more,
			"-hcl", `ca_file = "ca", auto_encrypt { tls = true }`})
		require.NoError(t, err)
		require.Equal(t, warns, strings.Contains(strings.Join(warnings, "\n"), "ports.grpc is plaintext"), more)
	}
}

// Consul keeps the deprecated verify_incoming away from gRPC. The warning comes only where a client would notice that.
func TestDeprecatedVerifyIncomingWarnsOfGRPC(t *testing.T) {
	t.Parallel()
	const old, port = "verify_incoming = true\n", "ports { grpc_tls = 8503 }\n"
	const successor = "tls { defaults { verify_incoming = true } }\n"
	for text, warns := range map[string]bool{
		old + port:             true,
		old + "server = true":  true,
		old + successor + port: true,
		"verify_incoming = false\n" + successor + port: true,

		old:              false,
		successor + port: false,
		old + "server = true, ports { grpc_tls = -1 }":                    false,
		old + port + "tls { grpc { verify_incoming = true } }":            false,
		old + port + "tls { grpc { verify_incoming = false } }":           false,
		old + port + "tls { defaults { verify_incoming = false } }":       false,
		port + "verify_incoming = false":                                  false,
		port + "verify_incoming_rpc = true, verify_incoming_https = true": false,
	} {
		path := file(t, "a.hcl", fmt.Sprintf("data_dir = %q, bind_addr = \"127.0.0.1\"\n%s", t.TempDir(), text))
		_, ofAgent, err := Load([]string{"-config-file", path})
		require.NoError(t, err, text)
		ofValidate, err := Validate([]string{path}, "")
		require.NoError(t, err, text)
		ofMigration, err := Differences([]string{"-config-file", path})
		require.NoError(t, err, text)
		for _, warnings := range [][]string{ofAgent, ofValidate, ofMigration} {
			all := strings.Join(warnings, "\n")
			require.Equal(t, warns, strings.Contains(all, "set tls.grpc.verify_incoming to false"), "%s: %s", text, all)
			require.Equal(t, warns, strings.Contains(all, "a.hcl:2"), "%s: %s", text, all)
		}
	}
}
