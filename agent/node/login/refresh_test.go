package login

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// quickSigner has a key that takes no time to generate.
func quickSigner(t *testing.T, id string) signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return signer{jose.ES256, key, id}
}

// Known keys outlast an outage of their provider. One that it has withdrawn meanwhile ends soon after.
func TestRefreshWhileTheKeysAreUnavailable(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"JWKS", "discovery", "oidc"} {
		key := quickSigner(t, "first")
		if kind == "oidc" { // RS256 is its default
			key = rsaSigner(t)
		}
		i := newIssuer(t, key)
		i.more = map[string]any{"exp": now.Add(9 * refresh).Unix()}
		ca := certificateOf(i.Server)
		m := map[string]*catalog.AuthMethod{"oidc": i.method(t),
			"JWKS":      methodOf(t, "jwt", map[string]any{"JWKSURL": i.URL + "/keys", "JWKSCACert": ca}),
			"discovery": methodOf(t, "jwt", map[string]any{"OIDCDiscoveryURL": i.URL, "OIDCDiscoveryCACert": ca})}[kind]
		at := now
		v := &Verifier{Now: func() time.Time { return at }}
		login := func() (err error) {
			if kind == "oidc" {
				_, err = browser(t, v, i, m)
				return err
			}
			_, err = v.Login(t.Context(), m, nil, &Proof{Bearer: key.sign(t, map[string]any{"iat": at.Unix(), "iss": i.URL})})
			return err
		}
		require.NoError(t, login(), kind)
		fail := func() {}
		i.outage.Store(&fail)
		at = at.Add(refresh)
		require.NoError(t, login(), kind)
		if kind == "oidc" { // this provider cannot sign with a key that it does not publish
			continue
		}

		asked, answer, retried := make(chan bool), make(chan bool), make(chan error)
		hang := func() { asked <- true; <-answer }
		i.outage.Store(&hang)
		at = at.Add(time.Minute)
		go func() { retried <- login() }()
		<-asked
		require.NoError(t, login(), kind)
		select {
		case <-retried:
			t.Fatal("a login has waited for the retry of another")
		case answer <- true:
		}
		require.NoError(t, <-retried, kind)

		i.keys = []signer{quickSigner(t, "next")}
		i.outage.Store(nil)
		at = at.Add(time.Minute)
		require.ErrorContains(t, login(), "error verifying token", kind)
	}
}
