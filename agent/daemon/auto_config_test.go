package daemon

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport/certs"
)

// introductions are settings for intro tokens, and a function that makes them.
func introductions(t *testing.T) (*node.Introductions, func(node string) string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(t, err)
	config, err := json.Marshal(map[string]any{"ClaimMappings": map[string]string{"node": "node"},
		"JWTValidationPubKeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}})
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(t, err)
	return &node.Introductions{Assertions: []string{`value.node == "${node}"`},
			Method: catalog.AuthMethod{Name: node.Introducer, Type: "jwt", Config: catalog.Settings(config)}},
		func(node string) string {
			signed, err := signer.Sign([]byte(fmt.Sprintf(`{"iat": %d, "node": %q}`, time.Now().Unix(), node)))
			require.NoError(t, err)
			text, err := signed.CompactSerialize()
			require.NoError(t, err)
			return text
		}
}

// Without ACLs, an agent that has introduced itself gets its next certificate because of the present one. If that has
// ended, it introduces itself again. It never gets one for another node.
func TestCertificatesAfterAnIntroduction(t *testing.T) {
	t.Parallel()
	certify, cfg := certified(t)
	settings, token := introductions(t)
	server := start(t, "server", func(c *Config) {
		certify(c)
		c.TLS.Introduces, c.Node.Introductions = true, settings
	})
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token("client")), 0o600))
	var first string
	client := start(t, "client", func(c *Config) {
		c.TLS, c.DataDir = cfg, t.TempDir()
		c.Introduction = &Introduction{TokenFile: file, Servers: []string{fmt.Sprint("127.0.0.1:", server.cfg.ServerPort)}}
		c.LAN.Retry, c.LAN.RetryInterval = []string{server.lanAddr().String()}, 50*time.Millisecond
		_, err := Start(*c)
		require.ErrorIs(t, err, errNotIntroduced)
		require.NoError(t, Introduce(within(t), c))
		renamed := *c
		renamed.Node.Name = "renamed"
		_, err = Start(renamed)
		require.ErrorContains(t, err, `this agent was configured as "client", not "renamed"`)
		got, err := Introduced(c.DataDir)
		require.NoError(t, err)
		require.Equal(t, map[string]any{"encrypt": keyA, "retry_join": []any{server.lanAddr().String()}}, got.Settings)
		first = got.Cert
		require.NoError(t, os.Remove(file))
	})
	require.Eventually(t, func() bool { // after this renewal the agent makes no more requests of its own
		got, err := Introduced(client.cfg.DataDir)
		return err == nil && got.Cert != first
	}, soon, 10*time.Millisecond)
	asks := func() error { _, err := client.askForCertificate(); return err }
	kept, err := Introduced(client.cfg.DataDir)
	require.NoError(t, err)
	require.Equal(t, keyA, kept.Settings["encrypt"])

	client.cfg.Node.Name = "other"
	require.ErrorContains(t, asks(), certs.ErrNoEnrolling.Error())
	client.cfg.Node.Name = "client"
	require.NoError(t, client.certs.Use(certs.Enrolled{}))
	require.ErrorContains(t, asks(), certs.ErrNoEnrolling.Error())
	require.NoError(t, os.WriteFile(file, []byte(token("client")), 0o600))
	require.NoError(t, asks())
}

// Whatever a stranger says who has no gossip key, it gets nothing without a token that fits.
func TestNewcomersNeedAToken(t *testing.T) {
	t.Parallel()
	certify, cfg := certified(t)
	settings, token := introductions(t)
	_, foreign := introductions(t)
	server := start(t, "server", func(c *Config) {
		certify(c)
		c.TLS.Introduces, c.Node.Introductions = true, settings
	})
	cfg.Enroll = true
	stranger, err := certs.Open(cfg)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		node, token, refused string
	}{
		"a token":             {"a", token("a"), ""},
		"none":                {"a", "", "missing jwt"},
		"of another issuer":   {"a", foreign("a"), "no known key"},
		"for another node":    {"b", token("a"), "the claims of the intro token do not match"},
		"a name with a query": {`a" or "a" == "a`, token("x"), "needs a node name of letters"},
		"a long name":         {strings.Repeat("a", 129), token("x"), "needs a node name of letters"},
	} {
		conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", server.cfg.ServerPort), stranger.Introduction())
		require.NoError(t, err)
		got, err := exchange(conn, &enrollRequest{Node: c.node, Datacenter: "dc1", Intro: c.token, First: true})
		if c.refused == "" {
			require.NoError(t, err, name)
			require.Equal(t, keyA, got.Settings["encrypt"])
		} else {
			require.ErrorContains(t, err, c.refused, name)
		}
		require.NoError(t, conn.Close())
	}
}

// An agent that never heard the answer asks again. Its first token does not stay behind.
func TestOneTokenForEachAgent(t *testing.T) {
	t.Parallel()
	const management = "10000000-0000-4000-8000-000000000001"
	settings, token := introductions(t)
	a := start(t, "server", func(c *Config) {
		c.Node.Server, c.Node.Bootstrap = true, true
		c.Node.ACL = node.ACLConfig{Enabled: true, InitialManagement: management}
		c.Node.Introductions = settings
	})
	tokens := func(secret string) (of []*catalog.Token) {
		resp := a.Do(within(t), &wire.Request{Token: catalog.Fingerprint(management), Read: &wire.Read{Query: &catalog.TokensQuery{}}})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		for _, token := range resp.Answer.Value.([]*catalog.Token) {
			if len(token.NodeIdentities) > 0 {
				of = append(of, token)
			}
		}
		there, err := a.hasToken(within(t), secret)
		require.NoError(t, err)
		require.True(t, there)
		return of
	}
	require.Eventually(t, func() bool {
		there, _ := a.hasToken(within(t), management)
		return there
	}, time.Minute, 5*time.Millisecond, "the leader creates the initial token")
	for range 2 {
		secret, err := a.tokenFor(within(t), "new", "")
		require.NoError(t, err)
		require.Len(t, tokens(secret), 1)
	}
	for _, secret := range []string{"20000000-0000-4000-8000-000000000001", "20000000-0000-4000-8000-000000000002"} {
		resp := a.Do(within(t), &wire.Request{Procedure: &wire.Introduce{Node: "New",
			Proof: &wire.Proof{Bearer: token("New"), SecretID: secret}}})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Len(t, tokens(secret), 1)
	}
}

// Consul's file has the same name and another form. Without credentials in it, an agent has to introduce itself.
func TestIntroductionOfConsul(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	text := `{"Config":{"Datacenter":"dc1"},"CARoots":{},"Certificate":{"CertPEM":"x"},"ExtraCACertificates":[]}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, introductionFile), []byte(text), 0o600))
	got, err := Introduced(dir)
	require.NoError(t, err)
	require.Nil(t, got)
}
