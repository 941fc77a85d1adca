// Package authority is the certificate authority of a cluster. Services get their certificates from it, and so do
// client agents with auto_encrypt.
//
// The leader creates the authority, gives it another root when an operator asks for that, and signs. An agent makes the
// keys of its services itself (Leafs), so that only requests for certificates travel.
package authority

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"concord/agent/mesh/authority/vault"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/loglimit"
	"concord/internal/sys/sleep"
	"concord/transport/network"
)

// Servers sends requests to the servers of the cluster.
type Servers interface {
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// Config is that of a Keeper.
type Config struct {
	Datacenter string
	// Primary is the datacenter that has the root. Others have authorities below it.
	Primary string
	// Domains are those that the cluster's DNS answers for: domain, and then alt_domain.
	Domains []string
	// Datacenters lists the federated ones; nil: there are none.
	Datacenters func(context.Context) ([]string, error)
	// Provider and Settings are those of a new cluster, as its configuration has them.
	Provider string
	Settings map[string]any
	// TokenDirs is the key token_dirs.
	TokenDirs string

	// Leads tells whether this server leads. Token is the fingerprint of the token for the primary datacenter.
	Leads func() bool
	Token func() string
	// Follows tells whether an answer of the primary datacenter may replace the roots here; nil: it always may.
	Follows func(context.Context, *catalog.Answer) bool
	// Changed is called when the authority has changed, and may fail.
	Changed func(*catalog.Authority) error
	// Checked gets what each of the leader's checks has found; nil: nobody wants that.
	Checked func(wire.CATrouble)
	// Consul tells whether a Consul may still use the same Vault; nil: that is unknown.
	Consul func(context.Context) vault.Consul
	// Network leads to Vault; nil: the operating system.
	Network network.Network
	Log     hclog.Logger
}

// Keeper is the authority at a server.
type Keeper struct {
	cfg     Config
	servers Servers
	rate    *rate.Limiter
	limited *loglimit.Log
	// changes counts the requests to change the configuration.
	changes atomic.Uint64

	failed atomic.Pointer[failedKeys] // see firstKeys
	// wake makes Run begin its next round at once.
	wake chan struct{}
	// Only Run uses health.
	health health

	mu      sync.Mutex
	busy    int // certificates that are being signed
	vault   *inVault
	told    uint64 // index of the authority that Changed took last
	telling sync.Mutex
}

// NewKeeper returns a Keeper. Run makes it look after the authority.
func NewKeeper(cfg Config, servers Servers) *Keeper {
	cfg.Provider, cfg.Primary = cmp.Or(cfg.Provider, BuiltIn), cmp.Or(cfg.Primary, cfg.Datacenter)
	return &Keeper{cfg: cfg, servers: servers, rate: rate.NewLimiter(rate.Inf, 1), limited: loglimit.New(cfg.Log),
		wake: make(chan struct{}, 1)}
}

const (
	tendEvery   = 5 * time.Minute // without any change
	followEvery = 30 * time.Second
	birth       = 3 * time.Second // how long requests wait for the authority of a new cluster
	retry       = 250 * time.Millisecond
	retryMax    = 30 * time.Second
	patient     = 3 * time.Second // longer troubles are worth a warning
)

// errNone says that the leader has not created the authority yet.
var errNone = errors.New("the mesh CA is not initialized yet: try again in a moment")

// noLeader is the error of a read at a server that has yet to get its state from a leader.
type noLeader struct{ error }

// Run looks after the authority until the context ends.
func (k *Keeper) Run(ctx context.Context) {
	pause, wait, wake := retry, retry, k.wake
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { k.watchElections(ctx, wake) })
	if k.cfg.Primary != k.cfg.Datacenter {
		watching.Go(func() { k.watchPrimary(ctx, wake) })
	}
	for index := uint64(0); ctx.Err() == nil; {
		a, next, err := k.readUnless(ctx, wake, index, wait)
		absent := err == nil && a == nil
		if err == nil && a != nil {
			err = k.tell(ctx)
		}
		if err == nil && k.cfg.Leads() {
			k.health = health{}
			if err = k.tend(ctx, a); k.cfg.Checked != nil {
				k.cfg.Checked(k.health.trouble())
			}
		}
		if wait = k.patience(); absent {
			wait = retry // this server may lead by then, and has to create it
		}
		if errors.Is(err, errPrimaryLost) { // the node reports that, and its end need not change any roots
			err, wait = nil, min(patient, k.patience())
		}
		if err == nil && a == nil {
			err = errNone
		}
		if err == nil || errors.Is(err, errNone) {
			index, pause = max(next, 1), retry
			continue
		}
		// After an election, client agents soon come with new certificates, which a long pause would make this server refuse.
		if errors.As(err, new(noLeader)) {
			index, pause = 0, retry
			sleep.For(ctx, retry)
			continue
		}
		say := k.cfg.Log.Debug
		if pause > patient || errors.Is(err, errRoot) {
			say = k.cfg.Log.Warn
		}
		say("authority: failed to initialize or maintain the mesh CA, will retry", "error", err)
		// The next read must not block: a change in the primary datacenter is signalled only once.
		index, pause = 0, min(2*pause, retryMax)
		select {
		case <-wake:
			pause = retry
		case <-time.After(min(pause, k.patience())):
		case <-ctx.Done():
		}
	}
}

// tell calls Changed once for each state of the authority. Sign does so first, because a server must trust what it has
// signed before the agent comes back with that. It goes by the index of a read, since a restored record keeps its own.
func (k *Keeper) tell(ctx context.Context) error {
	k.telling.Lock()
	defer k.telling.Unlock()
	a, index, err := k.read(ctx, 0, 0)
	if a == nil || index <= k.told {
		return err
	}
	if err = k.cfg.Changed(a); err == nil {
		k.told = index
	}
	return err
}

// patience is how long the leader does nothing if nothing changes.
func (k *Keeper) patience() time.Duration {
	switch {
	case k.health.vault != nil && k.cfg.Leads(): // Vault's tokens may be short-lived
		return max(k.health.vault.client.Due(followEvery), retry)
	case k.cfg.Primary != k.cfg.Datacenter:
		return followEvery
	}
	return tendEvery
}

// read reads the authority from this server's own state, once its index is greater than after, or after a time; nil:
// there is none.
func (k *Keeper) read(ctx context.Context, after uint64, wait time.Duration) (*catalog.Authority, uint64, error) {
	read := &wire.Read{Query: &catalog.AuthorityQuery{}, MinIndex: after, Wait: wait, Consistency: wire.Stale}
	resp := k.servers.Do(ctx, &wire.Request{Trusted: true, Read: read}) // the key does not leave the servers
	if resp.Code != wire.OK {
		err := errors.New(cmp.Or(resp.Err, "no answer"))
		if resp.Code == wire.NoLeader {
			err = noLeader{err}
		}
		return nil, 0, err
	}
	return resp.Answer.Value.(*catalog.Authority), resp.Answer.Index, nil
}

// stored is the authority, for which it waits a moment in a new cluster; nil: there is none.
func (k *Keeper) stored(ctx context.Context) (*catalog.Authority, error) {
	a, index, err := k.read(ctx, 0, 0)
	if err == nil && a == nil {
		a, _, err = k.read(ctx, max(index, 1), birth)
	}
	return a, err
}

// current is the authority, or an error if there is none that has a key.
func (k *Keeper) current(ctx context.Context) (*catalog.Authority, *Settings, error) {
	a, err := k.stored(ctx)
	if err != nil {
		return nil, nil, err
	}
	if a == nil || a.Config == nil || a.PrivateKey == "" {
		return nil, nil, errNone
	}
	s, _, err := ParseSettings(a.Config.Provider, a.Config.Config)
	return a, &s, err
}

// tend does what is due at the leader.
func (k *Keeper) tend(ctx context.Context, a *catalog.Authority) error {
	switch {
	case a != nil && a.Config != nil && a.Config.ClusterID != "" && a.ID != a.Config.ClusterID:
		next := *a // an earlier release restored it from an archive of Consul, where the keys have another name
		next.ID = a.Config.ClusterID
		return k.write(ctx, &next)
	case k.cfg.Primary != k.cfg.Datacenter:
		return k.follow(ctx, a)
	case a == nil:
		return k.renewed(a, k.found(ctx))
	case a.PrivateKey == "":
		return k.renewed(a, k.inherit(ctx, a))
	case a.Config == nil || len(a.Roots) == 0:
		return k.adopt(ctx, a)
	}
	if next := prune(a, time.Now()); next != nil {
		return k.write(ctx, next)
	}
	return k.maintain(ctx, a)
}

// maintain does what the provider needs from time to time, and renews the intermediate certificate.
func (k *Keeper) maintain(ctx context.Context, a *catalog.Authority) error {
	p, s, err := k.configured(a.Config)
	if err != nil {
		k.health.sign = err
		return err
	}
	if k.check(ctx, a, p); a.IntermediateCert == "" || !halfOver(a.IntermediateCert) {
		return nil
	}
	if k.health.renew != nil {
		return k.health.renew
	}
	return k.renewed(a, k.rotate(ctx, a, a.Config, p, s))
}

// errRace says that another server has changed the authority at the same time.
var errRace = errors.New("the CA configuration was changed concurrently: try again")

func (k *Keeper) write(ctx context.Context, a *catalog.Authority) error {
	cmd := &catalog.WriteAuthority{Authority: *a}
	if err := catalog.Prepare(cmd); err != nil {
		return err
	}
	return k.servers.Do(ctx, &wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)}).Failure(errRace)
}

// found creates the authority of a new cluster.
func (k *Keeper) found(ctx context.Context) error { return k.foundWith(ctx, *k.initial()) }

func (k *Keeper) foundWith(ctx context.Context, config catalog.AuthorityConfig) error {
	p, s, err := k.configured(&config)
	if err != nil {
		return err
	}
	_, id := Initial(k.cfg.Settings)
	if given, err := ca.Parse([]byte(s.RootCert)); id == "" && err == nil {
		id = clusterOf(given)
	}
	id = cmp.Or(config.ClusterID, id, uuid.NewString())
	own, err := p.root(ctx, id)
	if err != nil {
		return err
	}
	root, err := describe([]byte(own.root), id, s.LeafCertTTL)
	if err != nil {
		return err
	}
	if own, err = k.firstKeys(ctx, p, own, root); err != nil {
		return err
	}
	root.IntermediateCerts = own.above()
	config.ClusterID = id
	err = k.write(ctx, &catalog.Authority{ID: id, PrivateKey: own.key, RootCert: own.root,
		IntermediateCert: own.intermediate, Config: &config, Roots: []*catalog.Root{root}})
	if err == nil {
		k.cfg.Log.Info("authority: initialized primary datacenter CA with provider", "provider", config.Provider)
	}
	return err
}

// firstKeys completes and tries the keys of a new CA. Vault keeps those that fail, so the next attempt takes them again.
func (k *Keeper) firstKeys(ctx context.Context, p provider, own keys, root *catalog.Root) (_ keys, err error) {
	last := k.failed.Swap(nil)
	if last != nil && last.by == p && last.root == own.root && !halfOver(last.intermediate) {
		own = last.keys
	} else if own, err = p.complete(ctx, root.ExternalTrustDomain, own); err != nil {
		return own, err
	}
	if _, err = try(ctx, p, own, root); err != nil {
		k.failed.Store(&failedKeys{own, p})
	}
	return own, err
}

type failedKeys struct {
	keys
	by provider
}

// inherit goes on with the authority of a Consul whose keys are in Vault. Its archive has the rest.
func (k *Keeper) inherit(ctx context.Context, a *catalog.Authority) error {
	active := activeOf(a.Roots)
	if a.Config.Provider != Vault || active == nil {
		return k.found(ctx)
	}
	p, s, err := k.configured(a.Config)
	if err != nil {
		return err
	}
	if k.check(ctx, a, p); k.health.renew != nil {
		return k.health.renew
	}
	return k.rotate(ctx, a, a.Config, p, s)
}

// adopt completes an authority of an earlier release, or from an archive that has only a part of it.
func (k *Keeper) adopt(ctx context.Context, a *catalog.Authority) error {
	cert, err := ca.Parse([]byte(a.RootCert))
	if err != nil {
		return err
	}
	next := *a
	next.ID = cmp.Or(clusterOf(cert), a.ID)
	if next.Config == nil {
		text, _ := Initial(k.cfg.Settings)
		next.Config = &catalog.AuthorityConfig{ClusterID: next.ID, Provider: BuiltIn, Config: text}
	}
	root, err := describe([]byte(a.RootCert), next.ID, Default().LeafCertTTL)
	if err != nil {
		return err
	}
	next.Roots = []*catalog.Root{root}
	return k.write(ctx, &next)
}

// TrustDomain is the name of a cluster in the URIs of certificates. It does not follow the domain of DNS.
func TrustDomain(cluster string) string { return cluster + "." + BuiltIn }

// clusterOf is the cluster that a root names; empty: it names none, such as that of a company.
func clusterOf(root *x509.Certificate) string {
	for _, u := range root.URIs {
		if id, ok := strings.CutSuffix(u.Host, "."+BuiltIn); ok && u.Scheme == "spiffe" {
			return id
		}
	}
	return ""
}

// Names in the certificates of authorities.
const (
	rootName         = "Consul CA"
	intermediateName = "Consul CA Intermediate"
)

// errRoot says that an operator has to act. Until then no service gets a certificate.
var errRoot = errors.New("the CA cannot use the root that its configuration specifies")

// makeRoot makes a root for a cluster, or takes the one in the settings.
func makeRoot(s *Settings, cluster string) (ca.Pair, error) {
	if s.RootCert != "" {
		return s.given(cluster)
	}
	uri := &url.URL{Scheme: "spiffe", Host: TrustDomain(cluster)}
	_, pair, err := ca.New(ca.Root{CommonName: rootName, URI: uri, Valid: s.RootCertTTL, Key: s.kind(),
		Given: []byte(s.PrivateKey)}, time.Now())
	if err != nil {
		err = fmt.Errorf("%w: error generating CA root certificate: %w", errRoot, err)
	}
	return pair, err
}

// given is the root in the settings. It names this cluster, or none.
func (s *Settings) given(cluster string) (ca.Pair, error) {
	pair := ca.Pair{Cert: []byte(s.RootCert), Key: []byte(s.PrivateKey)}
	cert, err := ca.Parse(pair.Cert)
	if err == nil {
		_, err = ca.Load(pair)
	}
	if err == nil && time.Now().After(cert.NotAfter) {
		err = ca.ErrOutlived
	}
	if err != nil {
		return pair, fmt.Errorf("%w: %w", errRoot, err)
	}
	if other := clusterOf(cert); other != "" && other != cluster {
		return pair, fmt.Errorf("%w: that root is for the cluster %s, and this cluster is %s; "+
			"only a new cluster can use it, with cluster_id = %q in connect.ca_config", errRoot, other, cluster, other)
	}
	return pair, nil
}

// describe is the record of an active root.
func describe(pem []byte, cluster string, leafs time.Duration) (*catalog.Root, error) {
	cert, err := ca.Parse(pem)
	if err != nil {
		return nil, err
	}
	kind := ca.KindOf(cert)
	return &catalog.Root{ID: ca.FingerprintOf(cert), Name: "Consul CA Primary Cert",
		SerialNumber: cert.SerialNumber.Uint64(), SigningKeyID: ca.Hex(cert.SubjectKeyId), ExternalTrustDomain: cluster,
		NotBefore: cert.NotBefore, NotAfter: cert.NotAfter, RootCert: string(pem), Active: true,
		PrivateKeyType: kind.Type, PrivateKeyBits: kind.Bits, LeafCertTTL: leafs}, nil
}
