// Package bundle reads files with several certificates. Go's parsers skip a damaged PEM block without an error, so such
// a file would silently lack a certificate.
package bundle

import (
	"bytes"
	"crypto/tls"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"

	"concord/internal/text/usertext"
)

// ErrDamaged tells that a file has the remains of a certificate.
var ErrDamaged = errors.New("this PEM block is damaged: remove it, or make it complete, unindented and in UTF-8, " +
	"with BEGIN and END on lines of their own")

var (
	block = regexp.MustCompile(`(?m)^-----BEGIN .*\n(?:[^-\n].*\n|\n)*-----END .*\n?`)
	// A comment sign before the BEGIN line disables a whole block.
	comment = regexp.MustCompile(`(?m)^[ \t]*(?:[#;/]+[ \t]*-----BEGIN .*\n(?:[\w+/=]+\r?\n)*(?:-----END .*)?|(?:#|;|// ).*)`)
	// remains finds a certificate's BEGIN or END line, a BEGIN line that the file's end has cut off, or the first bytes of
	// a certificate in base64. Prose that only names the two lines has none of these.
	remains = regexp.MustCompile(`(?m)^-----(?:BEGIN|END) CERTIFICATE-----[ \t\r]*$|^-----BEGIN[ A-Z-]*\s*\z|` +
		`(?:BEGIN CERTIFICATE\W*)?MII[A-Za-z0-9+/]{45}`)
)

// Read is usertext.ReadPEM for a file in which no certificate may be missing. ErrDamaged comes with the file and the line.
func Read(path string) ([]byte, error) {
	text, err := usertext.ReadPEM(path)
	if err != nil {
		return nil, err
	}
	if line := damagedLine(text); line > 0 {
		return nil, fmt.Errorf("%s: line %d: %w", path, line, ErrDamaged)
	}
	return text, nil
}

// ReadKeyPair is tls.LoadX509KeyPair for a chain in which no certificate may be missing.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := usertext.ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, key)
}

// damagedLine blanks the whole blocks and the comments, and looks at the rest. It returns 0 if nothing is damaged.
func damagedLine(text []byte) int {
	newline := []byte("\n")
	blank := func(part []byte) []byte { return bytes.Repeat(newline, bytes.Count(part, newline)) }
	rest := block.ReplaceAllFunc(text, func(part []byte) []byte {
		if isWhole(part) {
			return blank(part)
		}
		return part
	})
	rest = comment.ReplaceAllFunc(bytes.ReplaceAll(rest, []byte{0}, nil), blank) // without NULs, a part in UTF-16 shows
	if at := remains.FindIndex(rest); at != nil {
		return 1 + bytes.Count(rest[:at[0]], newline)
	}
	return 0
}

// isWhole also checks a certificate's length, because base64 stays valid without one of its lines. It does not parse the
// certificate: public bundles have roots that Go rejects, such as those with a negative serial number.
func isWhole(text []byte) bool {
	b, _ := pem.Decode(text)
	if b == nil || b.Type != "CERTIFICATE" {
		return b != nil
	}
	rest, err := asn1.Unmarshal(b.Bytes, new(asn1.RawValue))
	return err == nil && len(rest) == 0 && len(b.Headers) == 0 && b.Bytes[0] == 0x30 // a SEQUENCE
}
