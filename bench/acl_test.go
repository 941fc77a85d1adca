package bench

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// BenchmarkACLs puts and gets a key at one server: without ACLs, with the token that may do everything, and with one of
// ten policies.
func BenchmarkACLs(b *testing.B) {
	const management, other = "10000000-0000-4000-8000-000000000001", "10000000-0000-4000-8000-000000000002"
	value := bytes.Repeat([]byte("x"), 256)
	for _, c := range []struct{ name, token string }{{"off", ""}, {"management", management}, {"ten-policies", other}} {
		b.Run(c.name, func(b *testing.B) {
			s := servers(b, 1, func(cfg *daemon.Config) {
				if c.token != "" {
					cfg.Node.ACL = node.ACLConfig{Enabled: true, InitialManagement: management}
					cfg.HTTP.ACLs, cfg.ACL.Tokens.Default = true, management
				}
			})[0]
			if c.token == other {
				tenPolicies(b, s, management, other)
			}
			url, token := "http://"+s.HTTPAddr().String()+"/v1/kv/bench/0", &bearer{client(), c.token}
			require.NoError(b, token.do(http.MethodPut, url, value))
			b.Run("put", func(b *testing.B) {
				spread(b, 64, func(_, i int) error { return token.do(http.MethodPut, url, append([]byte(fmt.Sprint(i)), value...)) })
			})
			b.Run("get", func(b *testing.B) {
				spread(b, 64, func(int, int) error { return token.do(http.MethodGet, url, nil) })
			})
		})
	}
}

// tenPolicies makes a token whose policies each name a few keys and services; the last one lets it use the key.
func tenPolicies(b *testing.B, s *daemon.Agent, management, secret string) {
	t := catalog.Token{AccessorID: secret, SecretID: secret}
	write := func(c catalog.Command) {
		resp := s.Do(b.Context(), &wire.Request{Token: catalog.Fingerprint(management), Command: wire.AppendCommand(nil, c)})
		require.Equal(b, wire.OK, resp.Code, resp.Err)
		require.Empty(b, resp.Result.Err)
	}
	for i := range 10 {
		p := catalog.Policy{ID: fmt.Sprintf("20000000-0000-4000-8000-00000000000%d", i), Name: fmt.Sprint("p", i),
			Compiled: acl.NewRules()}
		for n := range 5 {
			p.Compiled.AddPrefix(acl.Key, fmt.Sprintf("team-%d/%d/", i, n), acl.Rule{Policy: acl.MayWrite})
			p.Compiled.Add(acl.Service, fmt.Sprintf("service-%d-%d", i, n), acl.Rule{Policy: acl.MayRead})
		}
		if i == 9 {
			p.Compiled.AddPrefix(acl.Key, "bench/", acl.Rule{Policy: acl.MayWrite})
		}
		write(&catalog.WritePolicy{Create: true, Policy: p})
		t.Policies = append(t.Policies, catalog.Link{ID: p.ID})
	}
	write(&catalog.WriteToken{Create: true, Token: t})
}

// bearer makes requests with a token.
type bearer struct {
	*http.Client
	token string
}

func (c *bearer) do(method, url string, body []byte) error {
	if c.token != "" {
		url += "?token=" + c.token
	}
	return do(c.Client, method, url, body)
}
