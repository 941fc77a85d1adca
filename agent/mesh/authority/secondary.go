package authority

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
)

// follow keeps the authority of another datacenter below the primary one: it has the roots from there, and an
// intermediate certificate for a key of its own.
func (k *Keeper) follow(ctx context.Context, a *catalog.Authority) error {
	config := k.initial()
	if a != nil && a.Config != nil {
		config = a.Config
	}
	p, _, err := k.configured(config)
	if err != nil {
		k.health.sign = err
		return err
	}
	k.check(ctx, a, p) // first, because Vault's token must outlast the primary's trouble
	list, active, err := k.primaryRoots(ctx, a)
	switch {
	case err == nil && (a == nil || due(a, list)):
		return k.renewed(a, k.renew(ctx, a, config, p, list, active))
	case a != nil && halfOver(a.IntermediateCert):
		return k.renewed(a, err)
	}
	return err
}

// initial is the configuration of a datacenter that has no authority yet.
func (k *Keeper) initial() *catalog.AuthorityConfig {
	text, _ := Initial(k.cfg.Settings)
	return &catalog.AuthorityConfig{Provider: k.cfg.Provider, Config: text}
}

var errPrimaryLost = errors.New("the primary datacenter has lost its data, so this one keeps its CA: " +
	"run doctor for the remedies")

// primaryRoots are the roots of the primary datacenter, and which of them is active. own is the authority here, or nil.
func (k *Keeper) primaryRoots(ctx context.Context, own *catalog.Authority) (
	list []*catalog.Root, active int, err error) {
	roots, err := k.askPrimary(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.RootsQuery{}}})
	if err != nil {
		return nil, 0, err
	}
	list = roots.Answer.Value.([]*catalog.Root)
	active = slices.IndexFunc(list, func(r *catalog.Root) bool { return r.Active })
	if active < 0 {
		return nil, 0, errors.New("the primary datacenter's CA is not initialized yet")
	}
	// A new primary may have the same root and trust domain by its configuration, and can then renew the intermediate.
	replaces := own != nil && len(own.Roots) > 0 &&
		(!sameRoot(own.RootCert, list[active].RootCert) || own.ID != list[active].ExternalTrustDomain)
	if replaces && k.cfg.Follows != nil && !k.cfg.Follows(ctx, roots.Answer) {
		return nil, 0, errPrimaryLost
	}
	return list, active, nil
}

// due tells whether the primary datacenter has other roots or another trust domain by now, or half of the intermediate
// certificate's life is over.
func due(a *catalog.Authority, roots []*catalog.Root) bool {
	return halfOver(a.IntermediateCert) || !slices.EqualFunc(a.Roots, roots, func(own, other *catalog.Root) bool {
		return own.ID == other.ID && own.Active == other.Active && own.ExternalTrustDomain == other.ExternalTrustDomain
	})
}

// halfOver tells whether a certificate has to be renewed.
func halfOver(text string) bool {
	cert, err := ca.Parse([]byte(text))
	return err != nil || time.Now().After(cert.NotBefore.Add(cert.NotAfter.Sub(cert.NotBefore)/2))
}

// renew gets a new intermediate certificate from the primary datacenter.
func (k *Keeper) renew(ctx context.Context, a *catalog.Authority, now *catalog.AuthorityConfig, p provider,
	roots []*catalog.Root, active int) error {
	root := *roots[active]
	own, err := p.request(ctx, keyBelow(&root))
	if err != nil {
		return err
	}
	signed, err := k.askPrimary(ctx, &wire.Request{Procedure: &wire.SignAuthority{Signing: &wire.Signing{
		Request: string(own.Cert), Subject: k.cfg.Datacenter}}})
	if err != nil {
		return err
	}
	next := catalog.Authority{}
	if a != nil {
		next.RaftIndex = a.RaftIndex
	}
	config := *now
	config.ClusterID = root.ExternalTrustDomain
	next.ID, next.Config, next.RootCert = config.ClusterID, &config, root.RootCert
	next.IntermediateCert, _, _ = strings.Cut(signed.Reply.Certificate, certEnd)
	next.IntermediateCert += certEnd
	if next.PrivateKey, err = p.install(ctx, next.ID, next.IntermediateCert, own.Key); err != nil {
		return err
	}
	root.IntermediateCerts = append([]string{next.IntermediateCert}, root.IntermediateCerts...)
	next.Roots = slices.Clone(roots)
	next.Roots[active] = &root
	if err := k.write(ctx, &next); err != nil {
		return err
	}
	k.cfg.Log.Info("authority: received an intermediate certificate from the primary datacenter", "root", root.ID)
	return nil
}

const certEnd = "-----END CERTIFICATE-----\n"

func (k *Keeper) askPrimary(ctx context.Context, req *wire.Request) (*wire.Response, error) {
	req.Datacenter, req.Token = k.cfg.Primary, k.cfg.Token()
	resp := k.servers.Do(ctx, req)
	if resp.Code != wire.OK {
		return nil, errors.New("primary datacenter: " + cmp.Or(resp.Err, "no answer"))
	}
	return resp, nil
}

// signAuthority certifies the authority of another datacenter.
func (k *Keeper) signAuthority(ctx context.Context, r *wire.Signing) (string, error) {
	a, s, err := k.current(ctx)
	if err != nil {
		return "", err
	}
	if k.cfg.Primary != k.cfg.Datacenter {
		return "", errors.New("this datacenter has no root CA: " +
			"send the request to the primary datacenter, " + k.cfg.Primary)
	}
	p, err := k.provider(s)
	if err != nil {
		return "", err
	}
	return p.delegate(ctx, a, []byte(r.Request), rootName+" "+r.Subject, s.IntermediateCertTTL)
}
