package catalog

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Trust is what proves that a service is in a certain other cluster.
type Trust struct {
	Peer       string // the name of the other cluster here
	Datacenter string
	Domain     string   // what its certificates have in common
	Roots      []string // certificates, each in PEM
	// NameThere is the name of this cluster in the other one; empty: that did not say.
	NameThere string `json:",omitempty"`
}

// ServerName is what a client asks for in TLS (SNI) to reach a service of the other cluster. Its mesh gateways know by
// that where a connection goes. Empty: there are none that do.
func (t *Trust) ServerName(service string) string {
	if t.NameThere == "" {
		return ""
	}
	return PeerServerName(service, t.NameThere, t.Domain)
}

// PeeringServer is the name in the certificates that servers show to peers.
func PeeringServer(datacenter, trustDomain string) string {
	return "server." + datacenter + ".peering." + trustDomain
}

// PeerServerName is the name by which a peer asks for a service of the cluster with that trust domain.
func PeerServerName(service, peer, trustDomain string) string {
	return strings.ToLower(service) + ".default.default." + peer + ".external." + trustDomain
}

func (t *Trust) Fields(c *field.Coder) {
	c.String(&t.Peer)
	c.String(&t.Datacenter)
	c.String(&t.Domain)
	c.Strings(&t.Roots)
	c.Rare()
	c.String(&t.NameThere)
}

// Bounds of what another cluster says about its certificates. So it fits into the record of the peering.
const (
	maxTrustRoots = 16
	maxTrust      = 64 << 10 // bytes
	maxDomain     = 255
)

var trustDomain = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$`)

var errTrust = fmt.Errorf("a peer needs a trust domain, and 1 to %d root certificates in PEM with at most %d bytes",
	maxTrustRoots, maxTrust)

// WriteTrust replaces the trust domain and the root certificates of another cluster. It has no effect if the peering is
// another one by now. Its name, datacenter and version stay the same.
type WriteTrust struct {
	PeeringID string
	Trust     Trust
}

func (w *WriteTrust) Fields(c *field.Coder) {
	c.String(&w.PeeringID)
	c.Record(&w.Trust)
}

func (w *WriteTrust) validate() error {
	t := &w.Trust
	if t.NameThere != "" && CheckPeerName(t.NameThere) != nil {
		return CheckPeerName(t.NameThere)
	}
	if len(t.Domain) > maxDomain || !trustDomain.MatchString(t.Domain) || len(t.Roots) == 0 ||
		len(t.Roots) > maxTrustRoots || len(strings.Join(t.Roots, "")) > maxTrust {
		return errTrust
	}
	return nil
}

// prepare looks at the certificates. Only the leader does that, because releases may differ in what they can read.
func (w *WriteTrust) prepare() error {
	for _, root := range w.Trust.Roots {
		for rest, more := []byte(root), true; more; more = len(bytes.TrimSpace(rest)) > 0 { // it may have its chain
			var block *pem.Block
			if block, rest = pem.Decode(rest); block == nil {
				return errTrust
			}
			if cert, err := x509.ParseCertificate(block.Bytes); err != nil || !cert.IsCA {
				return errors.Join(errTrust, err)
			}
		}
	}
	return nil
}

func (*WriteTrust) home() Home { return HomeHere }

func (*WriteTrust) permit(*applier, *Rights) error { return errLeaderOnly }

// apply refuses a trust domain that has an owner. Otherwise, a peer could take the names of another one's services.
func (w *WriteTrust) apply(a *applier) Result {
	p := a.peering(w.Trust.Peer)
	if p == nil || p.ID != w.PeeringID || p.State == PeeringTerminated {
		return Result{}
	}
	domain := strings.ToLower(w.Trust.Domain)
	if domain == strings.ToLower(a.trustDomain()) {
		return Result{Err: "the peer names the trust domain of this cluster: " + domain}
	}
	for _, other := range a.peerings() {
		if other.Name != p.Name && other.TrustDomain == domain {
			return Result{Err: fmt.Sprintf("the peering %q has the trust domain %s already: delete one of the two", other.Name,
				domain)}
		}
	}
	if p.TrustDomain == domain && slices.Equal(p.TrustRoots, w.Trust.Roots) && p.NameThere == w.Trust.NameThere {
		return Result{OK: true}
	}
	p.TrustDomain, p.TrustRoots, p.NameThere = domain, w.Trust.Roots, w.Trust.NameThere
	a.setRecord(key(tablePeerings, p.Name), p)
	a.touch(Topic{Kind: TopicPeerings})
	return Result{OK: true}
}

// TrustQuery tells how to know the services of other clusters: []*Trust. It is about one peer, or about those that may
// use a service of this cluster. Without both, it is about all.
type TrustQuery struct {
	Peer, Service string
	Datacenter    string // this one, which entries may name on their way to the Service
}

func (q *TrustQuery) Fields(c *field.Coder) {
	c.String(&q.Peer)
	c.String(&q.Service)
	c.Rare()
	c.String(&q.Datacenter)
}

func (q *TrustQuery) topics() []Topic {
	list := []Topic{{Kind: TopicPeerings}, topicEntry(kindExported, "default")}
	if q.Service != "" {
		for _, kind := range routingKinds {
			list = append(list, Topic{Kind: TopicConfigEntries, Name: kind})
		}
	}
	return list
}

func (*TrustQuery) effort() Effort { return Light }

// redact shows who may use a service to the service. Each service may call a peer.
func (q *TrustQuery) redact(s *redactor, v any) any {
	if q.Service != "" {
		return s.demand(v, acl.Service, acl.Write, q.Service)
	}
	if !s.may.AllowsAny(acl.Need{Resource: acl.Service, Access: acl.Write}) {
		return s.demand(v, acl.Peering, acl.Read, "")
	}
	return v
}

func (q *TrustQuery) run(r *reader) Answer {
	names := []string{q.Peer}
	switch {
	case q.Peer == "" && q.Service == "":
		names = nil
		for _, p := range r.peerings() {
			names = append(names, p.Name)
		}
	case q.Service != "":
		names = r.callers(q.Service, q.Datacenter)
	}
	list := []*Trust{}
	for _, name := range names {
		if p := r.peering(name); p != nil && p.TrustDomain != "" {
			list = append(list, &Trust{Peer: p.Name, Datacenter: p.Remote.Datacenter, Domain: p.TrustDomain,
				Roots: p.TrustRoots, NameThere: p.NameThere})
		}
	}
	return r.answer(q, list)
}
