package login

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"
)

// keySource checks signatures, and returns what was signed.
type keySource interface {
	VerifySignature(ctx context.Context, token string) ([]byte, error)
	fetch(ctx context.Context) error
}

// givenKeys are those in the settings of a method. Each checks the signatures of its own kind, whatever
// JWTSupportedAlgs has.
type givenKeys []any

var errNoKey = errors.New("no known key successfully validated the token signature")

func (keys givenKeys) VerifySignature(_ context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	var other *jose.ErrUnexpectedSignatureAlgorithm
	switch {
	case errors.As(err, &other):
		return nil, errNoKey
	case err != nil:
		return nil, fmt.Errorf("error parsing token: %w", err)
	}
	for _, key := range keys {
		if payload, err := signed.Verify(key); err == nil {
			return payload, nil
		}
	}
	return nil, errNoKey
}

// fetchedKeys are those that a server publishes. They are fetched again when a token has a key that is not among them.
type fetchedKeys struct {
	*oidc.RemoteKeySet
	algorithms []string // empty: any
}

func (k *fetchedKeys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	allowed := algorithms
	if len(k.algorithms) > 0 {
		allowed = nil
		for _, name := range k.algorithms {
			allowed = append(allowed, jose.SignatureAlgorithm(name))
		}
	}
	if _, err := jose.ParseSignedCompact(token, allowed); err != nil {
		return nil, fmt.Errorf("error parsing token: %w", err)
	}
	payload, err := k.RemoteKeySet.VerifySignature(ctx, token)
	if err != nil {
		return nil, fmt.Errorf("error verifying token: %w", err)
	}
	return payload, nil
}

// jwtMethod checks the tokens of a method of type jwt.
type jwtMethod struct {
	*jwtSettings
	keys   keySource
	issuer string // empty: any
}

// unsigned is a token that no key signed.
const unsigned = "eyJhbGciOiJSUzI1NiJ9.e30.AA"

// fetch gets the keys now. The key set does that only for a token that it cannot verify.
func (k *fetchedKeys) fetch(ctx context.Context) error {
	_, err := k.RemoteKeySet.VerifySignature(ctx, unsigned)
	if err != nil && strings.HasPrefix(err.Error(), "fetching keys") {
		return err
	}
	return nil
}

func (givenKeys) fetch(context.Context) error { return nil }

func (m *jwtMethod) fetchKeys(ctx context.Context) error { return m.keys.fetch(ctx) }

func (s *jwtSettings) reach(ctx context.Context) error {
	switch {
	case s.OIDCDiscoveryURL != "":
		_, err := discover(ctx, s.OIDCDiscoveryURL, s.OIDCDiscoveryCACert, nil)
		return err
	case s.JWKSURL != "":
		if err := s.published(ctx).fetch(ctx); err != nil {
			return fmt.Errorf("error checking JWKSURL: %w", err)
		}
	}
	return nil
}

// published are the keys at JWKSURL.
func (s *jwtSettings) published(ctx context.Context) *fetchedKeys {
	return &fetchedKeys{remoteKeys(ctx, client(ctx, s.JWKSCACert), s.JWKSURL), s.JWTSupportedAlgs}
}

func (s *jwtSettings) open(ctx context.Context, _ *memory) (method, error) {
	m := &jwtMethod{s, givenKeys(s.keys), s.BoundIssuer}
	switch {
	case s.JWKSURL != "":
		m.keys = s.published(ctx)
	case s.OIDCDiscoveryURL != "":
		p, err := discover(ctx, s.OIDCDiscoveryURL, s.OIDCDiscoveryCACert, s.JWTSupportedAlgs)
		if err != nil {
			return nil, err
		}
		if m.keys = p.keys; m.issuer == "" {
			m.issuer = p.issuer
		}
	}
	return m, nil
}

func (m *jwtMethod) identify(ctx context.Context, now time.Time, proof *Proof) (*Identity, error) {
	token := strings.TrimSpace(proof.Bearer)
	if token == "" {
		return nil, errors.New("missing jwt")
	}
	payload, err := m.keys.VerifySignature(ctx, token)
	if err != nil {
		return nil, err
	}
	if err := m.checkClaims(payload, now); err != nil {
		return nil, err
	}
	all, err := readClaims(payload)
	if err != nil {
		return nil, err
	}
	return m.claimSettings.identity(all)
}

// readClaims reads what was signed. The package json of go-jose tells "exp" from "EXP", which may be a claim that the
// user chose, and refuses a claim that is there twice.
func readClaims(payload []byte) (all map[string]any, err error) {
	d := json.NewDecoder(bytes.NewReader(payload))
	d.SetNumberType(json.UnmarshalJSONNumber)
	if err = d.Decode(&all); err != nil {
		err = fmt.Errorf("error parsing token: %w", err)
	}
	return all, err
}

// checkClaims tells why a signed token does not count now.
func (m *jwtMethod) checkClaims(payload []byte, now time.Time) error {
	var c jwt.Claims
	if err := json.Unmarshal(payload, &c); err != nil {
		return fmt.Errorf("error parsing token: %w", err)
	}
	if err := m.completeTimes(&c); err != nil {
		return err
	}
	err := c.ValidateWithLeeway(jwt.Expected{Issuer: m.issuer, Time: now}, leeway(m.ClockSkewLeeway, jwt.DefaultLeeway))
	if err == nil {
		err = m.checkAudience(c.Audience)
	}
	if errors.Is(err, errUnbound) && m.OIDCDiscoveryURL != "" { // otherwise the text is Consul's
		err = fmt.Errorf("%w: add the JWT's audience to BoundAudiences", err)
	}
	if err != nil {
		return fmt.Errorf("error validating claims: %w", err)
	}
	return nil
}

// defaultLeeway is how long a token without an end counts, and how long before its end one without a beginning does.
const defaultLeeway = 150 * time.Second

func leeway(setting, otherwise time.Duration) time.Duration {
	if setting == 0 {
		return otherwise
	}
	return max(setting, 0)
}

// completeTimes gives a token the times that it lacks. It must have one at least.
func (m *jwtMethod) completeTimes(c *jwt.Claims) error {
	at := func(d *jwt.NumericDate) int64 {
		if d == nil {
			return 0
		}
		return int64(*d)
	}
	issued, from, until := at(c.IssuedAt), at(c.NotBefore), at(c.Expiry)
	if issued == 0 && from == 0 && until == 0 {
		return errors.New("no issue time, notbefore, or expiration time encoded in token")
	}
	if until == 0 {
		until = max(issued, from) + int64(leeway(m.ExpirationLeeway, defaultLeeway).Seconds())
	}
	if from == 0 {
		// With discovery, Consul makes up no beginning. An operator who has set the leeway still gets that bound.
		if from = issued; issued == 0 && (m.OIDCDiscoveryURL == "" || m.NotBeforeLeeway != 0) {
			from = until - int64(leeway(m.NotBeforeLeeway, defaultLeeway).Seconds())
		}
	}
	begin, end := jwt.NumericDate(from), jwt.NumericDate(until)
	c.NotBefore, c.Expiry = &begin, &end
	return nil
}

var errUnbound = errors.New("audience claim found in JWT but no audiences are bound")

func (s *claimSettings) checkAudience(audience []string) error {
	switch {
	case len(s.BoundAudiences) == 0 && len(audience) > 0:
		return errUnbound
	case len(s.BoundAudiences) > 0 && !slices.ContainsFunc(audience,
		func(a string) bool { return slices.Contains(s.BoundAudiences, a) }):
		return errors.New("aud claim does not match any bound audience")
	}
	return nil
}

// identity takes the mapped claims.
func (s *claimSettings) identity(all map[string]any) (*Identity, error) {
	mapped := claims{map[string]*string{}, map[string]*[]string{}}
	for claim, name := range s.ClaimMappings {
		mapped.Values[name] = nil
		value := claimAt(all, claim)
		if value == nil {
			continue
		}
		text, ok := textOf(value)
		if !ok {
			return nil, fmt.Errorf("error converting claim '%s' to string from unknown type %T", claim, value)
		}
		mapped.Values[name] = &text
	}
	for claim, name := range s.ListClaimMappings {
		mapped.Lists[name] = nil
		value := claimAt(all, claim)
		if value == nil {
			continue
		}
		list, several := value.([]any)
		if !several {
			list = []any{value}
		}
		texts := make([]string, 0, len(list))
		for _, one := range list {
			text, ok := textOf(one)
			if !ok {
				return nil, fmt.Errorf("value %v in %q list claim could not be parsed as string", one, claim)
			}
			if text != "" { // else a client without a group would have one, for "list.groups is not empty"
				texts = append(texts, text)
			}
		}
		mapped.Lists[name] = &texts
	}
	id := mapped.identity()
	for claim, name := range s.ClaimMappings {
		if mapped.Values[name] == nil && withholds(all, claim) {
			delete(mapped.Values, name)
			id.withheld = append(id.withheld, "value")
		}
	}
	for claim, name := range s.ListClaimMappings {
		if list := mapped.Lists[name]; (list == nil || len(*list) == 0) && withholds(all, claim) {
			delete(mapped.Lists, name)
			id.withheld = append(id.withheld, "list")
		}
	}
	return id, nil
}

// claimNames lists the claims that a token only points to (OpenID Connect Core, 5.6.2).
const claimNames = "_claim_names"

// withholds tells whether a token says that its owner has a claim whose value is elsewhere. Microsoft Entra does that
// with the groups of a user who has many, by claimNames or by "hasgroups".
func withholds(all map[string]any, claim string) bool {
	if pointer, ok := strings.CutPrefix(claim, "/"); ok {
		first, _, _ := strings.Cut(pointer, "/")
		claim = unescapePointer.Replace(first)
	}
	names, _ := all[claimNames].(map[string]any)
	hasGroups, _ := textOf(all["hasgroups"])
	return names[claim] != nil || claim == "groups" && hasGroups == "true"
}

var unescapePointer = strings.NewReplacer("~1", "/", "~0", "~")

// claimAt finds a claim by its name or, if that begins with a slash, by JSON pointer (RFC 6901). nil: it is not there.
func claimAt(all map[string]any, name string) any {
	if !strings.HasPrefix(name, "/") {
		return all[name]
	}
	var at any = all
	for _, part := range strings.Split(name[1:], "/") {
		part = unescapePointer.Replace(part)
		switch v := at.(type) {
		case map[string]any:
			at = v[part]
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(v) {
				return nil
			}
			at = v[i]
		default:
			return nil
		}
	}
	return at
}

// textOf is a simple value as text.
func textOf(value any) (text string, ok bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case bool:
		return strconv.FormatBool(v), true
	case json.Number:
		if strings.Trim(v.String(), "-0123456789") == "" {
			return v.String(), true // of any length: a float would turn one user's number into that of another
		}
		number, err := v.Float64()
		return strconv.FormatFloat(number, 'f', -1, 64), err == nil
	}
	return "", false
}
