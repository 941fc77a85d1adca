package cluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/google/uuid"
)

// secrets are what the agents of a secure cluster share.
type secrets struct {
	dir                   string // has the certificates
	gossipKey, management string
}

// newSecrets lets the program issue the certificates, as an operator would.
func newSecrets(ctx context.Context, program Program, dir string) (*secrets, error) {
	for _, args := range [][]string{{"ca", "create"}, {"cert", "create", "-server"}, {"cert", "create", "-client"}} {
		c := exec.CommandContext(ctx, program.Path, append([]string{"tls"}, args...)...)
		c.Dir = dir
		if out, err := c.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%s: %w: %s", c, err, out)
		}
	}
	key := make([]byte, 32)
	rand.Read(key)
	return &secrets{dir, base64.StdEncoding.EncodeToString(key), uuid.NewString()}, nil
}

func (s *secrets) caFile() string { return filepath.Join(s.dir, "consul-agent-ca.pem") }

// config is the part of an agent's configuration that secures it.
func (s *secrets) config(server bool, https int) map[string]any {
	role, tokens := "client", map[string]any{"agent": s.management}
	if server {
		role, tokens["initial_management"] = "server", s.management
	}
	cert := filepath.Join(s.dir, "dc1-"+role+"-consul-0")
	return map[string]any{
		"encrypt": s.gossipKey, "ports": map[string]any{"https": https},
		"acl": map[string]any{"enabled": true, "default_policy": "deny", "tokens": tokens},
		"tls": map[string]any{
			"defaults": map[string]any{"ca_file": s.caFile(), "cert_file": cert + ".pem", "key_file": cert + "-key.pem",
				"verify_outgoing": true},
			"internal_rpc": map[string]any{"verify_incoming": true, "verify_server_hostname": true},
		},
	}
}

// TLS returns what a client needs for the HTTPS ports of a secure cluster.
func (c *Cluster) TLS() (*tls.Config, error) {
	ca, err := os.ReadFile(c.secrets.caFile())
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM(ca)
	return config, err
}

// NewToken creates a policy with these rules in a secure cluster, and returns the secret of a token that has it.
func (c *Cluster) NewToken(ctx context.Context, policy, rules string) (string, error) {
	body, _ := json.Marshal(map[string]string{"Name": policy, "Rules": rules})
	if err := c.Servers[0].Call(ctx, "PUT", "/v1/acl/policy", body, nil); err != nil {
		return "", err
	}
	var token struct{ SecretID string }
	err := c.Servers[0].Call(ctx, "PUT", "/v1/acl/token", fmt.Appendf(nil, `{"Policies":[{"Name":%q}]}`, policy), &token)
	return token.SecretID, err
}
