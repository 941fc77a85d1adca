package differential

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
)

// issuer has the public key of an auth method, and a JWT that it accepts. A static key needs no provider.
var issuer = func() (i struct{ key, jwt string }) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	i.key = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(key.Public()))}))
	text := base64.RawURLEncoding.EncodeToString
	signed := text([]byte(`{"alg":"ES256","typ":"JWT"}`)) + "." +
		text([]byte(`{"sub":"web","groups":["ops"],"iat":1,"exp":9999999999}`))
	sum := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
	i.jwt = signed + "." + text(append(must(r, err).FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
	return i
}()

func must[T any](v T, err error) T {
	if err != nil {
		panic(fmt.Errorf("the key of the auth method: %w", err))
	}
	return v
}

func logins(d *drawer) []operation {
	method := d.with(object{"Name": "jwt", "Type": "jwt", "Config": object{"JWTSupportedAlgs": []string{"ES256"},
		"JWTValidationPubKeys": []string{issuer.key}, "ClaimMappings": object{"sub": "name"},
		"ListClaimMappings": object{"groups": "groups"}}},
		"Description", "text", "MaxTokenTTL", "1h", "TokenLocality", d.word("local global"))
	rule := d.with(object{"AuthMethod": "jwt", "BindType": d.word("service service role node"),
		"BindName": d.word("web role1 ${value.name}")},
		"Selector", one(d, "value.name == web", "value.name == db", "ops in list.groups"), "Description", "text")
	switch d.below(14) {
	case 0, 1:
		return d.write("PUT", "acl/auth-method"+one(d, "", "", "/jwt"), method)
	case 2, 3, 4:
		return keeping("rule1", "ID", d.write("PUT", "acl/binding-rule"+one(d, "", "", "/${rule1}"), rule))
	case 5, 6, 7:
		proof := object{"AuthMethod": "jwt", "BearerToken": one(d, issuer.jwt, issuer.jwt, issuer.jwt, "x")}
		return keeping("login1", "SecretID", d.write("POST", "acl/login", d.with(proof, "Meta", d.meta())))
	case 8:
		return as("login1", d.write("POST", "acl/logout", nil))
	case 9:
		return d.write("DELETE", "acl/"+d.word("auth-method/jwt binding-rule/${rule1}"), nil)
	case 10, 11:
		return as("login1", one(d, d.read("acl/token/self"), discovery(d)))
	}
	path := d.word("auth-methods auth-method/jwt binding-rules binding-rule/${rule1} tokens")
	return d.read("acl/"+path, "authmethod=jwt")
}
