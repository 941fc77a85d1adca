package decide

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"

	"concord/catalog/entry"
)

// Places are where requests have the tokens of a provider.
func Places(p *entry.JWTProvider) []*entry.JWTLocation {
	if len(p.Locations) > 0 {
		return p.Locations
	}
	return []*entry.JWTLocation{{Header: &entry.JWTLocationHeader{Name: "Authorization", ValuePrefix: "Bearer "}},
		{QueryParam: &entry.JWTLocationName{Name: "access_token"}}}
}

// KeysTimeout is how long a proxy waits for the server with a provider's keys.
func KeysTimeout(r *entry.RemoteJWKS) time.Duration {
	return cmp.Or(max(0, time.Duration(r.RequestTimeoutMs)*time.Millisecond), 5*time.Second)
}

// KeysAge is how long a proxy uses a provider's keys before it fetches them again. r is nil for local keys.
func KeysAge(r *entry.RemoteJWKS) time.Duration {
	if r != nil && r.CacheDuration > 0 {
		return r.CacheDuration
	}
	return 10 * time.Minute
}

// InlineCA is the authority that an entry has in itself.
func InlineCA(ca *entry.TrustedCA) string {
	if text, err := base64.StdEncoding.DecodeString(ca.InlineBytes); err == nil && len(text) > 0 {
		return string(text)
	}
	return cmp.Or(ca.InlineString, ca.InlineBytes)
}

// Forwards tells whether services get the tokens of a provider.
func Forwards(p *entry.JWTProvider) bool {
	return slices.ContainsFunc(p.Locations, func(l *entry.JWTLocation) bool { return l.Header != nil && l.Header.Forward })
}

var errNoKeys = errors.New("the JWKS has no key that proxies can use")

// Keys reads a set of public keys (JWKS). Providers may add keys of kinds that proxies do not know: those sign no token
// that counts. Without any other key there is an error, for which Envoy would refuse all that it is told.
func Keys(set []byte) (keys []jose.JSONWebKey, err error) {
	var all struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(set, &all); err != nil {
		return nil, err
	}
	for _, text := range all.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(text) != nil {
			continue
		}
		if public := k.Public(); public.Key != nil { // some publish their private keys
			k = public
		}
		if signs(&k) {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 {
		return nil, errNoKeys
	}
	return keys, nil
}

// signs tells whether a key is for signatures that proxies know.
func signs(k *jose.JSONWebKey) bool {
	is := func(algorithms ...string) bool { return k.Algorithm == "" || slices.Contains(algorithms, k.Algorithm) }
	switch key := k.Key.(type) {
	case []byte:
		return is("HS256", "HS384", "HS512")
	case *rsa.PublicKey:
		return is("RS256", "RS384", "RS512", "PS256", "PS384", "PS512") && (key.E == 3 || key.E == 65537)
	case *ecdsa.PublicKey:
		return is(map[string]string{"P-256": "ES256", "P-384": "ES384", "P-521": "ES512"}[key.Params().Name])
	case ed25519.PublicKey:
		return is("EdDSA")
	}
	return false
}
