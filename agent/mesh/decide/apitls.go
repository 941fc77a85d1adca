package decide

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// APICertificate is what a port shows to clients that ask for some names. Without a source, it is the gateway's
// certificate of the mesh.
type APICertificate struct {
	Name  string
	Hosts []string // "*" stands for all others

	SDS    *entry.SDS
	Inline *entry.InlineCertificate
	Files  *entry.FileSystemCertificate

	// Rivals are files that may be for some of these hosts. Only the gateway can read the names in them, so it shows the
	// one whose name fits best, and this certificate if none does.
	Rivals []APICertificate
}

// secret is a certificate that an SDS server has for a host name.
type secret struct {
	entry.SDS
	ofRoute bool
}

// secure adds to a port what one of its listeners says about TLS.
func (p *APIPort) secure(g *entry.APIGateway, l *entry.APIListener) {
	t, encrypts := g.TLSOf(l)
	p.Encrypts, p.lacks, p.SDS = p.Encrypts || encrypts, p.lacks || len(t.Certificates) > 0, cmp.Or(p.SDS, t.SDS)
	p.Versions = cmp.Or(p.Versions, t.Versions())
	if host := serverName(cmp.Or(l.Hostname, "*")); t.SDS != nil && p.secrets[host] == nil {
		p.secrets[host] = &secret{SDS: *t.SDS}
	}
}

// name adds the entries with the certificates of a listener. Those that are bound to it exist, so the gateway lacks one
// only if it may not read it.
func (p *APIPort) name(g *state.API, certificates []entry.Reference) {
	for _, ref := range certificates {
		if g.Certificates[ref.Name] != nil && ref.Kind == "inline-certificate" || g.FileCertificates[ref.Name] != nil {
			p.named = append(p.named, ref)
		} else {
			p.problems = append(p.problems, fmt.Errorf("certificate %q of listener %q: %w", ref.Name, p.Name, errUnread))
		}
	}
}

// certify gives a host the certificate of a route, if that has one.
func (p *APIPort) certify(host string, sds *entry.SDS) {
	switch old := p.secrets[serverName(host)]; {
	case sds == nil:
	case old == nil || !old.ofRoute:
		p.secrets[serverName(host)] = &secret{*sds, true}
	case old.SDS != *sds:
		p.problems = append(p.problems, fmt.Errorf("the certificate %q for %q at listener %q: %w", sds.CertResource, host,
			p.Name, errTwoSecrets))
	}
}

// serverName is what clients ask for in TLS if they want a host.
func serverName(host string) string {
	name, _, _ := strings.Cut(host, ":")
	return strings.ToLower(name)
}

// certified lists the certificates of a port. Each one is for the hosts that have it from an SDS server, or for the
// names in it. A single certificate is for all clients.
func (p *APIPort) certified(g *state.API) {
	if !p.Encrypts && len(p.named)+len(p.secrets) == 0 {
		return
	}
	taken := map[string]bool{}
	add := func(c APICertificate, hosts ...string) {
		c.Hosts = slices.DeleteFunc(hosts, func(host string) bool {
			was := taken[strings.ToLower(host)]
			taken[strings.ToLower(host)] = true
			return was
		})
		if len(c.Hosts) > 0 {
			p.Certificates = append(p.Certificates, c)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(p.secrets)) {
		add(APICertificate{Name: p.secrets[host].CertResource, SDS: &p.secrets[host].SDS}, host)
	}
	var files []APICertificate
	for _, ref := range p.named {
		c := APICertificate{Name: ref.Name}
		var hosts []string
		if e := g.Certificates[ref.Name]; e != nil && ref.Kind == "inline-certificate" {
			c.Inline, hosts = e, namesIn(e.Certificate)
		} else {
			c.Files = g.FileCertificates[ref.Name]
			if !slices.ContainsFunc(files, func(f APICertificate) bool { return f.Name == c.Name }) {
				files = append(files, c)
			}
		}
		if len(hosts) == 0 || len(p.named) == 1 && !taken["*"] {
			hosts = []string{"*"}
		}
		if hosts[0] == "*" && taken["*"] && (c.Files == nil || p.secrets["*"] != nil) {
			p.problems = append(p.problems, fmt.Errorf("certificate %q of listener %q: %w", ref.Name, p.Name, errNoNames))
		}
		add(c, hosts...)
	}
	for i := range p.Certificates {
		p.Certificates[i].compete(files)
	}
	add(APICertificate{Name: "default", SDS: p.SDS}, "*")
}

// compete lets files take hosts from a certificate that has them only by a wildcard. One of an SDS server keeps all.
func (c *APICertificate) compete(files []APICertificate) {
	if c.SDS == nil && slices.ContainsFunc(c.Hosts, func(host string) bool { return strings.HasPrefix(host, "*") }) {
		c.Rivals = slices.DeleteFunc(slices.Clone(files), func(f APICertificate) bool {
			return c.Files != nil && f.Name == c.Name
		})
	}
}

var (
	errNoCertificate = errors.New("none of its certificates exists, " +
		"and without them it would accept plaintext requests: write their config entries")
	errUnread  = errors.New("the gateway cannot read its config entry: the token needs mesh:read")
	errNoNames = errors.New("it has no DNS names, and the listener already has a default certificate: " +
		"remove one of them")
	errTwoSecrets = errors.New("another route has a different certificate for that host: give both the same one")
)

// namesIn are the DNS names in the first certificate of a chain.
func namesIn(chain string) []string {
	block, _ := pem.Decode([]byte(chain))
	if block == nil {
		return nil
	}
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return c.DNSNames
}
