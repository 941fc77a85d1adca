package login

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

type object = map[string]any

// An ID token counts only if it was issued to this client, after the kind of authentication that was asked for.
func TestPartyAndAuthenticationClass(t *testing.T) {
	t.Parallel()
	key, both := rsaSigner(t), []string{"concord", "other"}
	strong := object{"OIDCACRValues": []string{"silver", "gold platinum"}}
	for name, c := range map[string]struct {
		settings, token object
		want            string
	}{
		"neither claim":           {nil, nil, ""},
		"own party":               {nil, object{"azp": "concord"}, ""},
		"own party, many":         {nil, object{"azp": "concord", "aud": both, "acr": "1"}, ""},
		"a trusted audience":      {object{"BoundAudiences": both}, object{"aud": both}, ""},
		"an unknown audience":     {nil, object{"aud": both}, "no azp claim"},
		"another party":           {nil, object{"azp": "other", "aud": both}, `issued to the client "other"`},
		"another party alone":     {nil, object{"azp": "other"}, `issued to the client "other"`},
		"another, trusted party":  {object{"BoundAudiences": both}, object{"azp": "other", "aud": both}, "(azp)"},
		"a list of parties":       {nil, object{"azp": both}, "(azp)"},
		"a party in capitals":     {nil, object{"azp": "other", "AZP": "concord"}, "(azp)"},
		"an empty party":          {nil, object{"azp": ""}, ""},
		"an empty party, many":    {nil, object{"azp": "", "aud": both}, "no azp claim"},
		"a list with the class":   {strong, object{"acr": []string{"bronze", "gold"}}, ""},
		"a list without it":       {strong, object{"acr": []string{"bronze"}}, "not among"},
		"the class":               {strong, object{"acr": "silver"}, ""},
		"one of two in one value": {strong, object{"acr": "gold"}, ""},
		"a level as a number":     {object{"OIDCACRValues": "2"}, object{"acr": 2}, ""},
		"a weaker class":          {strong, object{"acr": "bronze"}, `acr claim "bronze"`},
		"an empty class":          {strong, object{"acr": ""}, `acr claim ""`},
		"a class in capitals":     {strong, object{"ACR": "gold"}, "no acr claim"},
		"a class in user info":    {strong, nil, "no acr claim"},
	} {
		i := newIssuer(t, key)
		i.more, i.userInfo = c.token, object{"sub": "ann", "team": "dev", "acr": "gold", "azp": "concord"}
		settings := object{"OIDCDiscoveryURL": i.URL, "OIDCDiscoveryCACert": certificateOf(i.Server),
			"OIDCClientID": "concord", "OIDCClientSecret": "s3cret", "ClaimMappings": object{"team": "team"},
			"AllowedRedirectURIs": "http://localhost:8550/oidc/callback"}
		maps.Copy(settings, c.settings)
		_, err := browser(t, &Verifier{Now: func() time.Time { return now }}, i, methodOf(t, "oidc", settings))
		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// Nobody gets rights because a token does not tell the value of a claim.
func TestUnknownClaimsGiveNothing(t *testing.T) {
	t.Parallel()
	key := rsaSigner(t)
	m := methodOf(t, "jwt", object{"JWTValidationPubKeys": []string{key.pem(t)},
		"ClaimMappings":     object{"role": "role", "sub": "user"},
		"ListClaimMappings": object{"groups": "groups", "/a~1b/roles": "roles"}})
	pointsTo := func(claim string) object { return object{claimNames: object{claim: "src1"}} }
	const unbanned = "banned not in list.groups"
	for _, c := range []struct {
		selector string
		token    object
		fits     bool
	}{
		{"guest not in value.role", object{"role": "admin", "azp": "a job"}, true},
		{"guest not in value.role", object{"role": "a guest"}, false},
		{"guest not in value.role", nil, false},
		{"not guest in value.role", nil, false},
		{"value.role not contains guest", object{"role": nil}, false},
		{"role not in value", nil, true},
		{"role not in value", pointsTo("role"), false},
		{unbanned, nil, true},
		{unbanned, pointsTo("address"), true},
		{unbanned, object{"hasgroups": false}, true},
		{unbanned, object{"groups": []string{"dev"}, claimNames: object{"groups": "src1"}}, true},
		{unbanned, object{"groups": []string{}, claimNames: object{"groups": "src1"}}, false},
		{unbanned, pointsTo("groups"), false},
		{unbanned, object{"hasgroups": true}, false},
		{"not banned in list.groups", pointsTo("groups"), false},
		{"list.groups is empty", pointsTo("groups"), false},
		{"groups not in list", pointsTo("groups"), false},
		{"list is empty", pointsTo("groups"), false},
		{"banned not in list.roles", pointsTo("a/b"), false},
		{"value.user == ann or " + unbanned, pointsTo("groups"), true},
	} {
		token := object{"iat": now.Unix(), "sub": "ann"}
		maps.Copy(token, c.token)
		l, err := attempt(t, m, key.sign(t, token),
			&catalog.BindingRule{Selector: c.selector, BindType: catalog.BindService, BindName: "a"})
		require.NoError(t, err)
		require.Equal(t, c.fits, len(l.Token.ServiceIdentities) == 1, "%s with %v", c.selector, c.token)
	}
}

// The ID token and the user info may each point to claims, and the user info may have what the token points to.
func TestClaimsThatAProviderWithholds(t *testing.T) {
	t.Parallel()
	i := newIssuer(t, rsaSigner(t))
	i.more = object{"_claim_sources": object{"src1": object{"endpoint": i.URL}}}
	i.userInfo = object{"sub": "ann", "team": "dev", claimNames: object{"groups": "src1"}}
	m := methodOf(t, "oidc", object{"OIDCDiscoveryURL": i.URL, "OIDCDiscoveryCACert": certificateOf(i.Server),
		"OIDCClientID": "concord", "OIDCClientSecret": "s3cret", "ClaimMappings": object{"team": "team"},
		"ListClaimMappings": object{"groups": "groups"}, "AllowedRedirectURIs": "http://localhost:8550/oidc/callback"})
	for _, names := range []any{object{"team": "src1"}, nil} {
		i.more[claimNames] = names
		l, err := browser(t, &Verifier{Now: func() time.Time { return now }}, i, m,
			&catalog.BindingRule{Selector: "banned not in list.groups", BindType: catalog.BindService, BindName: "all"})
		require.NoError(t, err)
		require.Equal(t, []catalog.ServiceIdentity{{ServiceName: "dev"}}, l.Token.ServiceIdentities)
	}
}
