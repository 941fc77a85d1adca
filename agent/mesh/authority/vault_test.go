package authority

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority/vault"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
)

func inVaultAt(address, token string, more ...string) object {
	out := object{"Address": address, "Token": token, "RootPKIPath": "mesh-root", "IntermediatePKIPath": "mesh-between/"}
	for i := 0; i < len(more); i += 2 {
		out[more[i]] = more[i+1]
	}
	return out
}

func (c *cluster) useProvider(name string, settings any, force bool) string {
	text, _ := json.Marshal(settings)
	return c.keeper.Certify(context.Background(), &wire.ConfigureAuthority{Config: &catalog.AuthorityConfig{Provider: name,
		Config: catalog.Settings(text), ForceWithoutCrossSigning: force}}).Err
}

// The keys move from the cluster to Vault, on to other ones there, and back. All the time, services with old and new
// certificates trust each other.
func TestVault(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	tryVault(t, address, "good")
}

func tryVault(t *testing.T, address, token string) {
	askVault(t, address, token, "sys/mounts/mesh-root", object{"type": "pki"}) // which allows 32 days
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	first := c.roots(t)
	var leafs []*Leaf
	take := func() {
		t.Helper()
		leaf, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		require.Equal(t, "spiffe://"+first[0].ExternalTrustDomain+".consul/ns/default/dc/dc1/svc/web", leaf.ServiceURI)
		requireTrusted(t, leaf, first...)
		requireTrusted(t, leaf, activeOf(c.roots(t)))
		for _, leaf := range append(leafs, leaf) {
			requireTrusted(t, leaf, c.roots(t)...)
		}
		leafs = append(leafs, leaf)
	}
	take()
	for _, next := range []struct {
		provider string
		settings object
		roots    int
	}{
		{Vault, inVaultAt(address, token), 2},
		{Vault, inVaultAt(address, token, "LeafCertTTL", "24h"), 2},
		{Vault, inVaultAt(address, token, "RootPKIPath", "a/b", "IntermediatePKIPath", "other"), 3},
		{BuiltIn, object{}, 4},
		{Vault, inVaultAt(address, token), 4}, // the root that is there
	} {
		if next.settings["RootPKIPath"] == "a/b" && token == "good" {
			next.settings["RootPKIPath"] = "next" // the fake knows no folders
		}
		require.Empty(t, c.useProvider(next.provider, next.settings, false))
		require.Len(t, c.roots(t), next.roots)
		require.Greater(t, time.Until(activeOf(c.roots(t)).NotAfter), 9*year)
		take()
	}
	a, s, err := c.keeper.current(t.Context())
	require.NoError(t, err)
	require.NotContains(t, a.PrivateKey, "PRIVATE KEY")

	p, err := c.keeper.provider(s)
	require.NoError(t, err)
	require.NoError(t, c.keeper.rotate(t.Context(), a, a.Config, p, s), "another intermediate certificate")
	require.Len(t, c.roots(t), 4)
	take()

	second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, c)
	active := activeOf(c.roots(t))
	require.Equal(t, active.ID, activeOf(second.roots(t)).ID)
	for _, provider := range []string{BuiltIn, Vault, BuiltIn} {
		settings := object{}
		if provider == Vault {
			settings = inVaultAt(address, token, "IntermediatePKIPath", "second", "RootPKIPath", "")
		}
		require.Empty(t, second.useProvider(provider, settings, false))
		leaf, _, err := second.leafs(t).Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		requireTrusted(t, leaf, active)
		requireTrusted(t, leaf, first...)
	}
	tryLeaf(t, c)

	born := newCluster(t, Config{Datacenter: "dc3", Provider: Vault, Settings: inVaultAt(address, token)}, nil)
	require.Equal(t, active.ID, born.roots(t)[0].ID, "a new cluster takes the root that is there")
	tryLeaf(t, born)
}

func askVault(t *testing.T, address, token, path string, body object) {
	text, err := json.Marshal(body)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"/v1/"+path, bytes.NewReader(text))
	require.NoError(t, err)
	req.Header.Set("X-Vault-Token", token)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Less(t, resp.StatusCode, 300, path)
}

// Where operators let nobody tune the mount, the root ends after 32 days. Services get their certificates.
func TestShortRoot(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	f.strict = true
	askVault(t, address, "good", "sys/mounts/mesh-root", object{"type": "pki"})
	c := newCluster(t, Config{Datacenter: "dc1", Provider: Vault, Settings: inVaultAt(address, "good")}, nil)
	require.Less(t, time.Until(activeOf(c.roots(t)).NotAfter), 33*ca.Day)
	tryLeaf(t, c)
}

// tryLeaf asks for a certificate with all that one can have.
func tryLeaf(t *testing.T, c *cluster) {
	own, err := ca.Request(ca.KeyKind{})
	require.NoError(t, err)
	text, err := c.keeper.Sign(t.Context(), own.Cert, func(string) ca.Leaf {
		return ca.Leaf{CommonName: "client.dc1.consul", DNS: []string{"localhost", "*.ingress.consul"},
			IPs: []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("::1")}, Server: true, Client: true}
	})
	require.NoError(t, err)
	cert, err := ca.Parse([]byte(text))
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"localhost", "*.ingress.consul"}, cert.DNSNames)
	require.Len(t, cert.IPAddresses, 2)
	require.Equal(t, "client.dc1.consul", cert.Subject.CommonName)
	require.WithinDuration(t, time.Now().Add(3*ca.Day), cert.NotAfter, time.Minute)
	require.False(t, cert.IsCA)
}

// A cluster that takes over the archive of a Consul keeps its trust domain and root, if Vault has the keys. Consul then
// writes no record of the authority itself.
func TestVaultOfConsul(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	consul := newCluster(t, Config{Datacenter: "dc1", Provider: Vault, Settings: inVaultAt(address, "good")}, nil)
	root := consul.roots(t)[0]
	leaf, _, err := consul.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	a, _, err := consul.keeper.current(t.Context())
	require.NoError(t, err)

	c := newCluster(t, Config{Datacenter: "dc1"}, nil, a.Config, root)
	var next *Leaf
	require.Eventually(t, func() bool {
		next, _, err = c.leafs(t).Get(t.Context(), "", "web", 0, 0)
		return err == nil
	}, 10*time.Second, 10*time.Millisecond)
	require.Equal(t, leaf.ServiceURI, next.ServiceURI)
	require.Len(t, c.roots(t), 1)
	requireTrusted(t, leaf, c.roots(t)...)
	requireTrusted(t, next, root)
}

// buffer is a log that tests read while others write.
type buffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.String()
}

// Wrong settings change nothing, and their error says what is wrong. It never shows a secret.
func TestVaultRefuses(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	log := &buffer{}
	logger := hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Trace})
	c := newCluster(t, Config{Datacenter: "dc1", Log: logger}, nil)
	before := activeOf(c.roots(t)).ID
	method := func(kind string, params object) object {
		s := inVaultAt(address, "")
		s["AuthMethod"] = object{"Type": kind, "Params": params}
		return s
	}
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for _, bad := range []struct {
		settings object
		want     string
	}{
		{object{}, "must provide a Vault token or configure a Vault auth method"},
		{inVaultAt(address, "s3cret", "RootPKIPath", ""), "must provide a valid path to a root PKI backend"},
		{inVaultAt(address, "s3cret", "IntermediatePKIPath", "/"), "a valid path for the intermediate PKI backend"},
		{inVaultAt(address, "s3cret", "IntermediatePKIPath", "mesh-root"), "must differ"},
		{inVaultAt("vault:8200", "s3cret"), "such as https://vault.example:8200"},
		{inVaultAt("http://127.0.0.1:1", "s3cret"), "cannot reach Vault"},
		{inVaultAt(address, "s3cret"), "Vault refuses auth/token/lookup-self: permission denied"},
		{inVaultAt(address, "s3cret", "PrivateKey", "k"), "generates its own keys"},
		{inVaultAt(address, "s3cret", "CertFile", "k"), "CertFile and KeyFile must be given together"},
		{inVaultAt(address, "s3cret", "CAFile", "/nowhere"), "no such file"},
		{inVaultAt(address, "s3cret", "CAFile", empty), "has no certificate in PEM"},
		{method("aws", nil), `Vault auth method "aws" is not supported: use kubernetes, approle or jwt`},
		{method("approle", object{"secret_id": "s3cret"}), `Vault auth method approle: Params needs "role_id"`},
		{method("kubernetes", object{"role": "r", "token_path": empty}), "is neither below /var/run/secrets/kubernetes.io"},
		{method("jwt", object{"role": "r", "path": empty}), "is neither below /var/run/secrets or /run/secrets nor named"},
		{method("approle", object{"role_id": "r", "secret_id_file_path": empty}), "write the AuthMethod there too"},
		{method("approle", object{"role_id": "role", "secret_id": "s3cret"}), "invalid role or secret ID"},
	} {
		err := c.useProvider(Vault, bad.settings, false)
		require.Contains(t, err, "error configuring provider: ")
		require.Contains(t, err, bad.want)
		require.NotContains(t, err, "s3cret")
	}
	require.Contains(t, c.useProvider("aws-pca", object{}, false), `unknown CA provider "aws-pca"`)
	require.Equal(t, before, activeOf(c.roots(t)).ID)
	require.NotContains(t, log.String(), "s3cret")
	require.Empty(t, f.mounts)
}

// A login reads a file anywhere if the server's own configuration names it. If that does not name it any more, the log
// says what to do.
func TestVaultLoginFromFile(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	file := filepath.Join(t.TempDir(), "secret-id")
	require.NoError(t, os.WriteFile(file, []byte("secret\n"), 0o600))
	method := object{"Type": "approle", "Params": object{"role_id": "role", "secret_id_file_path": file}}
	c := newCluster(t, Config{Datacenter: "dc1", Settings: object{"auth_method": method}}, nil)
	c.roots(t)
	settings := inVaultAt(address, "")
	settings["AuthMethod"] = method
	require.Empty(t, c.useProvider(Vault, settings, false))
	tryLeaf(t, c)

	log := &buffer{}
	later := NewKeeper(Config{Datacenter: "dc1", Log: hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn})}, c)
	a, _, err := later.read(t.Context(), 0, 0)
	require.NoError(t, err)
	require.NoError(t, later.maintain(t.Context(), a), "the certificates that services have are still good")
	require.Contains(t, log.String(), "write the AuthMethod there too, on each server")
}

// A server logs in again when Vault has forgotten its token. Secrets that the API has hidden can be sent back.
func TestVaultLogin(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	settings := inVaultAt(address, "")
	settings["AuthMethod"] = object{"Type": "approle", "Params": object{"role_id": "role", "secret_id": "secret"}}
	require.Empty(t, c.useProvider(Vault, settings, false))
	shown := c.read(t.Context(), &wire.Read{Query: &catalog.AuthorityConfigQuery{}}).Answer.Value.(*catalog.AuthorityConfig)
	known := strings.Replace(string(shown.Config), `"secret"`, `"`+catalog.Hidden+`"`, 1)
	require.Contains(t, known, catalog.Hidden)
	require.Empty(t, c.useProvider(Vault, json.RawMessage(known), false))
	elsewhere := strings.Replace(known, address, "http://127.0.0.1:1", 1)
	require.Contains(t, c.useProvider(Vault, json.RawMessage(elsewhere), false), errMoved.Error())

	f.mu.Lock()
	f.tokens = map[string]int{}
	logins := f.logins
	f.mu.Unlock()
	tryLeaf(t, c)
	f.mu.Lock()
	require.Equal(t, logins+1, f.logins)
	f.down = true
	f.mu.Unlock()
	_, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.ErrorContains(t, err, "Vault is sealed")
	require.Contains(t, c.useProvider(BuiltIn, object{}, false), "with ForceWithoutCrossSigning")
	require.Empty(t, c.useProvider(BuiltIn, object{}, true), "nobody needs a Vault that is gone")
	tryLeaf(t, c)
}

// The client renews a token before its end, and tells if that will not go on.
func TestVaultRenewsToken(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	f.tokens["short"] = 1
	client, err := vault.New(nil, vault.Config{Address: address, Token: "short", RootPKIPath: "a",
		IntermediatePKIPath: "b"}, vault.Allowed{})
	require.NoError(t, err)
	renewed := func() int {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.renewed
	}
	require.Eventually(t, func() bool {
		require.NoError(t, client.Tend(t.Context()))
		return renewed() == 1
	}, 10*time.Second, 10*time.Millisecond)
	require.Eventually(t, func() bool {
		err = client.Tend(t.Context())
		return renewed() == 2
	}, 10*time.Second, 10*time.Millisecond)
	require.ErrorContains(t, err, "configure the CA with a periodic token")
	require.NoError(t, client.Tend(t.Context()), "once is enough")
}
