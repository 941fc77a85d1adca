package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// An agent has one certificate for a service, until it is time for the next one.
func TestLeafs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	l := c.leafs(t)
	first, known, err := l.Get(t.Context(), "", "web", 0, time.Minute)
	require.NoError(t, err)
	require.False(t, known)
	again, known, err := l.Get(t.Context(), "", "web", 1, time.Minute)
	require.NoError(t, err)
	require.True(t, known)
	require.Equal(t, first, again)
	same, _, err := l.Get(t.Context(), "", "web", first.ModifyIndex, time.Millisecond)
	require.NoError(t, err)
	require.Equal(t, first, same)
	require.Equal(t, 1, c.signed)
	left, life := time.Until(l.known["web"].renewAt), time.Until(first.ValidBefore)
	require.GreaterOrEqual(t, left, life*6/10-time.Second)
	require.LessOrEqual(t, left, life*9/10)

	l.postpone("web", time.Now().Add(20*time.Millisecond)) // a client that waits sees the next one
	next, _, err := l.Get(t.Context(), "", "web", first.ModifyIndex, time.Minute)
	require.NoError(t, err)
	require.NotEqual(t, first.PrivateKeyPEM, next.PrivateKeyPEM)
	require.Greater(t, next.ModifyIndex, first.ModifyIndex)

	c.mu.Lock()
	c.down = true
	c.mu.Unlock()
	l.postpone("web", time.Now())
	old, _, err := l.Get(t.Context(), "", "web", 0, time.Minute)
	require.NoError(t, err, "the certificate is still good while no server answers")
	require.Equal(t, next, old)
	_, _, err = l.Get(t.Context(), "", "db", 0, time.Minute)
	require.ErrorContains(t, err, "No cluster leader")
	_, _, err = l.Get(t.Context(), "", "", 0, time.Minute)
	require.ErrorIs(t, err, errNoSubject)
	_, _, err = l.Get(t.Context(), "", "caf\xe9", 0, time.Minute)
	require.ErrorContains(t, err, "not valid UTF-8")
}

// The certificate of an ingress gateway that encrypts has the names by which clients know the services behind it.
func TestGatewayNames(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1", Domains: []string{"consul.", ""}}, nil)
	c.roots(t)
	l := c.leafs(t)
	write := func(g entry.Entry) {
		e, err := catalog.NewConfigEntry(g)
		require.NoError(t, err)
		resp := c.Do(t.Context(), &wire.Request{Command: wire.AppendCommand(nil, &catalog.WriteConfigEntry{Entry: *e})})
		require.Empty(t, resp.Result.Err)
	}
	write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"}, Protocol: "http"})
	edge := entry.Head{Kind: catalog.KindIngressGateway, Name: "edge"}
	listeners := []entry.IngressListener{{Port: 1, Protocol: "http", Services: []entry.IngressService{{Name: "web",
		Hosts: []string{"www.example.org:8080", "*"}}}}}
	write(&entry.IngressGateway{Head: edge, Listeners: listeners})
	first, _, err := l.Get(t.Context(), "", "edge", 0, 0)
	require.NoError(t, err)
	cert, err := ca.Parse([]byte(first.CertPEM))
	require.NoError(t, err)
	require.Empty(t, cert.DNSNames)

	write(&entry.IngressGateway{Head: edge, TLS: entry.GatewayTLS{Enabled: true}, Listeners: listeners})
	time.AfterFunc(10*time.Millisecond, func() { l.Renew("edge") }) // a client that waits sees the next one
	next, _, err := l.Get(t.Context(), "", "edge", first.ModifyIndex, time.Minute)
	require.NoError(t, err)
	cert, err = ca.Parse([]byte(next.CertPEM))
	require.NoError(t, err)
	require.Equal(t, []string{"www.example.org", "*.ingress.consul", "*.ingress.dc1.consul"}, cert.DNSNames)
}

// After the authority got another root, all services get other certificates soon, but not at once.
func TestLeafsOfANewRoot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	old := c.roots(t)
	l := c.leafs(t)
	first, _, err := l.Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	require.NoError(t, c.configure(t, `{"PrivateKeyBits": 384}`))
	roots, err := l.roots.Get(t.Context(), 1, time.Minute)
	require.NoError(t, err)
	if len(roots.List) == 1 {
		roots, err = l.roots.Get(t.Context(), roots.Index, time.Minute)
		require.NoError(t, err)
	}
	require.Len(t, roots.List, 2)
	_, _, err = l.Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	require.LessOrEqual(t, time.Until(l.known["web"].renewAt), rootSpread)
	l.postpone("web", time.Now())
	next, _, err := l.Get(t.Context(), "", "web", first.ModifyIndex, time.Minute)
	require.NoError(t, err)
	requireTrusted(t, next, old...)
	cert, err := ca.Parse([]byte(next.CertPEM))
	require.NoError(t, err)
	require.Equal(t, elliptic.P256(), cert.PublicKey.(*ecdsa.PublicKey).Curve, "as all Envoys want it")
}

// The agent forgets what nobody wants, because a token may be good for any number of names.
func TestLeafsAreBounded(t *testing.T) {
	t.Parallel()
	l := &Leafs{known: map[string]*held{}}
	for n := range maxLeafs + 3 {
		l.keep(fmt.Sprint(n), &held{leaf: &Leaf{}, next: make(chan struct{}), used: time.Unix(int64(n), 0)})
	}
	require.Len(t, l.known, maxLeafs)
	require.Nil(t, l.known["2"])
	require.NotNil(t, l.known["3"])
}

func TestIdentities(t *testing.T) {
	t.Parallel()
	for uri, want := range map[string]string{
		"spiffe://a.consul/ns/default/dc/dc1/svc/web":      "web",
		"spiffe://a.consul/ap/p/ns/default/dc/dc1/svc/web": "web",
		"spiffe://a.consul/ns/default/dc/dc1/svc/a%2Fb":    "a/b",
		"spiffe://a.consul/ns/default/dc/dc1/svc/a/b":      "no",
		"spiffe://a.consul/agent/client/dc/dc1/id/x":       "other",
		"spiffe://a.consul":                                "other",
		"spiffe://a.consul/ns/default/dc/dc1/svc/caf%E9":   "no",
		"spiffe://a.consul/web":                            "no",
		"http://a.consul/ns/default/dc/dc1/svc/web":        "no",
		"":                                      "no",
		"spiffe://a.consul/gateway/mesh/dc/dc1": "other",
		"spiffe://a.consul/ns/default/dc/dc1/svc/" + "%zz": "no",
	} {
		s, known := Identify(uri)
		switch want {
		case "no", "other":
			require.Nil(t, s, uri)
			require.Equal(t, want == "other", known, uri)
		default:
			require.Equal(t, &Service{"a.consul", "default", "dc1", want}, s, uri)
		}
	}
	odd := Service{"a.consul", "default", "dc1", "x/dc/dc2/svc/web ä"}
	read, _ := Identify(odd.URI().String())
	require.Equal(t, &odd, read)
}

// What the API shows is what was written, and each mistake has Consul's words (agent/test/conformance/recorded/mesh).
func TestInitialSettings(t *testing.T) {
	t.Parallel()
	text, id := Initial(map[string]any{"leaf_cert_ttl": "2h", "cluster_id": "x", "Colour": "red"})
	require.Equal(t, "x", id)
	require.JSONEq(t, `{"LeafCertTTL": "2h", "IntermediateCertTTL": "8760h", "RootCertTTL": "87600h", "Colour": "red"}`,
		string(text))
	s, unknown, err := ParseSettings(BuiltIn, text)
	require.NoError(t, err)
	require.Equal(t, []string{"Colour"}, unknown)
	require.Equal(t, 2*time.Hour, s.LeafCertTTL)
	_, _, err = ParseSettings("zz", "")
	require.EqualError(t, err, `unknown CA provider "zz"`)
	_, _, err = ParseSettings(BuiltIn, catalog.Settings(`{"CSRMaxPerSecond": -1}`))
	require.ErrorContains(t, err, "must not be negative")
}
