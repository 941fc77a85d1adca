package judges

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/store/memstore"
)

// law is what operators wrote about the service "api".
type law struct {
	Open       bool   // services may connect if no intention decides
	Protocol   string // of the service
	Providers  []*entry.JWTProvider
	Hidden     []string                    `json:",omitempty"` // the providers that the proxy may not read
	Intentions *entry.ServiceIntentions    `json:",omitempty"`
	ToAll      *entry.ServiceIntentions    `json:",omitempty"` // those for the destination "*"
	Paths      *entry.RequestNormalization `json:",omitempty"` // how proxies write them before they decide
	Gateways   bool                        `json:",omitempty"` // terminating gateways judge, too
	Port       bool                        `json:",omitempty"` // sidecars also judge at a named port
}

// request is one that a program sends to the service.
type request struct {
	Caller  string
	Method  string
	Target  string      // as it stands in the first line
	Host    string      `json:",omitempty"` // empty: "api"
	Headers [][2]string `json:",omitempty"`
	Tokens  []token     `json:",omitempty"`
	Crumbs  bool        `json:",omitempty"` // each cookie is in a header of its own
}

// token is a JSON Web Token at a place in a request.
type token struct {
	Header string `json:",omitempty"` // or else
	Query  string `json:",omitempty"` // or else
	Cookie string `json:",omitempty"`
	Prefix string `json:",omitempty"` // before it in the header
	Key    string // that signs it
	Claims map[string]any
}

// keySet is the set of a provider with a single key, which has the name as its secret.
func keySet(key string) *entry.JSONWebKeySet {
	text, _ := json.Marshal(map[string]any{"keys": []any{map[string]string{"kty": "oct", "kid": key, "alg": "HS256",
		"k": base64.RawURLEncoding.EncodeToString(secret(key))}}})
	return &entry.JSONWebKeySet{Local: &entry.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString(text)}}
}

func secret(key string) []byte { return []byte("the secret of " + key + " that is long enough") }

// court has all that the judges have in common.
type court struct {
	t          testing.TB
	here, east *cluster
	leaf       *authority.Leaf
	callers    map[string]*caller
}

func newCourt(t testing.TB) *court {
	c := &court{t: t, here: newCluster(t, "11111111-2222-3333-4444-555555555555"),
		east: newCluster(t, "eeeeeeee-2222-3333-4444-555555555555")}
	pair, uri := c.here.issue(t, servicePath+"api")
	c.leaf = &authority.Leaf{CertPEM: string(pair.Cert), PrivateKeyPEM: string(pair.Key), Service: "api", ServiceURI: uri,
		RaftIndex: catalog.RaftIndex{ModifyIndex: 1}}
	c.callers = callers(t, c.here, c.east)
	return c
}

// enact writes the entries, as operators do. The error says what a server refuses.
func (c *court) enact(l *law) (*agent, *state.Proxy, error) {
	a := &agent{t: c.t, db: memstore.Open(memstore.NewDisk()), roots: []*catalog.Root{c.here.root}, leaf: c.leaf,
		hidden: l.Hidden}
	require.NoError(c.t, a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "p", Name: "east",
		State: catalog.PeeringActive}}))
	require.NoError(c.t, a.apply(&catalog.WriteTrust{PeeringID: "p", Trust: catalog.Trust{Peer: "east",
		Datacenter: "dc1", Domain: c.east.domain, Roots: []string{c.east.root.RootCert}}}))
	entries := []entry.Entry{
		&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "api"}, Protocol: l.Protocol},
		&entry.ExportedServices{Head: entry.Head{Kind: "exported-services", Name: "default"},
			Services: []entry.ExportedService{{Name: "api", Consumers: []entry.ServiceConsumer{{Peer: "east"}}}}}}
	if l.Paths != nil {
		entries = append(entries, &entry.Mesh{Head: entry.Head{Kind: "mesh"}, HTTP: &entry.MeshHTTP{
			Incoming: &entry.IncomingHTTP{RequestNormalization: l.Paths}}})
	}
	for _, p := range l.Providers {
		entries = append(entries, p)
	}
	for _, i := range []*entry.ServiceIntentions{l.Intentions, l.ToAll} {
		if i != nil {
			entries = append(entries, i)
		}
	}
	for _, e := range entries {
		if err := a.write(e); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", e.ID().Name, err)
		}
	}
	p, err := a.settled(l.Open)
	return a, p, err
}

// copied is a copy that shares nothing with the original.
func copied[T any](v *T) *T {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	out := new(T)
	if err := json.Unmarshal(text, out); err != nil {
		panic(err)
	}
	return out
}

// text is the request as HTTP/1.1 has it.
func (r *request) text(sign func(*token) string) string {
	target, headers, cookies := r.Target, "", []string(nil)
	for i := range r.Tokens {
		switch t := &r.Tokens[i]; {
		case t.Header != "":
			headers += t.Header + ": " + t.Prefix + sign(t) + "\r\n"
		case t.Query != "":
			sep := "?"
			if strings.Contains(target, "?") {
				sep = "&"
			}
			target += sep + t.Query + "=" + sign(t)
		default:
			cookies = append(cookies, t.Cookie+"="+sign(t))
		}
	}
	for _, h := range r.Headers {
		headers += h[0] + ": " + h[1] + "\r\n"
	}
	if r.Crumbs && len(cookies) > 0 {
		headers += "Cookie: " + strings.Join(cookies, "\r\nCookie: ") + "\r\n"
	} else if len(cookies) > 0 {
		headers += "Cookie: " + strings.Join(cookies, "; ") + "\r\n"
	}
	return r.Method + " " + target + " HTTP/1.1\r\nHost: " + cmp.Or(r.Host, "api") + "\r\n" + headers +
		"Content-Length: 0\r\n\r\n"
}
