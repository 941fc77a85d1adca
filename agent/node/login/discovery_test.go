package login

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClaimsWithDiscovery(t *testing.T) {
	t.Parallel()
	key := quickSigner(t, "key")
	i := newIssuer(t, key)
	type claims = map[string]any
	soon, later := now.Add(10*time.Minute).Unix(), now.Add(time.Hour).Unix()
	for name, c := range map[string]struct {
		config, claims claims
		want           string
	}{
		"only an end":  {claims{}, claims{"exp": soon}, ""},
		"expired":      {claims{}, claims{"exp": now.Add(-time.Hour).Unix()}, "token is expired"},
		"begins later": {claims{}, claims{"nbf": soon, "exp": later}, "not valid yet"},
		"own leeway":   {claims{"NotBeforeLeeway": time.Minute}, claims{"exp": soon}, "not valid yet"},
		"unbound":      {claims{}, claims{"exp": soon, "aud": "c"}, "add the JWT's audience to BoundAudiences"},
		"bound":        {claims{"BoundAudiences": []string{"c"}}, claims{"exp": soon, "aud": "c"}, ""},
	} {
		c.config["OIDCDiscoveryURL"], c.config["OIDCDiscoveryCACert"], c.claims["iss"] = i.URL, certificateOf(i.Server), i.URL
		m := methodOf(t, "jwt", c.config)
		require.Equal(t, name == "bound", CheckAudiences(m) == nil, name)
		if _, err := attempt(t, m, key.sign(t, c.claims)); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
	require.NoError(t, CheckAudiences(i.method(t)), "the client's ID is the audience")
	require.NoError(t, CheckAudiences(methodOf(t, "jwt", claims{"JWKSURL": i.URL})), "Consul refuses the same")
}
