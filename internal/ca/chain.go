package ca

import (
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"time"
)

// CrossSign certifies a copy of another root. So who trusts only this authority also trusts what the other one signs,
// if it gets this certificate with it. Verifiers find the copy by the exact name and key ID of the original
// (RFC 5280, 4.2.1.2).
func (a *Authority) CrossSign(root []byte, now time.Time) ([]byte, error) {
	t, err := Parse(root)
	if err != nil {
		return nil, err
	}
	// These are about the original's issuer.
	t.SignatureAlgorithm, t.OCSPServer, t.IssuingCertificateURL, t.CRLDistributionPoints = 0, nil, nil, nil
	return a.certify(t, now)
}

// Delegate makes an authority below this one, for the key of a request. It ends with this one at the latest.
func (a *Authority) Delegate(request []byte, name string, valid time.Duration, now time.Time) ([]byte, error) {
	key, err := keyOf(request)
	if err != nil {
		return nil, err
	}
	id, err := keyID(key)
	if err != nil {
		return nil, err
	}
	return a.certify(&x509.Certificate{Subject: pkix.Name{CommonName: name}, URIs: a.cert.URIs, PublicKey: key,
		SubjectKeyId: id, NotAfter: now.Add(valid), BasicConstraintsValid: true, IsCA: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature}, now)
}

// certify signs the certificate of another authority.
func (a *Authority) certify(t *x509.Certificate, now time.Time) (_ []byte, err error) {
	switch {
	case !now.Before(a.cert.NotAfter):
		return nil, ErrOutlived
	case a.cert.MaxPathLenZero:
		return nil, errLast
	}
	if t.SerialNumber, err = newSerial(); err != nil {
		return nil, err
	}
	if t.NotBefore = now.Add(-backdated); t.NotAfter.After(a.cert.NotAfter) {
		t.NotAfter = a.cert.NotAfter
	}
	t.AuthorityKeyId = a.cert.SubjectKeyId // Go sets it only if the two have different names
	return a.sign(t, t.PublicKey)
}

// Parse reads the first certificate of a PEM text.
func Parse(text []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("certificate: %w", ErrNoPEM)
	}
	return x509.ParseCertificate(block.Bytes)
}

// KindOf is the kind of a certificate's key.
func KindOf(cert *x509.Certificate) KeyKind { return kindOf(cert.PublicKey) }

// FingerprintOf is the SHA-1 of a certificate, by which Consul calls roots.
func FingerprintOf(cert *x509.Certificate) string {
	sum := sha1.Sum(cert.Raw)
	return Hex(sum[:])
}

// Hex writes bytes as certificates show them: "0a:1b".
func Hex(p []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% x", p), " ", ":")
}
