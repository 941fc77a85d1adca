package admission

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/internal/ca"
	"concord/internal/sys/durable"
)

// lifetime is that of the CA, and so of the servers' certificates. The key of the CA lies beside these, so they would
// be no safer if they expired sooner.
const lifetime = 10 * 365 * ca.Day

// Subject is what a server's certificate has to name.
type Subject struct {
	Node, Datacenter, Domain string
	Addresses                []netip.Addr // unset and unspecified ones are skipped
}

// Certify issues a server a new certificate, unless its files have a valid one for the subject. It tells whether it did.
// A client agent needs none.
func (f Folder) Certify(s Subject) (issued bool, err error) {
	m, err := f.Member()
	if err != nil || m == nil || m.Server == nil {
		return false, err
	}
	return f.certify(m, s)
}

func (f Folder) certify(m *Member, s Subject) (issued bool, err error) {
	authority, err := ca.Load(ca.Pair{Cert: []byte(m.Authority), Key: []byte(m.Server.AuthorityKey)})
	if err != nil {
		return false, f.unusableMember(fmt.Errorf("the cluster's agent CA: %w", err))
	}
	root, err := ca.Parse([]byte(m.Authority))
	if err != nil {
		return false, err
	}
	leaf := s.leaf()
	had, unusable := tls.LoadX509KeyPair(f.Certificate(), f.Key())
	if unusable == nil && serves(had.Leaf, root, &leaf) {
		return false, nil
	}
	// It is valid as long as the CA, so that no agent refuses it because this server's clock is ahead.
	leaf.Valid = root.NotAfter.Sub(root.NotBefore)
	var pair ca.Pair
	if unusable == nil { // With the same key only one file changes, so no crash can leave two that do not match.
		pair.Cert, err = signFor(authority, &had, leaf, root.NotBefore)
	} else if pair, err = authority.Issue(leaf, root.NotBefore); err == nil {
		err = durable.WriteFile(f.Key(), pair.Key)
	}
	if err == nil {
		err = durable.WriteFile(f.Certificate(), pair.Cert)
	}
	return err == nil, err
}

// prefix begins the name of all servers of the datacenter, whatever their domain is.
func (s *Subject) prefix() string { return "server." + s.Datacenter + "." }

func (s *Subject) leaf() ca.Leaf {
	name := s.prefix() + strings.Trim(s.Domain, ".")
	l := ca.Leaf{CommonName: name, DNS: []string{name, s.Node + "." + name, "localhost"}, Server: true, Client: true}
	for _, ip := range slices.Concat(s.Addresses, []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}) {
		if ip = ip.Unmap().WithZone(""); ip.IsValid() && !ip.IsUnspecified() && !slices.Contains(l.IPs, ip) {
			l.IPs = append(l.IPs, ip)
		}
	}
	return l
}

// serves tells whether a certificate is from the CA, is valid now, and has all names and addresses of a leaf.
func serves(cert, root *x509.Certificate, l *ca.Leaf) bool {
	now := time.Now()
	lacksName := func(name string) bool { return !slices.Contains(cert.DNSNames, name) }
	lacksIP := func(ip netip.Addr) bool { return !slices.ContainsFunc(cert.IPAddresses, net.IP(ip.AsSlice()).Equal) }
	return cert.CheckSignatureFrom(root) == nil && !now.Before(cert.NotBefore) && now.Before(cert.NotAfter) &&
		!slices.ContainsFunc(l.DNS, lacksName) && !slices.ContainsFunc(l.IPs, lacksIP)
}

// signFor returns a certificate for the key of another, as PEM.
func signFor(authority *ca.Authority, had *tls.Certificate, l ca.Leaf, from time.Time) ([]byte, error) {
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, had.PrivateKey)
	if err != nil {
		return nil, err
	}
	return authority.Sign(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request}), l, from)
}
