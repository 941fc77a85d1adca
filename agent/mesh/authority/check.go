package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
)

// check is the leader's step after its election and on its timer. It makes no key and deletes nothing, and what it finds
// stops no signing.
func (k *Keeper) check(ctx context.Context, a *catalog.Authority, p provider) {
	k.health.vault, _ = p.(*inVault)
	if err := p.tend(ctx); err != nil {
		k.limited.Warn("authority: the CA provider reports an error", "error", err)
	}
	if a == nil {
		return
	}
	if a.PrivateKey != "" {
		if k.health.sign = p.probe(ctx, a); k.health.sign != nil {
			k.limited.Warn("authority: the mesh CA cannot sign: repair the provider, or run 'connect ca set-config'",
				"error", k.health.sign)
		}
	}
	// In the last two cases, a renewal takes over whichever root the provider has.
	if active := activeOf(a.Roots); k.cfg.Primary == k.cfg.Datacenter && active != nil &&
		!a.Config.ForceWithoutCrossSigning && !expired(active) {
		if k.health.renew = p.compareRoot(ctx, active.RootCert); k.health.renew != nil {
			k.limited.Warn("authority: the mesh CA cannot renew its intermediate certificate", "error", k.health.renew)
		}
	}
}

// health is what one round of Run has found.
type health struct {
	sign, renew error
	vault       *inVault // that was checked; nil: none
}

// renewed notes the result of the leader's attempt to give the CA a key: its first one, or the next.
func (k *Keeper) renewed(a *catalog.Authority, err error) error {
	switch {
	case errors.Is(err, errRace):
	case a == nil || a.PrivateKey == "":
		k.health.sign = err
	default:
		k.health.renew = err
	}
	return err
}

// maxReason bounds the text of an error that the servers pass on, in characters.
const maxReason = 500

// trouble tells only the worse of the two findings, unless the failed renewal is why the CA cannot sign.
func (h *health) trouble() wire.CATrouble {
	err := cmp.Or(h.sign, h.renew)
	if errors.Is(h.sign, ca.ErrOutlived) && h.renew != nil {
		err = fmt.Errorf("its intermediate certificate has run out, and cannot be renewed: %w", h.renew)
	}
	if err == nil {
		return wire.CATrouble{}
	}
	return wire.CATrouble{CannotSign: h.sign != nil, Reason: fmt.Sprintf("%.*s", maxReason, err)}
}

// electionEvery is how soon a server notices that it has become the leader.
const electionEvery = time.Second

// watchElections signals when this server becomes the leader. Vault's token may be about to expire by then.
func (k *Keeper) watchElections(ctx context.Context, elected chan<- struct{}) {
	for led := k.cfg.Leads(); sleep.For(ctx, electionEvery); {
		leads := k.cfg.Leads()
		if leads && !led {
			signal(elected)
		}
		led = leads
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is signalled already
	}
}
