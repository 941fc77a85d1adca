package authority

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"concord/agent/mesh/authority/vault"
	"concord/catalog"
	"concord/internal/ca"
)

// keys are what an authority signs with.
type keys struct {
	root, intermediate string // certificates; the second is empty if the root itself signs
	// key is that of the certificate that signs. Vault keeps its keys, so there it is a name for one.
	key string
}

// provider has the keys of an authority, and signs with them.
type provider interface {
	// root makes or takes the root of a cluster, and complete adds what signs below it.
	root(ctx context.Context, cluster string) (keys, error)
	complete(ctx context.Context, cluster string, k keys) (keys, error)
	// request makes a key for an authority below the root of another datacenter. The pair has the request in place of the
	// certificate.
	request(ctx context.Context, kind ca.KeyKind) (ca.Pair, error)
	// install takes the certificate for a request, and returns the key to sign with.
	install(ctx context.Context, cluster, cert string, key []byte) (string, error)
	sign(ctx context.Context, a *catalog.Authority, request []byte, l ca.Leaf) ([]byte, error)
	// delegate certifies an authority below the root, and crossSign another root.
	delegate(ctx context.Context, a *catalog.Authority, request []byte, name string, valid time.Duration) (string, error)
	crossSign(ctx context.Context, a *catalog.Authority, root []byte) (string, error)
	// tend does what is due from time to time.
	tend(ctx context.Context) error
	// probe tells why the authority cannot sign, and compareRoot why the provider cannot certify with a root.
	probe(ctx context.Context, a *catalog.Authority) error
	compareRoot(ctx context.Context, root string) error
}

// provider is the one that some settings describe. The Keeper has one client of Vault, and the next takes its place.
func (k *Keeper) provider(s *Settings) (provider, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if old := k.vault; old != nil {
		if old.text == s.text {
			return old, nil
		}
		old.client.Close()
		k.vault = nil
	}
	if s.Vault == nil {
		return &builtIn{s}, nil
	}
	client, err := vault.New(k.cfg.Network, *s.Vault, loginFiles(k.cfg.Settings, k.cfg.TokenDirs))
	if err != nil {
		return nil, err
	}
	client.Consul = k.cfg.Consul
	k.vault = &inVault{s, client}
	return k.vault, nil
}

// configured is the provider that a configuration names.
func (k *Keeper) configured(c *catalog.AuthorityConfig) (provider, *Settings, error) {
	s, _, err := ParseSettings(c.Provider, c.Config)
	if err != nil {
		return nil, nil, err
	}
	p, err := k.provider(&s)
	return p, &s, err
}

// keepsKeys tells whether the next configuration, which has these settings, is content with the present keys.
func keepsKeys(a *catalog.Authority, config *catalog.AuthorityConfig, next *Settings, primary bool) bool {
	if a == nil || a.PrivateKey == "" {
		return false
	}
	old, _, err := ParseSettings(a.Config.Provider, a.Config.Config)
	switch {
	case err != nil:
		return false
	case old.Vault != nil || next.Vault != nil:
		return old.Vault != nil && next.Vault != nil && old.Vault.SameKeys(next.Vault) && !config.ForceWithoutCrossSigning
	case !primary: // the settings of the built-in provider describe a root
		return true
	case next.PrivateKey != "":
		return same(next.PrivateKey, a.PrivateKey) && (next.RootCert == "" || sameRoot(next.RootCert, a.RootCert))
	}
	return old.PrivateKey == "" && old.kind().WithDefaults() == next.kind().WithDefaults()
}

// keyBelow is the kind of key for a certificate below a root: the root's own, if the CA makes such keys, and else the
// usual one of its type.
func keyBelow(root *catalog.Root) ca.KeyKind {
	kind := ca.KeyKind{Type: root.PrivateKeyType, Bits: root.PrivateKeyBits}
	if kind.Check() != nil {
		kind.Bits = 0
	}
	return kind
}

// builtIn has its key in the state of the cluster.
type builtIn struct{ s *Settings }

func (p *builtIn) root(_ context.Context, cluster string) (keys, error) {
	pair, err := makeRoot(p.s, cluster)
	return keys{root: string(pair.Cert), key: string(pair.Key)}, err
}

func (*builtIn) complete(_ context.Context, _ string, k keys) (keys, error) { return k, nil }

func (*builtIn) request(_ context.Context, kind ca.KeyKind) (ca.Pair, error) { return ca.Request(kind) }

func (*builtIn) install(_ context.Context, _, _ string, key []byte) (string, error) {
	return string(key), nil
}

func (*builtIn) sign(_ context.Context, a *catalog.Authority, request []byte, l ca.Leaf) ([]byte, error) {
	signer, err := load(a)
	if err != nil {
		return nil, err
	}
	return signer.Sign(request, l, time.Now())
}

func (*builtIn) delegate(_ context.Context, a *catalog.Authority, request []byte, name string,
	valid time.Duration) (string, error) {
	signer, err := load(a)
	if err != nil {
		return "", err
	}
	cert, err := signer.Delegate(request, name, valid, time.Now())
	return string(cert), err
}

func (*builtIn) crossSign(_ context.Context, a *catalog.Authority, root []byte) (string, error) {
	signer, err := load(a)
	if err != nil {
		return "", err
	}
	cert, err := signer.CrossSign(root, time.Now())
	return string(cert), err
}

func (*builtIn) tend(context.Context) error { return nil }

func (p *builtIn) probe(ctx context.Context, a *catalog.Authority) error {
	trial, err := trialOrder(a.ID)
	if err == nil {
		_, err = p.sign(ctx, a, trial.Request, trial.Leaf)
	}
	return err
}

func (*builtIn) compareRoot(context.Context, string) error { return nil }

// inVault has its keys in Vault. The key of an authority is the name that Vault gave it.
type inVault struct {
	*Settings
	client *vault.Client
}

func (p *inVault) root(ctx context.Context, cluster string) (k keys, err error) {
	uri := &url.URL{Scheme: "spiffe", Host: TrustDomain(cluster)}
	k.root, err = p.client.Root(ctx, ca.Root{CommonName: rootName, URI: uri, Valid: p.RootCertTTL, Key: p.kind()})
	return k, err
}

func (p *inVault) complete(ctx context.Context, cluster string, k keys) (keys, error) {
	own, err := p.request(ctx, p.kind())
	if err != nil {
		return k, err
	}
	k.intermediate, err = p.delegate(ctx, &catalog.Authority{RootCert: k.root}, own.Cert, intermediateName,
		p.IntermediateCertTTL)
	if err == nil {
		k.key, err = p.install(ctx, cluster, k.intermediate, nil)
	}
	return k, err
}

func (p *inVault) request(ctx context.Context, kind ca.KeyKind) (ca.Pair, error) {
	text, err := p.client.Request(ctx, intermediateName, kind, p.IntermediateCertTTL)
	return ca.Pair{Cert: []byte(text)}, err
}

func (p *inVault) install(ctx context.Context, cluster, cert string, _ []byte) (string, error) {
	trial, err := trialOrder(cluster)
	if err == nil {
		trial.Leaf.Valid, err = within(cert, trial.Leaf.Valid)
	}
	if err != nil {
		return "", err
	}
	return p.client.Install(ctx, cert, trial)
}

func (p *inVault) sign(ctx context.Context, a *catalog.Authority, request []byte, l ca.Leaf) (cert []byte, err error) {
	if l.Valid, err = within(a.IntermediateCert, l.Valid); err != nil {
		return nil, err
	}
	return p.client.Sign(ctx, vault.Order{Issuer: a.PrivateKey, Request: request, Leaf: l})
}

func (p *inVault) delegate(ctx context.Context, a *catalog.Authority, request []byte, name string,
	valid time.Duration) (string, error) {
	valid, err := within(a.RootCert, valid)
	if err != nil {
		return "", err
	}
	cert, err := p.client.Delegate(ctx, request, name, valid)
	if err != nil {
		return "", err
	}
	return cert, signedBy(cert, a.RootCert)
}

func (p *inVault) crossSign(ctx context.Context, a *catalog.Authority, root []byte) (string, error) {
	signer, err := ca.Parse([]byte(a.RootCert))
	if err != nil {
		return "", err
	}
	other, err := ca.Parse(root)
	if err != nil {
		return "", err
	}
	// Vault signs no intermediate, and keeps the authority key ID of a root that has the same name as its own.
	if root, err = ca.SelfIssued(other, signer.SubjectKeyId); err != nil {
		return "", err
	}
	cert, err := p.client.CrossSign(ctx, root)
	if err != nil {
		return "", err
	}
	return cert, signedBy(cert, a.RootCert)
}

func (p *inVault) tend(ctx context.Context) error { return p.client.Tend(ctx) }

func (p *inVault) probe(ctx context.Context, a *catalog.Authority) error {
	trial, err := trialOrder(a.ID)
	if trial.Issuer = a.PrivateKey; err == nil {
		trial.Leaf.Valid, err = within(a.IntermediateCert, trial.Leaf.Valid)
	}
	if err == nil {
		_, err = p.client.Probe(ctx, trial)
	}
	return err
}

// compareRoot accepts another certificate for the same key, which the next renewal takes over.
func (p *inVault) compareRoot(ctx context.Context, root string) error {
	trusted, err := ca.Parse([]byte(root))
	if err != nil {
		return err
	}
	text, err := p.client.CurrentRoot(ctx)
	if err != nil {
		return err
	}
	if now, err := ca.Parse([]byte(text)); err != nil ||
		!bytes.Equal(now.RawSubjectPublicKeyInfo, trusted.RawSubjectPublicKeyInfo) {
		return errOtherRoot
	}
	return nil
}

// within shortens a life so that it ends before that of the certificate that signs. Vault refuses longer ones.
func within(signer string, valid time.Duration) (time.Duration, error) {
	cert, err := ca.Parse([]byte(signer))
	if err != nil {
		return 0, err
	}
	if valid = min(valid, time.Until(cert.NotAfter)-time.Minute); valid <= 0 {
		return 0, ca.ErrOutlived
	}
	return valid, nil
}

// errOtherRoot says that the root in Vault is another one by now.
var errOtherRoot = errors.New("Vault signs with a different root than the one the cluster trusts: " +
	"make the trusted root the default issuer at RootPKIPath again, or set the CA configuration again with " +
	"ForceWithoutCrossSigning")

func signedBy(cert, root string) error {
	below, err := ca.Parse([]byte(cert))
	if err != nil {
		return err
	}
	above, err := ca.Parse([]byte(root))
	if err == nil && below.CheckSignatureFrom(above) != nil {
		err = errOtherRoot
	}
	return err
}

// authority signs with the keys.
func (k *keys) authority(cluster string) *catalog.Authority {
	return &catalog.Authority{ID: cluster, PrivateKey: k.key, RootCert: k.root, IntermediateCert: k.intermediate}
}

// above are the certificates that lead from what the keys sign to the root.
func (k *keys) above() []string {
	if k.intermediate == "" {
		return nil
	}
	return []string{strings.TrimSpace(k.intermediate) + "\n"}
}
