package login

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"concord/catalog"
)

// assertion is a signed JWT that shows a provider who its client is, in place of a secret (RFC 7523, section 2.2).
type assertion struct {
	Audience     []string // none: the OIDCDiscoveryURL
	PrivateKey   struct{ PemKey string }
	KeyAlgorithm string

	key *rsa.PrivateKey // nil: the servers keep the one that they have
}

const (
	// assertionLife leaves room for clocks that differ. Providers take each assertion once.
	assertionLife = 5 * time.Minute
	// leastKeyBits is that of RFC 7518, section 3.3.
	leastKeyBits = 2048
)

var assertionAlgorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384,
	jose.PS512}

func (a *assertion) algorithm() jose.SignatureAlgorithm {
	return cmp.Or(jose.SignatureAlgorithm(a.KeyAlgorithm), jose.RS256)
}

func (a *assertion) check() error {
	if !slices.Contains(assertionAlgorithms, a.algorithm()) {
		return fmt.Errorf("'OIDCClientAssertion.KeyAlgorithm' must be one of %v", assertionAlgorithms)
	}
	if a.PrivateKey.PemKey == catalog.Hidden {
		return nil
	}
	if a.key = rsaKey(a.PrivateKey.PemKey); a.key == nil || a.key.N.BitLen() < leastKeyBits {
		return fmt.Errorf("'OIDCClientAssertion.PrivateKey.PemKey' must be a private RSA key of at least %d bits, in PEM "+
			"and without a password", leastKeyBits)
	}
	return nil
}

// rsaKey reads PKCS #1 or #8; nil: the text is something else.
func rsaKey(text string) *rsa.PrivateKey {
	block, _ := pem.Decode([]byte(strings.TrimSpace(text)))
	if block == nil {
		return nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key
	}
	parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, _ := parsed.(*rsa.PrivateKey)
	return key
}

// sign returns the parameters of one request for a token.
func (a *assertion) sign(now time.Time, client, issuer string) ([]oauth2.AuthCodeOption, error) {
	if a.key == nil {
		return nil, errors.New("the auth method has no key: write it again with its PemKey")
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: a.algorithm(), Key: a.key},
		new(jose.SignerOptions).WithType("JWT"))
	if err != nil {
		return nil, err
	}
	claims := jwt.Claims{Issuer: client, Subject: client, Audience: a.Audience, ID: rand.Text(),
		IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(assertionLife))}
	if len(a.Audience) == 0 {
		claims.Audience = jwt.Audience{issuer}
	}
	text, err := jwt.Signed(signer).Claims(claims).Serialize()
	return []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("client_assertion", text),
		oauth2.SetAuthURLParam("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")}, err
}
