// Package ca is a certificate authority: it makes roots, and signs certificates. The commands `tls ca create` and `tls
// cert create` use it, and so does the authority of a cluster.
//
// It draws keys and serial numbers from the system's secure source. So nothing that is replayed may call it.
package ca

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"net/url"
	"time"
)

// Errors about what users give.
var (
	ErrNoPEM     = errors.New("no PEM-encoded data found")
	ErrNoCA      = errors.New("the certificate is not a CA certificate: use the one from `tls ca create`")
	ErrOtherKey  = errors.New("the key does not belong to the certificate")
	ErrLifetime  = errors.New("a certificate must be valid for at least a day")
	errShort     = errors.New("a certificate must be valid for at least an hour")
	ErrOutlived  = errors.New("the CA certificate has expired: create a new one")
	errLast      = errors.New("the CA certificate has a path length of 0, so it cannot certify another CA")
	errNotSigner = errors.New("the key cannot sign")
)

// Day is the unit in which lifetimes are given.
const Day = 24 * time.Hour

// backdated is how long before its creation a certificate becomes valid, because clocks differ.
const backdated = time.Minute

// Pair is a certificate with its key, both as PEM.
type Pair struct{ Cert, Key []byte }

// Root describes an authority.
type Root struct {
	// CommonName is the name of the authority. The serial number follows it.
	CommonName string
	// URI identifies the cluster, as SPIFFE has it; nil: none.
	URI *url.URL
	// Only are the domains that the authority may sign for; none: all.
	Only  []string
	Valid time.Duration
	// Key is the kind of its key, unless Given has one in PEM.
	Key   KeyKind
	Given []byte
}

// Leaf describes a certificate to sign.
type Leaf struct {
	CommonName string
	DNS        []string
	IPs        []netip.Addr
	URIs       []*url.URL
	// Server and Client say what the certificate is for. Neither: anything.
	Server, Client bool
	Valid          time.Duration
}

// Authority signs certificates.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// New makes an authority with a key of its own.
func New(r Root, now time.Time) (*Authority, Pair, error) {
	if r.Valid < Day {
		return nil, Pair{}, ErrLifetime
	}
	key, err := r.key()
	if err != nil {
		return nil, Pair{}, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, Pair{}, err
	}
	id, err := keyID(key.Public())
	if err != nil {
		return nil, Pair{}, err
	}
	t := &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: fmt.Sprintf("%s %s", r.CommonName,
		serial)},
		NotBefore: now.Add(-backdated), NotAfter: now.Add(r.Valid), BasicConstraintsValid: true, IsCA: true,
		KeyUsage:     x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		SubjectKeyId: id, AuthorityKeyId: id,
		PermittedDNSDomainsCritical: len(r.Only) > 0, PermittedDNSDomains: r.Only}
	if r.URI != nil {
		t.URIs = []*url.URL{r.URI}
	}
	a := &Authority{cert: t, key: key}
	p, err := a.pair(t, key)
	if err != nil {
		return nil, Pair{}, err
	}
	a, err = Load(p)
	return a, p, err
}

// Load reads an authority.
func Load(p Pair) (*Authority, error) {
	cert, err := Parse(p.Cert)
	if err != nil {
		return nil, err
	}
	if !cert.IsCA {
		return nil, ErrNoCA
	}
	key, err := parseKey(p.Key)
	if err != nil {
		return nil, err
	}
	if own, ok := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); !ok || !own.Equal(key.Public()) {
		return nil, ErrOtherKey
	}
	return &Authority{cert: cert, key: key}, nil
}

// Prove signs a digest that is no certificate. The text behind it must never look like one.
func (a *Authority) Prove(digest []byte, kind crypto.Hash) ([]byte, error) {
	return a.key.Sign(rand.Reader, digest, kind)
}

// Issue makes a certificate with a key of its own. It ends with that of the authority at the latest.
func (a *Authority) Issue(l Leaf, now time.Time) (Pair, error) {
	key, err := KeyKind{}.make()
	if err != nil {
		return Pair{}, err
	}
	t, err := a.template(&l, key.Public(), now)
	if err != nil {
		return Pair{}, err
	}
	return a.pair(t, key)
}

// Sign makes a certificate for the key of a request. Only the leaf says what is in it, whatever the request asks for.
func (a *Authority) Sign(request []byte, l Leaf, now time.Time) ([]byte, error) {
	asked, err := keyOf(request)
	if err != nil {
		return nil, err
	}
	t, err := a.template(&l, asked, now)
	if err != nil {
		return nil, err
	}
	return a.sign(t, asked)
}

// keyOf is the key of a request. Its sender has the private part.
func keyOf(request []byte) (crypto.PublicKey, error) {
	block, _ := pem.Decode(request)
	if block == nil {
		return nil, fmt.Errorf("certificate signing request: %w", ErrNoPEM)
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	return csr.PublicKey, csr.CheckSignature()
}

// Request makes a key, and a request for a certificate of it. The pair has the request in place of the certificate.
func Request(kind KeyKind) (Pair, error) {
	key, err := kind.make()
	if err != nil {
		return Pair{}, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return Pair{}, err
	}
	secret, err := encodeKey(key)
	return Pair{Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), Key: secret}, err
}

// template is the certificate of a leaf for a key.
func (a *Authority) template(l *Leaf, key crypto.PublicKey, now time.Time) (*x509.Certificate, error) {
	switch {
	case l.Valid < time.Hour:
		return nil, errShort
	case !now.Before(a.cert.NotAfter):
		return nil, ErrOutlived
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	id, err := keyID(key)
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: l.CommonName}, DNSNames: l.DNS,
		URIs:      l.URIs,
		NotBefore: now.Add(-backdated), NotAfter: now.Add(l.Valid), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment, SubjectKeyId: id}
	if t.NotAfter.After(a.cert.NotAfter) {
		t.NotAfter = a.cert.NotAfter
	}
	if l.Server {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if l.Client {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, ip := range l.IPs {
		t.IPAddresses = append(t.IPAddresses, ip.AsSlice())
	}
	return t, nil
}

// pair signs a certificate for an own key.
func (a *Authority) pair(t *x509.Certificate, key crypto.Signer) (Pair, error) {
	cert, err := a.sign(t, key.Public())
	if err != nil {
		return Pair{}, err
	}
	secret, err := encodeKey(key)
	return Pair{Cert: cert, Key: secret}, err
}

func (a *Authority) sign(t *x509.Certificate, key crypto.PublicKey) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, key, a.key)
	if err != nil {
		return nil, err
	}
	return encodeCertificate(der), nil
}

// newSerial is a random number, because two authorities must not have the same one.
func newSerial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 128))
}

func keyID(key crypto.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(der)
	return sum[:], nil
}
