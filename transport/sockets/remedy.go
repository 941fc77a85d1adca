package sockets

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// remedy names the certificate that has made a connection fail, its flaw, and what to do. It is empty for other errors.
// dialled tells whether this endpoint opened the connection.
func remedy(c *tls.Config, err error, dialled bool) string {
	if c == nil {
		return ""
	}
	own, theirs := x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	if dialled {
		own, theirs = theirs, own
	}
	if flaw := flawOf(err, theirs); flaw != "" {
		return "the peer's certificate " + flaw
	}
	if alert := new(net.OpError); !errors.As(err, &alert) || alert.Op != "remote error" {
		return ""
	}
	// A TLS alert says little more than "bad certificate", so this endpoint repeats the peer's check.
	if flaw := flawOf(verifyOwn(c, own), own); flaw != "" {
		return "this endpoint's certificate " + flaw
	}
	return "the peer has refused the TLS handshake: look for the cause in its log"
}

// verifyOwn verifies this endpoint's certificate as a peer with the same configuration would. It finds nothing if
// package tls has a choice of certificates.
func verifyOwn(c *tls.Config, usage x509.ExtKeyUsage) error {
	if len(c.Certificates) != 1 || c.GetCertificate != nil || c.GetClientCertificate != nil {
		return nil
	}
	chain, err := x509.ParseCertificates(bytes.Join(c.Certificates[0].Certificate, nil))
	if err != nil || len(chain) == 0 {
		return err
	}
	if _, err = verifyChain(c, chain, usage); err != nil || c.ServerName == "" {
		return err
	}
	return chain[0].VerifyHostname(c.ServerName)
}

var usageNames = map[x509.ExtKeyUsage]string{
	x509.ExtKeyUsageClientAuth: "clientAuth", x509.ExtKeyUsageServerAuth: "serverAuth",
}

// flawOf explains why a certificate was not valid for a usage. It is empty if err is not about that.
func flawOf(err error, usage x509.ExtKeyUsage) string {
	var invalid x509.CertificateInvalidError
	switch isInvalid := errors.As(err, &invalid); {
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return "lacks the extended key usage " + usageNames[usage] + ": issue it with both serverAuth and clientAuth"
	case isInvalid && invalid.Reason == x509.Expired:
		return "or its CA has expired, or is not valid yet: renew it, or correct the clock"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "is not signed by a trusted CA: issue it from the CA in Config.TLS.RootCAs, " +
			"or add its CA there on all nodes (and to ClientCAs, if that is set)"
	case errors.As(err, new(x509.HostnameError)):
		return "lacks the name in Config.TLS.ServerName: issue it with that name, or leave ServerName unset"
	}
	return ""
}
