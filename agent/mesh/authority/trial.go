package authority

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/agent/mesh/authority/vault"
	"concord/catalog"
	"concord/internal/ca"
)

// OpenSSL refuses shorter RSA keys by default, and Go's TLS refuses a chain with a longer one.
const minRSA, maxRSA = 2048, 8192

// try signs a leaf with the keys of a new root, and returns it. It fails if services would refuse such leaves, as they
// do for the root's constraints, uses or times. A root that the cluster already has is never tried.
func try(ctx context.Context, p provider, own keys, root *catalog.Root) (string, error) {
	if bits := root.PrivateKeyBits; root.PrivateKeyType == ca.RSA && (bits < minRSA || bits > maxRSA) {
		return "", fmt.Errorf("%w: its RSA key has %d bits: use one of %d to %d bits", errRoot, bits, minRSA, maxRSA)
	}
	trial, err := trialOrder(root.ExternalTrustDomain)
	if err != nil {
		return "", err
	}
	leaf, err := p.sign(ctx, own.authority(root.ExternalTrustDomain), trial.Request, trial.Leaf)
	if err != nil {
		return "", err
	}
	if err := ca.Verify(string(leaf)+own.intermediate, own.root, time.Now()); err != nil {
		return "", fmt.Errorf("%w: services would refuse the certificates that it signs: %w", errRoot, err)
	}
	return string(leaf), nil
}

// trialOrder asks for a leaf whose key nobody keeps.
func trialOrder(cluster string) (vault.Order, error) {
	request, err := ca.Request(ca.KeyKind{})
	uri := Service{TrustDomain(cluster), "default", "trial", "trial"}.URI()
	return vault.Order{Request: request.Cert,
		Leaf: ca.Leaf{URIs: []*url.URL{uri}, Server: true, Client: true, Valid: time.Hour}}, err
}

// tryRotation tells why some services would refuse a leaf of the next root while it replaces the active one.
func (k *Keeper) tryRotation(ctx context.Context, leaf string, active, next *catalog.Root) error {
	known, err := k.datacenters(ctx)
	if err != nil {
		return err
	}
	cert, err := ca.Parse([]byte(next.RootCert))
	if err != nil {
		return err
	}
	if cert.MaxPathLenZero && slices.ContainsFunc(known, func(dc string) bool { return dc != k.cfg.Datacenter }) {
		return errors.New("the new root has a path length of 0, so it cannot certify secondary datacenters: " +
			"use another root, or ForceWithoutCrossSigning if no other datacenter uses this CA")
	}
	if expired(active) {
		return nil
	}
	return crossSignError(ca.Verify(leaf+strings.Join(next.IntermediateCerts, ""), active.RootCert, time.Now()))
}

func expired(r *catalog.Root) bool { return time.Now().After(r.NotAfter) }

func crossSignError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the current root cannot cross-sign the new one: %w; with ForceWithoutCrossSigning, "+
		"services may reject each other until all have the new root", err)
}
