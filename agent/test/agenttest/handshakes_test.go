package agenttest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/transport/network"
)

// handshakeFindings is the text of what the doctor says about failing handshakes.
func (a *Agent) handshakeFindings() (text string) {
	for _, f := range a.examine() {
		if f.Name == "handshake-fails" {
			text += f.What + "\n"
		}
	}
	return text
}

// tlsFiles are a CA, a certificate and its key.
type tlsFiles struct {
	roots []byte
	pair  ca.Pair
}

// reloadWith reloads an agent with files of its own, and returns what the command prints.
func (a *Agent) reloadWith(f tlsFiles) string {
	write := func(name string, text []byte) string {
		path := filepath.Join(a.w.dir, a.Name+"-next-"+name)
		require.NoError(a.w, os.WriteFile(path, text, 0o600))
		return path
	}
	a.Config = append(a.Config, fmt.Sprintf("tls { defaults { ca_file = %q, cert_file = %q, key_file = %q } }",
		write("ca", f.roots), write("cert", f.pair.Cert), write("key", f.pair.Key)))
	return a.run("reload")
}

// A reload warns of each certificate that ends the cluster later. The doctor reports it until its remedy is followed.
func TestReloadWarnsOfFailingHandshakes(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, TLS: true})
		server, other, client := c.Followers()[0], c.Followers()[1], c.Clients[0]
		old, err := os.ReadFile(filepath.Join(w.dir, "ca.pem"))
		require.NoError(w, err)
		next, root, err := ca.New(ca.Root{CommonName: "Next CA", Valid: 900 * ca.Day}, time.Now())
		require.NoError(w, err)
		issue := func(by *ca.Authority, leaf ca.Leaf, after time.Duration) ca.Pair {
			if leaf.Valid = 300 * ca.Day; leaf.DNS == nil {
				leaf.DNS = []string{serverName}
			}
			pair, err := by.Issue(leaf, time.Now().Add(after))
			require.NoError(w, err)
			return pair
		}
		both, good := append(root.Cert, old...), issue(w.authority, ca.Leaf{}, 0)
		service := []*url.URL{{Scheme: "spiffe", Host: "x.consul", Path: "/ns/default/dc/dc1/svc/web"}}
		const own = "own TLS settings refuse"
		for _, wrong := range []struct {
			at    *Agent
			files tlsFiles
			says  string
		}{
			{server, tlsFiles{old, issue(next, ca.Leaf{}, 0)}, own},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{DNS: []string{"other"}}, 0)}, "not " + serverName},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{}, -400*ca.Day)}, "expired"},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{}, ca.Day)}, "not yet valid"},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{Server: true}, 0)}, "key usage"},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{Client: true}, 0)}, "key usage"},
			{server, tlsFiles{old, issue(w.authority, ca.Leaf{URIs: service}, 0)}, "SPIFFE ID"},
			{server, tlsFiles{root.Cert, issue(next, ca.Leaf{}, 0)}, "handshakes fail"},
			{server, tlsFiles{both, issue(next, ca.Leaf{}, 0)}, "handshakes fail"},
			{client, tlsFiles{old, issue(next, ca.Leaf{}, 0)}, own},
		} {
			require.Contains(w, wrong.at.reloadWith(wrong.files), wrong.says)
			if wrong.at == server {
				w.Within(time.Minute, "the time that is left for: "+wrong.says, func() bool {
					return strings.Contains(server.handshakeFindings(), "Their old connections close in 1")
				})
				require.Contains(w, other.handshakeFindings(), server.IP.String(), wrong.says)
			} else {
				require.Contains(w, client.handshakeFindings(), "handshakes fail")
			}
			require.NotContains(w, wrong.at.reloadWith(tlsFiles{old, good}), "Warning")
			require.Empty(w, wrong.at.handshakeFindings()+other.handshakeFindings())
			client.Put("/v1/kv/a", "x")
		}
		require.Contains(w, server.Log(), own)

		// A stranger's handshake fails, too.
		stranger, err := network.Dialer{Network: client.Host}.DialContext(w.Context(), "tcp", server.IP.String()+":8300")
		require.NoError(w, err)
		require.Error(w, tls.Client(stranger, &tls.Config{ServerName: "x", RootCAs: x509.NewCertPool()}).Handshake())
		stranger.Close()
		require.Empty(w, server.handshakeFindings())

		fresh := issue(next, ca.Leaf{}, 0)
		for _, step := range []tlsFiles{{both, good}, {both, fresh}, {root.Cert, fresh}} {
			for _, a := range c.Agents() {
				require.NotContains(w, a.reloadWith(step), "Warning")
				require.Empty(w, server.handshakeFindings())
			}
		}
		client.Put("/v1/kv/a", "y")

		server.reloadWith(tlsFiles{root.Cert, good})
		server.Stop()
		before := len(server.Log())
		require.Contains(w, server.Start().Log()[before:], own)
	})
}
