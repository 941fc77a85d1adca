//go:build system

package envoy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/node/machine"
	"concord/agent/test/testcluster"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
	"concord/internal/test/need"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

// foreignKeys are the keys of roots, as OpenSSL makes them, with those of leaves and of a secondary's intermediate.
var foreignKeys = []struct {
	name, options      string
	leaf, intermediate string
}{
	{"rsa2048", "RSA -pkeyopt rsa_keygen_bits:2048", "rsa 2048", "rsa 2048"},
	{"rsa3072", "RSA -pkeyopt rsa_keygen_bits:3072", "rsa 2048", "rsa 2048"},
	{"rsa4096", "RSA -pkeyopt rsa_keygen_bits:4096", "rsa 4096", "rsa 4096"},
	{"p224", "EC -pkeyopt ec_paramgen_curve:P-224", "ec 256", "ec 224"},
	{"p256", "EC -pkeyopt ec_paramgen_curve:P-256", "ec 256", "ec 256"},
	{"p384", "EC -pkeyopt ec_paramgen_curve:P-384", "ec 256", "ec 384"},
	{"p521", "EC -pkeyopt ec_paramgen_curve:P-521", "ec 256", "ec 521"},
	{"ed25519", "ED25519", "ec 256", "ec 256"},
}

// foreignRoot is what a cluster has signed that went from a root of its own to a foreign one, and on to the next.
type foreignRoot struct {
	name          string
	before, root  *catalog.Root
	leaf          *authority.Leaf
	remote, later *authority.Leaf // of a secondary datacenter, and below the next root
}

// TestForeignRoots gives the mesh CA 48 roots that OpenSSL has made: eight kinds of key, self-signed or a company's
// intermediate with and without its chain, built in and in Vault. OpenSSL, Envoy and the built-in proxy must verify the
// leaves that the CA then signs, with and without an export. They must refuse the leaf of a sibling CA of that company.
func TestForeignRoots(t *testing.T) {
	t.Parallel()
	need.Programs(t, "envoy", "openssl")
	vault, o := testcluster.StartVault(t), openSSL{t.TempDir()}
	for _, name := range []string{"company", "sibling", "next"} {
		o.key(t, name, "EC -pkeyopt ec_paramgen_curve:P-256")
	}
	company := o.root(t, "company", "Company", false)
	sibling, next := o.root(t, "sibling", "Sibling", true), o.root(t, "next", "Mesh", true)
	signer, err := ca.Load(sibling)
	require.NoError(t, err)
	stranger := leafIn(t, liveDomain, signer)
	stranger.CertPEM += string(sibling.Cert) + string(company.Cert)
	require.NoError(t, o.verify(t, string(company.Cert), stranger))

	for _, k := range foreignKeys {
		var all []*foreignRoot
		o.key(t, k.name, k.options)
		below := o.root(t, k.name, "Mesh", true)
		for shape, pair := range map[string]ca.Pair{"root": o.root(t, k.name, "Mesh", false), "intermediate": below,
			"chain": {Cert: []byte(string(below.Cert) + string(company.Cert)), Key: below.Key}} {
			for _, provider := range authority.Providers {
				r := &foreignRoot{name: k.name + "-" + shape + "-" + provider}
				t.Run(r.name, func(t *testing.T) {
					settings := builtInRoot(pair)
					if provider == authority.Vault {
						settings = rootInVault(t, vault, r.name, pair)
					}
					r.sign(t, provider, settings, next)
					require.Equal(t, k.leaf, kindOfKey(t, r.leaf.CertPEM))
					_, above, _ := strings.Cut(r.remote.CertPEM, "-----END CERTIFICATE-----\n")
					require.Equal(t, k.intermediate, kindOfKey(t, above))
					reported := authority.Reported([]*catalog.Root{r.root})[0].RootCert
					assert.NoError(t, o.verify(t, reported, r.leaf, r.remote, r.later))
					assert.NoError(t, o.verify(t, r.before.RootCert, r.leaf, r.remote), "cross-signed")
					assert.Error(t, o.verify(t, reported, stranger))
					all = append(all, r)
				})
			}
		}
		for name, builtIn := range map[string]bool{"Envoy": false, "built-in": true} {
			t.Run(k.name+"-"+name, func(t *testing.T) {
				v := newMesh(t)
				v.builtIn = builtIn
				var checks []func()
				for _, r := range all {
					checks = append(checks, r.proxies(v, stranger))
				}
				v.start()
				for _, check := range checks {
					check()
				}
			})
		}
	}
}

// sign configures a cluster, and takes its certificates.
func (r *foreignRoot) sign(t *testing.T, provider string, settings map[string]any, next ca.Pair) {
	first := newDatacenter(t, "dc1", nil)
	r.before = first.active(t)
	first.configure(t, provider, settings)
	r.root = first.active(t)
	var err error
	r.leaf, _, err = authority.NewLeafs(first, authority.NewRoots(t.Context(), first)).Get(t.Context(), "", r.name, 0, 0)
	require.NoError(t, err)
	r.remote = newDatacenter(t, "dc2", first).leaf(t)
	first.configure(t, authority.BuiltIn, builtInRoot(next))
	r.later = first.leaf(t)
}

// proxies adds sidecars that each know one root, and returns what tries them once they run.
func (r *foreignRoot) proxies(v *live, stranger *authority.Leaf) (check func()) {
	sidecar := func(root *catalog.Root) *state.Proxy {
		v.service(r.name, nil)
		p := v.all[len(v.all)-1]
		p.Roots, p.Leaf = []*catalog.Root{root}, r.leaf
		return p
	}
	stale, staleExported, peer, exported := sidecar(r.before), sidecar(r.before), sidecar(v.root), sidecar(r.root)
	export(exported, "east.consul", v.root.RootCert)
	export(staleExported, "east.consul", v.root.RootCert)
	peer.TrustDomain = "east.consul"
	export(peer, liveDomain, r.root.RootCert)
	local := sidecar(r.root)
	self := v.upstream(r.name, nil)
	self.LocalBindAddress, self.LocalBindPort = "127.0.0.1", v.port()
	local.Upstreams = []*state.Upstream{self}
	return func() {
		for name, p := range map[string]*state.Proxy{"no export": local, "export": exported, "at a peer": peer} {
			assert.True(v.t, v.admits(p, "", r.leaf), "%s, %s", r.name, name)
			assert.True(v.t, v.admits(p, "", r.remote), "%s, %s: a secondary datacenter", r.name, name)
			assert.True(v.t, v.admits(p, "", r.later), "%s, %s: the next root", r.name, name)
			assert.False(v.t, v.admits(p, "", stranger), "%s, %s: a sibling CA", r.name, name)
		}
		assert.True(v.t, v.admits(exported, "", leafIn(v.t, "east.consul", v.ca)), "%s: a peer's caller", r.name)
		assert.True(v.t, v.admits(stale, "", r.leaf), "%s: the previous root", r.name)
		assert.True(v.t, v.admits(staleExported, "", r.leaf), "%s: the previous root, export", r.name)
		status, body := v.plain(loopbackAt(self.LocalBindPort)).get("/")
		assert.Equal(v.t, http.StatusOK, status, "%s, as an upstream: %s", r.name, body)
	}
}

func kindOfKey(t *testing.T, text string) string {
	cert, err := ca.Parse([]byte(text))
	require.NoError(t, err)
	kind := ca.KindOf(cert)
	return fmt.Sprint(kind.Type, " ", kind.Bits)
}

// openSSL keeps its files in a directory.
type openSSL struct{ dir string }

func (o openSSL) run(args string) ([]byte, error) {
	cmd, said := exec.Command("openssl", strings.Fields(args)...), &bytes.Buffer{}
	cmd.Dir, cmd.Stderr = o.dir, said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, said)
	}
	return out, err
}

func (o openSSL) write(t *testing.T, name, text string) {
	require.NoError(t, os.WriteFile(filepath.Join(o.dir, name), []byte(text), 0o600))
}

func (o openSSL) key(t *testing.T, name, options string) {
	_, err := o.run("genpkey -out " + name + ".key -algorithm " + options)
	require.NoError(t, err)
}

const openSSLConfig = `
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = default
policy = names
x509_extensions = extensions
[names]
domainComponent = supplied
commonName = supplied
organizationName = supplied
[extensions]
basicConstraints = critical,CA:true
keyUsage = critical,keyCertSign,cRLSign
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid,issuer:always
`

// root makes the certificate of a CA for a key. It signs itself, or is below the company's. It starts in the past,
// because Vault signs nothing in the first 30 seconds of a root.
func (o openSSL) root(t *testing.T, key, name string, below bool) (pair ca.Pair) {
	o.write(t, "config", openSSLConfig)
	o.write(t, "index", "")
	_, err := o.run("req -new -out request -key " + key + ".key -subj /DC=example/CN=" + name + "/O=Example")
	require.NoError(t, err)
	signer := "-selfsign -keyfile " + key + ".key"
	if below {
		signer = "-cert company.pem -keyfile company.key"
	}
	pair.Cert, err = o.run("ca -batch -notext -config config -in request -startdate 200101000000Z -days 3650 " + signer)
	require.NoError(t, err)
	o.write(t, key+".pem", string(pair.Cert))
	pair.Key, err = os.ReadFile(filepath.Join(o.dir, key+".key"))
	require.NoError(t, err)
	return pair
}

// verify tells why OpenSSL refuses a leaf, with its own chain, if it trusts one root.
func (o openSSL) verify(t *testing.T, root string, leafs ...*authority.Leaf) error {
	o.write(t, "root", root)
	for _, l := range leafs {
		o.write(t, "leaf", l.CertPEM)
		if _, err := o.run("verify -partial_chain -purpose sslclient -trusted root -untrusted leaf leaf"); err != nil {
			return err
		}
	}
	return nil
}

func builtInRoot(pair ca.Pair) map[string]any {
	return map[string]any{"RootCert": string(pair.Cert), "PrivateKey": string(pair.Key)}
}

// rootInVault imports a root into a new mount, and returns the settings for it.
func rootInVault(t *testing.T, address, path string, pair ca.Pair) map[string]any {
	post := func(path string, body map[string]any) {
		text, err := json.Marshal(body)
		require.NoError(t, err)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"/v1/"+path, bytes.NewReader(text))
		require.NoError(t, err)
		req.Header.Set("X-Vault-Token", testcluster.VaultToken)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		said, _ := io.ReadAll(resp.Body)
		require.Less(t, resp.StatusCode, 300, "%s", said)
	}
	post("sys/mounts/"+path, map[string]any{"type": "pki", "config": map[string]any{"max_lease_ttl": "87600h"}})
	post(path+"/config/ca", map[string]any{"pem_bundle": string(pair.Key) + string(pair.Cert)})
	return map[string]any{"Address": address, "Token": testcluster.VaultToken, "RootPKIPath": path,
		"IntermediatePKIPath": path + "-below"}
}

// datacenter is the mesh CA of one server.
type datacenter struct {
	keeper  *authority.Keeper
	primary *datacenter

	mu sync.Mutex
	m  *machine.Machine
}

type inMemory struct{}

func (inMemory) Open() (store.Store, error)  { return memstore.Open(memstore.NewDisk()), nil }
func (inMemory) Fresh() (store.Store, error) { return memstore.Open(memstore.NewDisk()), nil }
func (inMemory) Adopt(store.Store) error     { return nil }

// newDatacenter returns once its CA has a root, and then stops looking after it.
func newDatacenter(t *testing.T, name string, primary *datacenter) *datacenter {
	m, err := machine.Open(inMemory{})
	require.NoError(t, err)
	d := &datacenter{primary: primary, m: m}
	d.keeper = authority.NewKeeper(authority.Config{Datacenter: name, Primary: "dc1", Log: hclog.NewNullLogger(),
		Settings: map[string]any{"cluster_id": strings.TrimSuffix(liveDomain, ".consul")},
		Leads:    func() bool { return true }, Token: func() string { return "" },
		Changed: func(*catalog.Authority) error { return nil }}, d)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { d.keeper.Run(ctx) })
	defer running.Wait()
	defer cancel()
	require.Eventually(t, func() bool { return d.active(t) != nil }, 2*time.Minute, 2*time.Millisecond)
	return d
}

// Do ends a blocking query after a moment, whether or not there is a change.
func (d *datacenter) Do(ctx context.Context, req *wire.Request) *wire.Response {
	switch {
	case req.Datacenter != "":
		return d.primary.Do(ctx, &wire.Request{Read: req.Read, Procedure: req.Procedure})
	case req.Procedure != nil:
		return d.keeper.Certify(ctx, req.Procedure)
	case req.Read != nil && req.Read.MinIndex > 0:
		sleep.For(ctx, 50*time.Millisecond)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if req.Read != nil {
		a, applied, err := d.m.Read(req.Read.Query)
		if err != nil {
			return wire.ResponseOf(err)
		}
		return &wire.Response{Answer: &a, Applied: applied}
	}
	out, err := d.m.Apply([]raft.Entry{{Index: d.m.Applied().Index + 1, Term: 1, Type: raft.EntryCommand,
		Data: req.Command}})
	if err != nil {
		return wire.ResponseOf(err)
	}
	return &wire.Response{Result: &out.Results[0]}
}

func (d *datacenter) active(t *testing.T) *catalog.Root {
	resp := d.Do(t.Context(), &wire.Request{Read: &wire.Read{Query: &catalog.RootsQuery{}}})
	for _, r := range resp.Answer.Value.([]*catalog.Root) {
		if r.Active {
			return r
		}
	}
	return nil
}

func (d *datacenter) configure(t *testing.T, provider string, settings map[string]any) {
	text, err := json.Marshal(settings)
	require.NoError(t, err)
	require.Empty(t, d.keeper.Certify(t.Context(), &wire.ConfigureAuthority{Config: &catalog.AuthorityConfig{
		Provider: provider, Config: catalog.Settings(text)}}).Err)
}

// leaf is a certificate of web, for a key that is quickly made.
func (d *datacenter) leaf(t *testing.T) *authority.Leaf {
	own, err := ca.Request(ca.KeyKind{})
	require.NoError(t, err)
	resp := d.keeper.Certify(t.Context(), &wire.SignLeaf{Signing: &wire.Signing{Request: string(own.Cert), Subject: "web"}})
	require.Empty(t, resp.Err)
	return &authority.Leaf{CertPEM: resp.Reply.Certificate, PrivateKeyPEM: string(own.Key)}
}
