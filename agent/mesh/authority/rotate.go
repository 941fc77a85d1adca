package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/internal/ca"
)

// configure takes over the configuration of an operator. If it asks for another root, that becomes active.
// It is also the repair of a CA that cannot sign, so it needs neither a key nor valid stored settings.
//
// Services trust all roots, and learn of new ones sooner or later. Until then they trust what the new root signs
// through the old one, which certifies it. The old root stays until all certificates have ended that it signed.
func (k *Keeper) configure(ctx context.Context, config catalog.AuthorityConfig) error {
	if !slices.Contains(Providers, config.Provider) {
		return fmt.Errorf("could not initialize provider: %w", UnknownProvider(config.Provider))
	}
	defer signal(k.wake) // Run may be pausing after a failure that this repairs
	number, err := k.changes.Add(1), errRace
	for attempt := range 3 {
		var a *catalog.Authority
		if a, err = k.stored(ctx); err != nil {
			return err
		}
		was := &catalog.AuthorityConfig{}
		if a != nil {
			if was = a.Config; was == nil {
				return errNone // see adopt
			}
		}
		// This client may have given up, and then its request must not overwrite its next one.
		if attempt > 0 && k.changes.Load() != number {
			return errRace
		}
		next := config
		next.ClusterID = was.ClusterID
		if next.Config, err = keepSecrets(config.Config, was.Config); err != nil {
			return fmt.Errorf("error configuring provider: %w", err)
		}
		s, unknown, parseErr := ParseSettings(next.Provider, next.Config)
		if parseErr == nil && k.cfg.Primary == k.cfg.Datacenter {
			parseErr = s.CheckPrimary()
		}
		if parseErr != nil {
			return fmt.Errorf("error configuring provider: %w", parseErr)
		}
		if len(unknown) > 0 {
			k.cfg.Log.Warn("authority: ignored unknown settings in the CA configuration", "names",
				unknown)
		}
		if err = k.replace(ctx, a, &next, &s); !errors.Is(err, errRace) {
			return err
		}
	}
	return err
}

// replace writes the next configuration, with other keys if that one needs them or the present ones cannot sign.
func (k *Keeper) replace(ctx context.Context, a *catalog.Authority, config *catalog.AuthorityConfig, s *Settings) error {
	p, err := k.provider(s)
	if err == nil {
		err = p.tend(ctx) // it finds a wrong address or token
	}
	if err != nil {
		return fmt.Errorf("error configuring provider: %w", err)
	}
	primary := k.cfg.Primary == k.cfg.Datacenter
	switch {
	case keepsKeys(a, config, s, primary) && p.probe(ctx, a) == nil:
	case !primary:
		list, active, err := k.primaryRoots(ctx, a)
		if err != nil {
			return err
		}
		return k.renew(ctx, a, config, p, list, active)
	case a == nil || a.PrivateKey == "" && activeOf(a.Roots) == nil:
		return k.foundWith(ctx, *config)
	default:
		return k.rotate(ctx, a, config, p, s)
	}
	next := *a
	next.Config, next.Roots = config, slices.Clone(a.Roots)
	i := slices.IndexFunc(next.Roots, func(r *catalog.Root) bool { return r.Active })
	if i < 0 {
		return errNone
	}
	active := *next.Roots[i]
	active.LeafCertTTL = max(active.LeafCertTTL, s.LeafCertTTL)
	next.Roots[i] = &active
	return k.write(ctx, &next)
}

// rotate gives the authority the keys of a provider: a new root, or new keys below the present one.
func (k *Keeper) rotate(ctx context.Context, a *catalog.Authority, config *catalog.AuthorityConfig, p provider,
	s *Settings) error {
	own, err := p.root(ctx, config.ClusterID)
	if err != nil {
		return err
	}
	root, err := describe([]byte(own.root), config.ClusterID, s.LeafCertTTL)
	if err != nil {
		return err
	}
	active, leaf := activeOf(a.Roots), ""
	if active == nil {
		return errNone
	}
	// A failure leaves nothing behind in Vault if it comes before the key.
	between, err := k.bridge(ctx, a, active, root, config.ForceWithoutCrossSigning)
	if err != nil {
		return err
	}
	if own, err = p.complete(ctx, config.ClusterID, own); err != nil {
		return err
	}
	// The leader's own renewals pass the stored configuration, and nobody would see their refusal.
	chosen := config != a.Config && active.ID != root.ID
	if chosen {
		leaf, err = try(ctx, p, own, root)
	} else if config != a.Config {
		err = p.probe(ctx, own.authority(config.ClusterID))
	}
	if err != nil {
		return err
	}
	root.IntermediateCerts = append(own.above(), between...)
	if chosen && !config.ForceWithoutCrossSigning {
		if err := k.tryRotation(ctx, leaf, active, root); err != nil {
			return err
		}
	}
	next := *a
	next.Config, next.Roots = config, nil
	for _, r := range a.Roots {
		old := *r
		if r.Active {
			old.Active, old.RotatedOutAt = false, time.Now()
		}
		if r.ID != root.ID {
			next.Roots = append(next.Roots, &old)
		} else if r.Active {
			root.LeafCertTTL = max(root.LeafCertTTL, r.LeafCertTTL)
		}
	}
	next.Roots = append(next.Roots, root)
	next.PrivateKey, next.RootCert, next.IntermediateCert = own.key, own.root, own.intermediate
	if err := k.write(ctx, &next); err != nil {
		return err
	}
	news := "authority: CA rotated to new root under provider"
	if active.ID == root.ID {
		news = "authority: renewed the intermediate certificate"
	}
	k.cfg.Log.Info(news, "provider", config.Provider, "root", root.ID)
	return nil
}

func same(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }

func sameRoot(a, b string) bool { return ca.First(a) == ca.First(b) }

// bridge are the certificates that lead from the next root to the present one, and on to those before it.
func (k *Keeper) bridge(ctx context.Context, a *catalog.Authority, active, next *catalog.Root, force bool) ([]string,
	error) {
	before := slices.DeleteFunc(slices.Clone(active.IntermediateCerts), func(text string) bool {
		return same(text, a.IntermediateCert)
	})
	switch {
	case active.ID == next.ID:
		return before, nil
	case force || expired(active):
		return nil, nil
	case a.Config.Provider == BuiltIn: // a former secondary datacenter cross-signs with its intermediate
		before = active.IntermediateCerts
	}
	p, _, err := k.configured(a.Config)
	if err != nil {
		return nil, crossSignError(err)
	}
	signer := *a
	signer.RootCert = cmp.Or(a.RootCert, active.RootCert) // an archive of Consul has it only among the roots
	cross, err := p.crossSign(ctx, &signer, []byte(next.RootCert))
	if err != nil {
		return nil, crossSignError(err)
	}
	return append([]string{cross}, before...), nil
}

// late is how long an old root outlives what it signed, because clocks differ.
const late = time.Hour

// prune returns the authority without the roots that have signed nothing that is still valid; nil: they all have.
func prune(a *catalog.Authority, now time.Time) *catalog.Authority {
	next := *a
	keys := map[string]bool{} // that certify something which services may need
	next.Roots = nil
	for _, r := range a.Roots {
		if r.Active || now.Before(r.RotatedOutAt.Add(r.LeafCertTTL+late)) && now.Before(r.NotAfter) {
			next.Roots = append(next.Roots, r)
			keys[r.SigningKeyID] = true
		}
	}
	if len(next.Roots) == len(a.Roots) {
		return nil
	}
	for i, r := range next.Roots {
		own := *r
		own.IntermediateCerts = slices.DeleteFunc(slices.Clone(r.IntermediateCerts), func(text string) bool {
			cert, err := ca.Parse([]byte(text))
			return err != nil || !keys[ca.Hex(cert.AuthorityKeyId)]
		})
		if len(own.IntermediateCerts) == 0 {
			own.IntermediateCerts = nil
		}
		next.Roots[i] = &own
	}
	return &next
}
