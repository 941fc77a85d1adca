package authority

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/time/rate"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// Certify carries out a procedure at the leader.
func (k *Keeper) Certify(ctx context.Context, p wire.Procedure) *wire.Response {
	var cert string
	err := errors.New("a certificate signing request needs a key and a name")
	switch p := p.(type) {
	case *wire.SignLeaf:
		if p.Signing != nil {
			cert, err = k.signLeaf(ctx, p.Signing)
		}
	case *wire.SignAuthority:
		if p.Signing != nil {
			cert, err = k.signAuthority(ctx, p.Signing)
		}
	case *wire.ConfigureAuthority:
		if p.Config != nil {
			err = k.configure(ctx, *p.Config)
		}
	}
	switch {
	case errors.Is(err, ErrRate):
		return &wire.Response{Code: wire.Busy, Err: err.Error()}
	case err != nil:
		return wire.ResponseOf(err)
	}
	return &wire.Response{Reply: &wire.Reply{Certificate: cert}}
}

// errNoSubject has Consul's words.
var errNoSubject = errors.New("URI must be either service, agent, server, or kind")

// checkSubject tells why no certificate can name a service.
func checkSubject(service string) error {
	switch {
	case service == "":
		return errNoSubject
	case !utf8.ValidString(service):
		return fmt.Errorf("the service name %q is not valid UTF-8", service)
	}
	return nil
}

func (k *Keeper) signLeaf(ctx context.Context, s *wire.Signing) (string, error) {
	if err := checkSubject(s.Subject); err != nil {
		return "", err
	}
	names, err := k.gatewayNames(ctx, s.Subject)
	if err != nil {
		return "", err
	}
	return k.sign(ctx, []byte(s.Request), func(trustDomain string) ca.Leaf {
		uri := Service{trustDomain, "default", k.cfg.Datacenter, s.Subject}.URI()
		return ca.Leaf{URIs: []*url.URL{uri}, DNS: names, Server: true, Client: true}
	})
}

// gatewayNames are the DNS names by which clients outside the mesh know a service: none, unless it is an ingress
// gateway that encrypts. An operator says which, so that no service can pass for another.
func (k *Keeper) gatewayNames(ctx context.Context, service string) ([]string, error) {
	q := &catalog.ConfigEntriesQuery{Kind: catalog.KindIngressGateway, Name: service, One: true}
	resp := k.servers.Do(ctx, &wire.Request{Trusted: true, Read: &wire.Read{Query: q, Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return nil, &Refusal{resp}
	}
	list, _ := resp.Answer.Value.([]*catalog.ConfigEntry)
	if len(list) == 0 {
		return nil, nil
	}
	g, _ := list[0].Entry().(*entry.IngressGateway)
	if g == nil {
		return nil, nil
	}
	names, encrypts := g.Names()
	if !encrypts {
		return nil, nil
	}
	for _, domain := range k.cfg.Domains {
		if domain = strings.Trim(domain, "."); domain != "" {
			names = append(names, "*.ingress."+domain, "*.ingress."+k.cfg.Datacenter+"."+domain)
		}
	}
	known, err := k.datacenters(ctx)
	if err != nil {
		return nil, err
	}
	// A stored entry may have such a host. The gateway still needs its certificate for the others.
	return slices.DeleteFunc(names, func(name string) bool {
		refused := k.checkName(name, known, true) != nil
		if refused {
			k.limited.Warn("authority: omitted a host from an ingress gateway's certificate, because it matches a "+
				"name reserved for servers or is not a DNS name: change Hosts in its config entry",
				"gateway", service, "host", name)
		}
		return refused
	}), nil
}

// Sign signs the key of a request. The leaf says what the certificate has, except for its life. It refuses the names of
// servers, whoever asks.
func (k *Keeper) Sign(ctx context.Context, request []byte, leaf func(trustDomain string) ca.Leaf) (string, error) {
	known, err := k.datacenters(ctx)
	if err != nil {
		return "", err
	}
	for _, name := range leaf("").DNS {
		if err := k.checkName(name, known, false); err != nil {
			return "", err
		}
	}
	return k.sign(ctx, request, leaf)
}

// SignServer is Sign for this server's own certificates, which may have any name.
func (k *Keeper) SignServer(ctx context.Context, request []byte, leaf func(domain string) ca.Leaf) (string, error) {
	return k.sign(ctx, request, leaf)
}

// sign does not check names.
func (k *Keeper) sign(ctx context.Context, request []byte, leaf func(domain string) ca.Leaf) (string, error) {
	a, s, err := k.current(ctx)
	if err != nil {
		return "", err
	}
	done, err := k.admit(ctx, s)
	if err != nil {
		return "", err
	}
	defer done()
	p, err := k.provider(s)
	if err == nil {
		err = k.tell(ctx)
	}
	if err != nil {
		return "", err
	}
	l := leaf(TrustDomain(a.ID))
	l.Valid = s.LeafCertTTL
	cert, err := p.sign(ctx, a, request, l)
	return string(cert) + chain(a), err
}

// load is what signs: the root, or an authority below it.
func load(a *catalog.Authority) (*ca.Authority, error) {
	cert := a.RootCert
	if a.IntermediateCert != "" {
		cert = a.IntermediateCert
	}
	return ca.Load(ca.Pair{Cert: []byte(cert), Key: []byte(a.PrivateKey)})
}

// chain are the certificates that go with what the authority signs.
func chain(a *catalog.Authority) string {
	for _, r := range a.Roots {
		if r.Active {
			return strings.Join(r.IntermediateCerts, "")
		}
	}
	return ""
}

// ErrRate refuses a certificate for now.
var ErrRate = errors.New("operation rate exceeded: too many certificate signing requests, try again later")

// longestQueue is how long a request may wait for its turn.
const longestQueue = 500 * time.Millisecond

// admit waits until the limits allow another certificate. Signing takes much processor time, and after a new root all
// services want other certificates.
func (k *Keeper) admit(ctx context.Context, s *Settings) (done func(), err error) {
	if s.CSRMaxConcurrent > 0 { // it replaces the other limit, as in Consul
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.busy >= s.CSRMaxConcurrent {
			return nil, ErrRate
		}
		k.busy++
		return func() {
			k.mu.Lock()
			k.busy--
			k.mu.Unlock()
		}, nil
	}
	limit := rate.Inf
	if s.CSRMaxPerSecond > 0 {
		limit = rate.Limit(s.CSRMaxPerSecond)
	}
	if k.rate.Limit() != limit {
		k.rate.SetLimit(limit)
	}
	ctx, cancel := context.WithTimeout(ctx, longestQueue)
	defer cancel()
	if k.rate.Wait(ctx) != nil {
		return nil, ErrRate
	}
	return func() {}, nil
}
