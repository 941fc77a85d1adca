package authority

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

// memory is a store that has some records of an archive.
type memory struct{ records []catalog.Portable }

func (m memory) Open() (store.Store, error) {
	s := memstore.Open(memstore.NewDisk())
	batch := s.NewBatch()
	for _, r := range m.records {
		if refusal, err := catalog.Restore(batch, r); err != nil || refusal != "" {
			return nil, fmt.Errorf("%s %w", refusal, err)
		}
	}
	return s, batch.Commit(store.NoSync)
}

func (memory) Fresh() (store.Store, error) { return memstore.Open(memstore.NewDisk()), nil }
func (memory) Adopt(store.Store) error     { return nil }

// cluster answers as a datacenter with one server would, also for the other one.
type cluster struct {
	keeper  *Keeper
	other   *cluster
	trouble atomic.Value // wire.CATrouble
	stop    func()       // ends the keeper

	mu      sync.Mutex
	m       *machine.Machine
	changed chan struct{}
	signed  int // certificates of services
	down    bool
}

func newCluster(t *testing.T, cfg Config, other *cluster, records ...catalog.Portable) *cluster {
	t.Helper()
	m, err := machine.Open(memory{records})
	require.NoError(t, err)
	c := &cluster{m: m, changed: make(chan struct{}), other: other}
	cfg.Token = func() string { return "" }
	cfg.Checked = func(found wire.CATrouble) { c.trouble.Store(found) }
	if cfg.Leads == nil {
		cfg.Leads = func() bool { return true }
	}
	if cfg.Changed == nil {
		cfg.Changed = func(*catalog.Authority) error { return nil }
	}
	if cfg.Log == nil {
		cfg.Log = hclog.NewNullLogger()
	}
	c.keeper = NewKeeper(cfg, c)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.keeper.Run(ctx)
	}()
	c.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(c.stop)
	return c
}

func (c *cluster) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if c.other != nil && req.Datacenter != "" && req.Datacenter != c.keeper.cfg.Datacenter {
		return c.other.Do(ctx, &wire.Request{Read: req.Read, Procedure: req.Procedure})
	}
	c.mu.Lock()
	down := c.down
	if _, leaf := req.Procedure.(*wire.SignLeaf); leaf {
		c.signed++
	}
	c.mu.Unlock()
	switch {
	case down:
		return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
	case req.Procedure != nil:
		return c.keeper.Certify(ctx, req.Procedure)
	case req.Read != nil:
		return c.read(ctx, req.Read)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := raft.Entry{Index: c.m.Applied().Index + 1, Term: 1, Type: raft.EntryCommand, Data: req.Command}
	out, err := c.m.Apply([]raft.Entry{entry})
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	close(c.changed)
	c.changed = make(chan struct{})
	return &wire.Response{Result: &out.Results[0]}
}

func (c *cluster) read(ctx context.Context, r *wire.Read) *wire.Response {
	end := time.After(r.Wait)
	for {
		c.mu.Lock()
		a, applied, err := c.m.Read(r.Query)
		changed := c.changed
		c.mu.Unlock()
		if err != nil {
			return &wire.Response{Code: wire.Failed, Err: err.Error()}
		}
		if a.Index > r.MinIndex || r.MinIndex == 0 {
			return &wire.Response{Answer: &a, Applied: applied}
		}
		select {
		case <-changed:
		case <-end:
			return &wire.Response{Answer: &a, Applied: applied}
		case <-ctx.Done():
			return &wire.Response{Code: wire.Failed, Err: ctx.Err().Error()}
		}
	}
}

// roots waits for the roots of a cluster.
func (c *cluster) roots(t *testing.T) (list []*catalog.Root) {
	t.Helper()
	require.Eventually(t, func() bool {
		list = c.read(t.Context(), &wire.Read{Query: &catalog.RootsQuery{}}).Answer.Value.([]*catalog.Root)
		return len(list) > 0
	}, 10*time.Second, 5*time.Millisecond)
	return list
}

func (c *cluster) configure(t *testing.T, config string) error {
	t.Helper()
	resp := c.keeper.Certify(t.Context(), &wire.ConfigureAuthority{Config: &catalog.AuthorityConfig{Provider: BuiltIn,
		Config: catalog.Settings(config)}})
	if resp.Code != wire.OK {
		return fmt.Errorf("%s", resp.Err)
	}
	return nil
}

func (c *cluster) leafs(t *testing.T) *Leafs {
	return NewLeafs(c, NewRoots(t.Context(), c))
}

// requireTrusted verifies a leaf with its chain against some roots, as a service does that knows no others.
func requireTrusted(t *testing.T, leaf *Leaf, roots ...*catalog.Root) {
	t.Helper()
	pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	require.NoError(t, err)
	all, between := x509.NewCertPool(), x509.NewCertPool()
	for _, r := range roots {
		require.True(t, all.AppendCertsFromPEM([]byte(r.RootCert)))
	}
	for _, der := range pair.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		between.AddCert(cert)
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: all, Intermediates: between,
			KeyUsages: []x509.ExtKeyUsage{use}})
		require.NoError(t, err)
	}
}

// While the authority gets one root after the other, services with old and new certificates trust each other, whichever
// roots they know. Old roots go when nothing is valid any more that they signed.
func TestRotation(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	first := c.roots(t)
	require.Len(t, first, 1)
	var leafs []*Leaf
	take := func() {
		leaf, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		require.Equal(t, "spiffe://"+first[0].ExternalTrustDomain+".consul/ns/default/dc/dc1/svc/web", leaf.ServiceURI)
		leafs = append(leafs, leaf)
	}
	take()
	for n, config := range []string{`{"PrivateKeyType": "rsa"}`, `{"private_key_bits": 384}`, `{}`} {
		require.NoError(t, c.configure(t, config))
		require.Len(t, c.roots(t), n+2)
		take()
		requireTrusted(t, leafs[len(leafs)-1], first...)
		requireTrusted(t, leafs[len(leafs)-1], activeOf(c.roots(t)))
		for _, leaf := range leafs {
			requireTrusted(t, leaf, c.roots(t)...)
		}
	}
	require.NoError(t, c.configure(t, `{"LeafCertTTL": "1h"}`))
	require.Len(t, c.roots(t), 4, "the same root serves another life of certificates")

	a, _, err := c.keeper.read(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Nil(t, prune(a, time.Now().Add(3*ca.Day)), "the first certificate may still be valid")
	later := prune(a, time.Now().Add(3*ca.Day+late+time.Minute))
	require.Len(t, later.Roots, 1)
	require.True(t, later.Roots[0].Active)
	require.Empty(t, later.Roots[0].IntermediateCerts)
	require.NoError(t, catalog.Validate(&catalog.WriteAuthority{Authority: *later}))
}

// An operator may bring a key, or a root with its key. The secret comes back hidden, and can be sent back so.
func TestOwnRoot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	cluster := c.roots(t)[0].ExternalTrustDomain
	s := Default()
	pair, err := makeRoot(&s, cluster)
	require.NoError(t, err)
	stranger, err := makeRoot(&s, "other")
	require.NoError(t, err)
	for _, bad := range []struct {
		pair ca.Pair
		want string
	}{
		{stranger, "that root is for the cluster other, and this cluster is " + cluster},
		{ca.Pair{Cert: pair.Cert, Key: stranger.Key}, ca.ErrOtherKey.Error()},
		{ca.Pair{Key: []byte("x")}, "error generating CA root certificate: key: no PEM-encoded data found"},
		{ca.Pair{Cert: pair.Cert}, "must provide a private key when providing a root cert"},
	} {
		err := c.configure(t, fmt.Sprintf(`{"PrivateKey": %q, "RootCert": %q}`, bad.pair.Key, bad.pair.Cert))
		require.ErrorContains(t, err, bad.want)
	}
	require.NoError(t, c.configure(t, fmt.Sprintf(`{"PrivateKey": %q, "RootCert": %q}`, pair.Key, pair.Cert)))
	require.Equal(t, string(pair.Cert), activeOf(c.roots(t)).RootCert)

	require.NoError(t, c.configure(t, fmt.Sprintf(`{"PrivateKey": %q, "RootCert": %q}`, catalog.Hidden, pair.Cert)))
	require.Len(t, c.roots(t), 2, "nothing has changed, so there is no third root")
	a, _, err := c.keeper.read(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Equal(t, string(pair.Key), a.PrivateKey)
}

// A new cluster takes the root of a company, and the ID that a root of `tls ca create` names.
func TestRootOfANewCluster(t *testing.T) {
	t.Parallel()
	root := func(uri *url.URL) ca.Pair {
		_, pair, err := ca.New(ca.Root{CommonName: "Example Root", URI: uri, Valid: ca.Day}, time.Now())
		require.NoError(t, err)
		return pair
	}
	company, foreign := root(nil), root(&url.URL{Scheme: "spiffe", Host: "corp.example"})
	named := root(&url.URL{Scheme: "spiffe", Host: "11111111-2222-3333-4444-555555555555.consul"})
	for _, test := range []struct {
		pair     ca.Pair
		id, want string
	}{{company, "", ""}, {company, "mine", "mine"}, {foreign, "", ""},
		{named, "", "11111111-2222-3333-4444-555555555555"}} {
		c := newCluster(t, Config{Datacenter: "dc1", Settings: object{"root_cert": string(test.pair.Cert),
			"private_key": string(test.pair.Key), "cluster_id": test.id}}, nil)
		roots := c.roots(t)
		require.Equal(t, string(test.pair.Cert), roots[0].RootCert)
		if test.want != "" {
			require.Equal(t, test.want, roots[0].ExternalTrustDomain)
		}
		leaf, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		requireTrusted(t, leaf, roots...)
		require.Contains(t, leaf.ServiceURI, "spiffe://"+roots[0].ExternalTrustDomain+".consul/")
	}
}

// An operator sees at once that a root cannot be used, because it does not get better by itself.
func TestUselessRootIsLogged(t *testing.T) {
	t.Parallel()
	_, pair, err := ca.New(ca.Root{CommonName: "r", URI: &url.URL{Scheme: "spiffe", Host: "x.consul"}, Valid: ca.Day},
		time.Now())
	require.NoError(t, err)
	log := &buffer{}
	newCluster(t, Config{Datacenter: "dc1", Settings: object{"cluster_id": "y", "root_cert": string(pair.Cert),
		"private_key": string(pair.Key)}, Log: hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Debug})}, nil)
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "cluster_id = ") }, time.Minute,
		time.Millisecond)
	before, _, _ := strings.Cut(log.String(), "cluster_id = ")
	require.Contains(t, before[strings.LastIndex(before, "\n")+1:], "[WARN]", "the first attempt warns already")
}

// Another datacenter signs below the root of the primary one, and follows it to the next root.
func TestSecondaryDatacenter(t *testing.T) {
	t.Parallel()
	first := newCluster(t, Config{Datacenter: "dc1"}, nil)
	second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, first)
	old := first.roots(t)
	require.Equal(t, old[0].ID, second.roots(t)[0].ID)
	leaf, _, err := second.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	require.Contains(t, leaf.ServiceURI, old[0].ExternalTrustDomain+".consul/ns/default/dc/dc2/svc/web")
	requireTrusted(t, leaf, old...)

	require.NoError(t, first.configure(t, `{"PrivateKeyBits": 384}`))
	second.follows(t, first)
	next, _, err := second.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	requireTrusted(t, next, old...)
	requireTrusted(t, next, activeOf(first.roots(t)))
	resp := second.keeper.Certify(t.Context(), &wire.SignAuthority{Signing: &wire.Signing{}})
	require.Contains(t, resp.Err, "this datacenter has no root")
}

// The limits of the configuration hold, and a certificate is refused rather than late.
func TestSigningIsLimited(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1", Settings: map[string]any{"csr_max_per_second": 0.001}}, nil)
	c.roots(t)
	own, err := ca.Request(ca.KeyKind{})
	require.NoError(t, err)
	sign := func() *wire.Response {
		return c.keeper.Certify(t.Context(), &wire.SignLeaf{Signing: &wire.Signing{Request: string(own.Cert),
			Subject: "web"}})
	}
	require.Equal(t, wire.OK, sign().Code)
	require.Equal(t, wire.Busy, sign().Code)
	require.NoError(t, c.configure(t, `{"CSRMaxConcurrent": 1}`))
	require.Equal(t, wire.OK, sign().Code)
	done, err := c.keeper.admit(t.Context(), &Settings{CSRMaxConcurrent: 1})
	require.NoError(t, err)
	require.Equal(t, wire.Busy, sign().Code)
	done()
	require.Equal(t, wire.OK, sign().Code)
}

// An authority of an earlier release has neither configuration nor list of roots.
func TestAdoption(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	a, _, err := c.keeper.read(t.Context(), 0, 0)
	require.NoError(t, err)
	plain := *a
	plain.Config, plain.Roots = nil, nil
	require.NoError(t, c.keeper.adopt(t.Context(), &plain))
	again, _, err := c.keeper.read(t.Context(), 0, 0)
	require.NoError(t, err)
	require.Equal(t, a.Config, again.Config)
	require.Equal(t, a.Roots, again.Roots)
	require.Equal(t, a.ID, again.ID)
}

// TestNameOfConsul: an earlier release restored the keys from an archive of Consul under Consul's name for them. No
// service got a certificate then.
func TestNameOfConsul(t *testing.T) {
	t.Parallel()
	first := newCluster(t, Config{Datacenter: "dc1"}, nil)
	first.roots(t)
	a, _, err := first.keeper.read(t.Context(), 0, 0)
	require.NoError(t, err)
	keys := *a
	keys.ID = "07:80:c8"
	c := newCluster(t, Config{Datacenter: "dc1"}, nil, &keys, a.Config, a.Roots[0])
	require.Eventually(t, func() bool {
		now, _, err := c.keeper.read(t.Context(), 1, time.Second)
		return err == nil && now.ID == a.ID
	}, 10*time.Second, time.Millisecond)
}
