package command

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

// alone runs a command that needs no agent.
func alone(t *testing.T, args ...string) (int, string) {
	t.Helper()
	ui := new(clitest.UI)
	c := Commands(ui)[strings.Join(args[:3], " ")]
	code := c.Run(args[3:])
	return code, ui.Stdout() + ui.Stderr()
}

// The files, names and texts are those of Consul, and nothing is written over. Not parallel: the commands write to the
// present folder.
func TestTLSCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	const using = "==> Using consul-agent-ca.pem and consul-agent-ca-key.pem\n"
	for _, c := range []struct {
		args string
		code int
		text string
		file string
		dns  string
		ips  int
	}{
		{"cert create -server", 1, "Error reading CA: open consul-agent-ca.pem: no such file or directory\n", "", "", 0},
		{"ca create", 0, "==> Saved consul-agent-ca.pem\n==> Saved consul-agent-ca-key.pem\n", "consul-agent-ca", "", 0},
		{"ca create", 1, "consul-agent-ca.pem already exists.\n", "", "", 0},
		{"ca create -domain x -name-constraint -additional-name-constraint y", 0,
			"==> Saved x-agent-ca.pem\n==> Saved x-agent-ca-key.pem\n",
			"x-agent-ca", "", 0},
		{"ca create -domain z -days 0", 1, "a certificate must be valid for at least a day\n", "", "", 0},
		{"cert create", 1, "Please provide either -server, -client, or -cli\n", "", "", 0},
		{"cert create -server -cli", 1, "Please provide either -server, -client, or -cli\n", "", "", 0},
		{"cert create -client -node x", 1, "-node requires -server\n", "", "", 0},
		{"cert create -client -additional-ipaddress x", 1, "-additional-ipaddress: \"x\" is not an IP address\n", "", "", 0},
		{"cert create -server", 0, serverWarning + "\n" + using +
			"==> Saved dc1-server-consul-0.pem\n==> Saved dc1-server-consul-0-key.pem\n",
			"dc1-server-consul-0", "server.dc1.consul localhost", 1},
		{"cert create -server -dc dc2 -node n -additional-dnsname a.b -additional-ipaddress ::1", 0, serverWarning + "\n" +
			using +
			"==> Saved dc2-server-consul-0.pem\n==> Saved dc2-server-consul-0-key.pem\n",
			"dc2-server-consul-0", "a.b n.server.dc2.consul server.dc2.consul localhost", 2},
		{"cert create -client", 0, using + "==> Saved dc1-client-consul-0.pem\n==> Saved dc1-client-consul-0-key.pem\n",
			"dc1-client-consul-0", "client.dc1.consul localhost", 1},
		{"cert create -client", 0, using + "==> Saved dc1-client-consul-1.pem\n==> Saved dc1-client-consul-1-key.pem\n",
			"dc1-client-consul-1", "client.dc1.consul localhost", 1},
		{"cert create -cli", 0, using + "==> Saved dc1-cli-consul-0.pem\n==> Saved dc1-cli-consul-0-key.pem\n",
			"dc1-cli-consul-0", "cli.dc1.consul localhost", 0},
	} {
		code, text := alone(t, strings.Fields("tls "+c.args)...)
		require.Equal(t, c.code, code, c.args)
		require.Equal(t, c.text, text, c.args)
		if c.file == "" {
			continue
		}
		info, err := os.Stat(c.file + "-key.pem")
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode(), c.args)
		written, err := os.ReadFile(c.file + ".pem")
		require.NoError(t, err)
		block, _ := pem.Decode(written)
		cert, err := x509.ParseCertificate(block.Bytes)
		require.NoError(t, err)
		require.Equal(t, c.dns, strings.Join(cert.DNSNames, " "), c.args)
		require.Len(t, cert.IPAddresses, c.ips, c.args)
		if c.file == "x-agent-ca" {
			require.Equal(t, []string{"y", "x", "localhost"}, cert.PermittedDNSDomains)
		}
	}
}
