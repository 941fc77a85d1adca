package sidecar

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

// hangingProvider has a server that reports each request, and then holds it until the test closes release.
func hangingProvider(t *testing.T, keys string) (p *provider, asked, release chan struct{}, answers *atomic.Int64) {
	asked, release, answers = make(chan struct{}, 9), make(chan struct{}), new(atomic.Int64)
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked <- struct{}{}
		select {
		case <-release:
		case <-t.Context().Done():
		case <-time.After(20 * time.Second): // a request has waited for this fetch
		}
		answers.Add(1)
		io.WriteString(w, keys)
	}))
	t.Cleanup(idp.Close)
	return &provider{JWTProvider: &entry.JWTProvider{JSONWebKeySet: &entry.JSONWebKeySet{
		Remote: &entry.RemoteJWKS{URI: idp.URL, RequestTimeoutMs: 60_000}}}}, asked, release, answers
}

// cache gives a provider keys that it has fetched some time ago.
func cache(t *testing.T, p *provider, keys string, age time.Duration) {
	var err error
	p.keys, err = decide.Keys([]byte(keys))
	require.NoError(t, err)
	p.fetched = time.Now().Add(-age)
}

func bearing(ctx context.Context, token string) *http.Request {
	return httptest.NewRequestWithContext(ctx, "GET", "/?access_token="+token, nil)
}

func TestCachedKeysWaitForNoFetch(t *testing.T) {
	t.Parallel()
	firstKeys, first := issuer(t, "one")
	secondKeys, second := issuer(t, "two")
	wanted := []*entry.JWTRequirement{{Providers: []*entry.JWTSource{{Name: "a"}, {Name: "b"}}}}
	for name, age := range map[string]time.Duration{"fresh": keysPause, "expired": time.Hour} {
		t.Run("the first provider's keys are "+name, func(t *testing.T) {
			t.Parallel()
			a, asked, _, answers := hangingProvider(t, firstKeys)
			b, askedB, _, _ := hangingProvider(t, secondKeys)
			cache(t, a, firstKeys, age)
			cache(t, b, secondKeys, keysPause)
			passes := func(token string) {
				_, err := authenticate(map[string]*provider{"a": a, "b": b}, bearing(t.Context(), token), wanted)
				require.NoError(t, err)
				require.Zero(t, answers.Load())
			}
			passes(second(nil))
			<-asked
			passes(second(nil))
			if age == keysPause {
				passes(first(nil))
			}
			require.Empty(t, asked, "requests share a fetch")
			require.Empty(t, askedB)
		})
	}
}

func TestAnotherIssuerCausesNoFetch(t *testing.T) {
	t.Parallel()
	keys, issue := issuer(t, "one")
	p, asked, _, _ := hangingProvider(t, keys)
	p.Issuer = "other"
	require.ErrorIs(t, p.checkOne(t.Context(), issue(nil), nil), jwt.ErrInvalidIssuer)
	require.Empty(t, asked)
}

// The provider has withdrawn a key. No request passes with it while another request fetches the keys.
func TestExpiredKeysWaitForTheFetch(t *testing.T) {
	t.Parallel()
	old, withdrawn := issuer(t, "one")
	next, issue := issuer(t, "two")
	p, asked, release, _ := hangingProvider(t, next)
	cache(t, p, old, time.Hour)
	token, result := issue(nil), make(chan error)
	go func() { result <- p.checkOne(t.Context(), token, nil) }()
	<-asked
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, p.checkOne(impatient, withdrawn(nil), nil), context.Canceled)
	close(release)
	require.NoError(t, <-result)
	require.Error(t, p.checkOne(t.Context(), withdrawn(nil), nil))
}
