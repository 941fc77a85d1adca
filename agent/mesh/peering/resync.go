package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/agent/internal/telemetry"
	"concord/catalog"
)

// A new connection sends everything again. So a link resynchronises by ending.
var (
	errRestored = errors.New("this cluster was restored from a snapshot, so both sides send their services again")
	errDiverged = errors.New("the imported services differ from what the other cluster sent, so it sends them again")
)

// compareBeats is how many heartbeats pass between two comparisons.
const compareBeats = 20

var repairs = telemetry.NewCounter("peering.repaired",
	"Imported services and trust bundles that differed from what the peer had sent, and were fetched again.")

// compare checks now and then that the state still has what the other cluster sent. That cluster reads each of its
// services again as often (link.follow), so the two checks cover the whole way and send nothing.
func (l *link) compare(ctx context.Context, s *shown) error {
	if time.Since(s.compared) < compareBeats*l.k.cfg.Beat {
		return nil
	}
	s.compared = time.Now()
	kept, _, err := read[[]*catalog.Imported](ctx, l.k, &catalog.ImportedQuery{Peer: l.name})
	if err != nil {
		return err
	}
	trusts, _, err := read[[]*catalog.Trust](ctx, l.k, &catalog.TrustQuery{Peer: l.name})
	if err != nil {
		return err
	}
	differing := len(s.digests)
	for _, i := range kept {
		if sent, known := s.digests[strings.ToLower(i.Service)]; !known {
			differing++
		} else if sent == i.Digest {
			differing--
		}
	}
	if s.trust.Domain != "" && (len(trusts) != 1 || !slices.Equal(trusts[0].Roots, s.trust.Roots)) {
		differing++
	}
	if differing == 0 {
		return nil
	}
	repairs.Add(differing)
	l.k.cfg.Log.Warn("peering: repairing records that differ from what the other cluster sent", "peer", l.name,
		"records", differing)
	return errDiverged
}

// certifies tells whether a certificate still leads to a root of this cluster: a restore may have brought another
// authority. If the roots cannot be read, no better certificate can be signed either. k.signing is held.
func (k *Keeper) certifies(ctx context.Context, cert *tls.Certificate) bool {
	domain, roots, err := k.identity(ctx)
	authority := domain + strings.Join(roots, "")
	if err != nil || authority == k.verified {
		return true
	}
	opts := x509.VerifyOptions{DNSName: k.serverName(domain), Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, pem := range roots {
		opts.Roots.AppendCertsFromPEM([]byte(pem))
	}
	for _, der := range cert.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			opts.Intermediates.AddCert(c)
		}
	}
	if _, err := cert.Leaf.Verify(opts); err != nil {
		k.verified = ""
		return false
	}
	k.verified = authority
	return true
}
