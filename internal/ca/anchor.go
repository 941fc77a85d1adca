package ca

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"slices"
	"time"
)

// First is the first certificate of a PEM text, without its chain or anything else. It returns other texts as they are.
func First(text string) string {
	block, _ := pem.Decode([]byte(text))
	if block == nil || block.Type != certificateType {
		return text
	}
	return string(encodeCertificate(block.Bytes))
}

// Verify tells why somebody who trusts only the root would refuse a certificate, of a server or of a client. The text
// has its chain, too.
func Verify(text, root string, now time.Time) error {
	leaf, err := Parse([]byte(text))
	if err != nil {
		return err
	}
	if now.Before(leaf.NotBefore) { // its signer has another clock
		now = leaf.NotBefore
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now}
	o.Roots.AppendCertsFromPEM([]byte(First(root)))
	o.Intermediates.AppendCertsFromPEM([]byte(text))
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		o.KeyUsages = []x509.ExtKeyUsage{use}
		if _, err := leaf.Verify(o); err != nil {
			return err
		}
	}
	return nil
}

// Anchor is a root for verifiers that end a chain only at a self-signed certificate. For an intermediate it is a copy
// that names itself as its issuer, so that its real issuer need not be trusted. The copy's signature is void, which
// does no harm: an anchor is trusted because it is configured (RFC 5280, 6.1). Other texts are returned as they are.
func Anchor(root string) string {
	cert, err := Parse([]byte(root))
	if err != nil || bytes.Equal(cert.RawIssuer, cert.RawSubject) &&
		(len(cert.AuthorityKeyId) == 0 || bytes.Equal(cert.AuthorityKeyId, cert.SubjectKeyId)) {
		return root
	}
	copied, err := SelfIssued(cert, nil)
	if err != nil {
		return root
	}
	return string(copied)
}

// encoded is a certificate as in RFC 5280, 4.1.
type encoded struct {
	Signed struct {
		Version                        int `asn1:"optional,explicit,default:0,tag:0"`
		Serial                         asn1.RawValue
		Algorithm                      pkix.AlgorithmIdentifier
		Issuer, Validity, Subject, Key asn1.RawValue
		IssuerID                       asn1.BitString   `asn1:"optional,tag:1"`
		SubjectID                      asn1.BitString   `asn1:"optional,tag:2"`
		Extensions                     []pkix.Extension `asn1:"omitempty,optional,explicit,tag:3"`
	}
	Algorithm pkix.AlgorithmIdentifier
	Signature asn1.BitString
}

var authorityKeyID = asn1.ObjectIdentifier{2, 5, 29, 35}

// signatures has an algorithm with which each type of key can sign.
var signatures = map[x509.PublicKeyAlgorithm]pkix.AlgorithmIdentifier{
	x509.RSA:     {Algorithm: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 11}, Parameters: asn1.NullRawValue},
	x509.ECDSA:   {Algorithm: asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 2}},
	x509.Ed25519: {Algorithm: asn1.ObjectIdentifier{1, 3, 101, 112}},
}

// SelfIssued copies a certificate, with its subject as its issuer, and with another authority key ID or none. The copy
// has all constraints of the original, and no valid signature. The same certificate always yields the same copy.
func SelfIssued(cert *x509.Certificate, signerID []byte) ([]byte, error) {
	var c encoded
	if _, err := asn1.Unmarshal(cert.Raw, &c); err != nil {
		return nil, err
	}
	s := &c.Signed
	s.Issuer = s.Subject
	if own, known := signatures[cert.PublicKeyAlgorithm]; known {
		s.Algorithm, c.Algorithm = own, own
	}
	s.Extensions = slices.DeleteFunc(s.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(authorityKeyID) })
	if len(signerID) > 0 {
		value, err := asn1.Marshal(struct {
			ID []byte `asn1:"tag:0"`
		}{signerID})
		if err != nil {
			return nil, err
		}
		s.Extensions = append(s.Extensions, pkix.Extension{Id: authorityKeyID, Value: value})
	}
	der, err := asn1.Marshal(c)
	return encodeCertificate(der), err
}

const certificateType = "CERTIFICATE"

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateType, Bytes: der})
}
