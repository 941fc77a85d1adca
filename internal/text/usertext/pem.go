package usertext

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"regexp"
)

// blockBegins matches the first line of a block of PEM, unless that is commented out.
var blockBegins = regexp.MustCompile(`(?m)^[^#\n]*-----BEGIN `)

// ReadPEM is ReadFile for certificates and keys. The comments around their blocks may have any encoding. A damaged block
// is an error, because Go's parsers would skip it, and a bundle would silently lack a certificate.
func ReadPEM(path string) ([]byte, error) {
	text, err := ReadFile(path)
	begun := len(blockBegins.FindAllIndex(bytes.ReplaceAll(text, []byte{0}, nil), -1)) // also those in UTF-16
	readable := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		readable++
	}
	switch {
	case readable == 0:
		return text, err
	case readable < begun:
		return nil, fmt.Errorf("%s: only %d of its %d PEM blocks are readable: each block must be complete, in UTF-8, "+
			"and begin at the start of a line", path, readable, begun)
	}
	return text, nil
}

// ReadKeyPair is tls.LoadX509KeyPair with ReadPEM.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
