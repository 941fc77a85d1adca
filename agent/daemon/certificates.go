package daemon

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/internal/expiry"
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// certificates are those that this agent depends on: its own and those of its services. A server adds those of the
// authority and of gateways, if its state can tell.
func (a *Agent) certificates(ctx context.Context) []expiry.Certificate {
	all := a.leafs.InUse()
	for _, own := range a.certs.InUse() {
		c := expiry.Of(expiry.Agent, own.For, a.cfg.Node.Name, own.Cert)
		c.Path, c.AutoRenewable = own.File, own.File == ""
		all = append(all, c)
	}
	if !a.cfg.Node.Server {
		return all
	}
	for _, root := range ownState[*catalog.Root](ctx, a, &catalog.RootsQuery{}) {
		if root.Active {
			all = append(all, authorityOf(root)...)
		}
	}
	for _, e := range ownState[*catalog.ConfigEntry](ctx, a, &catalog.ConfigEntriesQuery{Kind: "inline-certificate"}) {
		if inline, ok := e.Entry().(*entry.InlineCertificate); ok {
			if cert, err := ca.Parse([]byte(inline.Certificate)); err == nil {
				all = append(all, expiry.Of(expiry.Gateway, "inline", e.Name, cert))
			}
		}
	}
	return all
}

// ownState reads a list from the state of this server; nil: it cannot tell soon.
func ownState[T any](ctx context.Context, a *Agent, q catalog.Query) []T {
	resp := a.runner.Do(ctx, &wire.Request{Trusted: true, Timeout: time.Second,
		Read: &wire.Read{Query: q, Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return nil
	}
	return resp.Answer.Value.([]T)
}

// authorityOf is a root, and the certificate that signs in its place, if there is one. That comes first. The others are
// roots that earlier roots have signed: nobody renews those, and they go with these roots.
func authorityOf(root *catalog.Root) []expiry.Certificate {
	cert, err := ca.Parse([]byte(root.RootCert))
	if err != nil {
		return nil
	}
	all := []expiry.Certificate{expiry.Of(expiry.Authority, expiry.Root, root.Name, cert)}
	first, err := ca.Parse([]byte(strings.Join(root.IntermediateCerts, "")))
	if err != nil || bytes.Equal(first.RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo) {
		return all
	}
	signer := expiry.Of(expiry.Authority, expiry.Intermediate, root.Name, first)
	signer.AutoRenewable = true
	return append(all, signer)
}

// Certificates implements endpoint.Agent.
func (c *authorizedAgent) Certificates(ctx context.Context) (expiry.Report, error) {
	if err := c.needAgent(ctx, acl.Read); err != nil {
		return expiry.Report{}, err
	}
	return c.agent.cfg.Expiry.Judge(c.agent.certificates(ctx), time.Now()), nil
}

var severities = map[string]hclog.Level{expiry.Info: hclog.Info, expiry.Warning: hclog.Warn,
	expiry.Critical: hclog.Error}

// watchCertificates tells in the log of those that end soon.
func (a *Agent) watchCertificates() {
	reminder := expiry.Reminder{Config: a.cfg.Expiry}
	for pause := time.Second; ; pause = min(2*pause, time.Minute) { // the authority of a new cluster comes soon
		for _, c := range reminder.Due(a.certificates(a.ctx), time.Now()) {
			what := "expires soon"
			if c.SecondsRemaining <= 0 {
				what = "has expired"
			}
			a.log.Log(severities[c.Severity], fmt.Sprintf("agent: a certificate %s: %s", what, c.Remedy()),
				"severity", c.Severity, "certificate", c.ID, "expiration", c.NotAfter.UTC(), "days_remaining", c.DaysRemaining)
		}
		select {
		case <-a.ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// bareGauges had no labels at first. A statsd would put these into their names, so it gets none.
var bareGauges = []string{"agent.tls.cert.expiry", "agent.tls.cert.lifetime", "mesh.active-root-ca.expiry",
	"mesh.active-signing-ca.expiry"}

// certificates tells when these end, with Consul's labels.
func (r *reports) certificates(ctx context.Context, set telemetry.Set) {
	place := func(more ...string) []telemetry.Label {
		all := []telemetry.Label{r.here(), {Name: "partition", Value: "default"}}
		for i := 0; i < len(more); i += 2 {
			all = append(all, telemetry.Label{Name: more[i], Value: more[i+1]})
		}
		return all
	}
	if end, whole := r.agent.certs.Validity(); !end.IsZero() {
		node := place("node", r.agent.cfg.Node.Name)
		set("agent.tls.cert.expiry", "Seconds until the agent's certificate expires.", time.Until(end).Seconds(), node...)
		set("agent.tls.cert.lifetime", "Total validity period of the agent's certificate, in seconds.", whole.Seconds(),
			node...)
	}
	if r.agent.keeper != nil {
		var t wire.CATrouble
		if last := r.agent.caTrouble.Load(); last != nil && r.agent.runner.Leads() {
			t = *last
		}
		set("mesh.ca.cannot_sign", "1 at the leader if the mesh CA cannot sign leaf certificates, else 0.",
			one(t.CannotSign))
		set("mesh.ca.cannot_renew", "1 at the leader if the mesh CA signs, but cannot renew its intermediate, else 0.",
			one(t.Reason != "" && !t.CannotSign))
	}
	var signing []float64
	limited := 0
	for _, c := range r.agent.certificates(ctx) {
		switch left := time.Until(c.NotAfter).Seconds(); c.Type {
		case expiry.Authority:
			if signing = append(signing, left); c.Subtype == expiry.Root {
				set("mesh.active-root-ca.expiry",
					"Seconds until the active root certificate of the mesh CA expires.", left, r.here())
			}
		case expiry.Gateway:
			set("mesh.inline-certificate.expiry",
				"Seconds until the certificate in an inline-certificate config entry expires.", left,
				place("name", c.Name)...)
		case expiry.Leaf:
			service, reason := place("namespace", "default", "service", c.Name, "kind", c.Subtype), "none"
			if f := c.RenewalFailure; f != nil {
				reason, limited = f.Reason, max(limited, f.RateLimits)
			}
			set("leaf-certs.cert_expiry",
				"Seconds until the leaf certificate of a service on this agent expires.", left, service...)
			set("leaf-certs.cert_renewal_failure", "1 if the last renewal of a leaf certificate failed, else 0.",
				one(c.RenewalFailure != nil), append(service, telemetry.Label{Name: "reason", Value: reason})...)
		}
	}
	set("leaf-certs.consecutive_rate_limit_errors",
		"Highest number of consecutive rate-limited renewals of any leaf certificate.",
		float64(limited))
	if len(signing) > 0 {
		set("mesh.active-signing-ca.expiry", "Seconds until the first certificate in the mesh CA's signing chain expires.",
			slices.Min(signing), r.here())
	}
}
