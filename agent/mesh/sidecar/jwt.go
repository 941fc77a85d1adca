package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

const (
	// keysPause is the least time between two fetches, however many unknown keys the tokens name.
	keysPause = 10 * time.Second
	maxKeys   = 1 << 20 // bytes
)

// signatures are the algorithms that keys of providers may have.
var signatures = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512,
	jose.PS256, jose.PS384, jose.PS512, jose.EdDSA, jose.HS256, jose.HS384, jose.HS512}

// provider checks the tokens of a jwt-provider entry.
type provider struct {
	*entry.JWTProvider
	mu      sync.Mutex
	keys    []jose.JSONWebKey
	fetched time.Time  // when the last fetch returned, also without keys
	running *keysFetch // nil: no fetch is under way
}

// providers keeps those that have not changed, with their keys.
func providers(old map[string]*provider, now map[string]*entry.JWTProvider) map[string]*provider {
	next := map[string]*provider{}
	for name, e := range now {
		if p := old[name]; p != nil && reflect.DeepEqual(p.JWTProvider, e) {
			next[name] = p
		} else {
			next[name] = &provider{JWTProvider: e}
		}
	}
	return next
}

var errNoToken = errors.New("the request has no JSON Web Token")

// authenticate tells why the tokens of a request are not what an intention asks for. It returns the request as the
// service gets it. Only the proxy may say there what a valid token contains, also if none is wanted.
func authenticate(all map[string]*provider, r *http.Request, wanted []*entry.JWTRequirement) (*http.Request, error) {
	out := r.Clone(r.Context())
	for _, p := range all {
		if p.Forwarding != nil {
			out.Header.Del(p.Forwarding.HeaderName)
		}
	}
	for _, w := range wanted {
		if len(w.Providers) > 1 {
			// One provider's outage must not delay the tokens of another, so the first round waits for no fetch.
			impatient, cancel := context.WithCancel(r.Context())
			if cancel(); checkAny(all, r.WithContext(impatient), out, w) == nil {
				continue
			}
		}
		if why := checkAny(all, r, out, w); why != nil {
			return nil, why
		}
	}
	return out, nil
}

// checkAny tells why none of the providers of a requirement accepts the tokens of a request.
func checkAny(all map[string]*provider, r, out *http.Request, w *entry.JWTRequirement) (why error) {
	for _, s := range w.Providers {
		p := all[s.Name]
		if p == nil {
			why = fmt.Errorf("the proxy knows no jwt-provider %q: write that entry, or let the proxy's token read it", s.Name)
		} else if why = p.check(r, out, s.VerifyClaims); why == nil {
			break
		}
	}
	return why
}

// check looks for valid tokens with the claims. A request may have several. Then all of them have to be good, because
// nobody knows which one the service reads.
func (p *provider) check(r, out *http.Request, claims []*entry.JWTClaim) error {
	all := p.tokens(r, len(claims) > 0)
	if len(all) == 0 {
		return errNoToken
	}
	for _, text := range all {
		if err := p.checkOne(r.Context(), text, claims); err != nil {
			return err
		}
	}
	p.hide(out)
	if f := p.Forwarding; f != nil {
		payload := strings.Split(all[0], ".")[1]
		if f.PadForwardPayloadHeader {
			payload += strings.Repeat("=", -len(payload)&3)
		}
		out.Header.Set(f.HeaderName, payload)
	}
	return nil
}

func (p *provider) checkOne(ctx context.Context, text string, claims []*entry.JWTClaim) error {
	token, err := jwt.ParseSigned(text, signatures)
	if err != nil {
		return err
	}
	var usual, unverified jwt.Claims
	if p.Issuer != "" && token.UnsafeClaimsWithoutVerification(&unverified) == nil && unverified.Issuer != p.Issuer {
		return jwt.ErrInvalidIssuer // no fetch could help
	}
	var all map[string]any
	if err := p.verify(ctx, token, &usual, &all); err != nil {
		return err
	}
	for _, name := range []string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"} {
		if v, given := all[name]; given && v == nil {
			return fmt.Errorf("the token has no value for %s", name)
		}
	}
	usual.IssuedAt = nil // that is for information only
	skew := time.Duration(p.ClockSkewSeconds) * time.Second
	if err := usual.ValidateWithLeeway(jwt.Expected{Issuer: p.Issuer, Time: time.Now()}, skew); err != nil {
		return err
	}
	if len(p.Audiences) > 0 && !slices.ContainsFunc(p.Audiences, func(want string) bool {
		return slices.ContainsFunc(usual.Audience, func(is string) bool { return audience(is) == audience(want) })
	}) {
		return jwt.ErrInvalidAudience
	}
	for _, c := range claims {
		if !claimed(all, c.Path, c.Value) {
			return fmt.Errorf("the token's claim %s is not %q", strings.Join(c.Path, "."), c.Value)
		}
	}
	return nil
}

// audience is the name of a service without what Envoy does not look at, either.
func audience(name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(name, "http://"), "https://"), "/")
}

// claimed tells whether a token has a value at a path. A list has all of its elements.
func claimed(all map[string]any, path []string, value string) bool {
	var at any = all
	for _, name := range path {
		fields, ok := at.(map[string]any)
		if !ok {
			return false
		}
		at = fields[name]
	}
	if list, ok := at.([]any); ok {
		return slices.Contains(list, any(value))
	}
	return at == value
}

// tokens finds those of a request. Where there may only be one, several are one that is wrong: services would take
// different ones. If claims count, that also goes for each header, because Envoy sees only those of its first token.
func (p *provider) tokens(r *http.Request, claimsCount bool) (all []string) {
	add := func(values ...string) {
		if len(values) > 0 {
			all = append(all, strings.Join(values, ","))
		}
	}
	for _, l := range decide.Places(p.JWTProvider) {
		switch {
		case l.Header != nil:
			values, single := r.Header.Values(l.Header.Name), strings.EqualFold(l.Header.Name, "Authorization")
			if joined := strings.Join(values, ","); single && len(values) > 0 {
				values = []string{joined}
			} else if l.Header.ValuePrefix != "" && decide.Forwards(p.JWTProvider) && strings.Contains(joined, ",") {
				add(joined) // the service may read a value without the prefix
			}
			var found []string
			for _, value := range values {
				if _, text, ok := strings.Cut(value, l.Header.ValuePrefix); ok {
					found = append(found, strings.TrimLeft(text, " \t"))
				}
			}
			if claimsCount {
				add(found...)
			} else {
				all = append(all, found...)
			}
		case l.QueryParam != nil:
			add(r.URL.Query()[l.QueryParam.Name]...)
		case l.Cookie != nil:
			add(cookies(r, l.Cookie.Name)...)
		}
	}
	return all
}

// cookies returns the values of cookies with a name. Some services take a comma for the end of a cookie.
func cookies(r *http.Request, name string) (values []string) {
	ends := func(c rune) bool { return c == ';' || c == ',' }
	for part := range strings.FieldsFuncSeq(strings.Join(r.Header["Cookie"], ","), ends) {
		if is, value, ok := strings.Cut(part, "="); ok && strings.Trim(is, " \t") == name {
			values = append(values, strings.Trim(value, " \t\""))
		}
	}
	return values
}

// hide keeps tokens in headers from the service, unless it wants them.
func (p *provider) hide(out *http.Request) {
	for _, l := range decide.Places(p.JWTProvider) {
		if l.Header != nil && !l.Header.Forward &&
			strings.Contains(strings.Join(out.Header.Values(l.Header.Name), ","), l.Header.ValuePrefix) {
			out.Header.Del(l.Header.Name)
		}
	}
}

// verify checks the signature of a token, and reads its claims. If no key fits, the provider may have others by now.
func (p *provider) verify(ctx context.Context, t *jwt.JSONWebToken, claims ...any) error {
	var remote *entry.RemoteJWKS
	if k := p.JSONWebKeySet; k != nil && k.Remote != nil {
		remote = k.Remote
	} else {
		ctx = context.WithoutCancel(ctx) // local keys are worth the wait in any round
	}
	keys, fetch := p.keysWithin(ctx, decide.KeysAge(remote))
	if fetch == nil {
		if trySignature(t, keys, claims) == nil {
			return nil
		}
		if keys, fetch = p.keysWithin(ctx, keysPause); fetch == nil {
			return trySignature(t, keys, claims) // a fetch may have returned meanwhile
		}
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-fetch.done:
	}
	if err := trySignature(t, fetch.keys, claims); err != nil {
		return cmp.Or(fetch.err, err)
	}
	return nil
}

func trySignature(t *jwt.JSONWebToken, keys []jose.JSONWebKey, claims []any) error {
	id, algorithm := t.Headers[0].KeyID, t.Headers[0].Algorithm
	for i := range keys {
		k := &keys[i]
		mayFit := (id == "" || k.KeyID == "" || k.KeyID == id) && (k.Algorithm == "" || k.Algorithm == algorithm)
		if mayFit && t.Claims(k.Key, claims...) == nil {
			return nil
		}
	}
	return errors.New("the token's signature matches none of the provider's keys")
}
