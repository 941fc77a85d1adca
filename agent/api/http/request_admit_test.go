package httpapi

import (
	"context"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl/policy"
)

// datacenters is an agent in dc2 whose client has different rights in each datacenter. Its own has the empty name.
type datacenters struct {
	fake
	rights map[string]*catalog.Rights
}

func (d *datacenters) As(string) endpoint.Agent { return d }

func (d *datacenters) Rights(context.Context) (*catalog.Rights, error) {
	if d.rights[""] == nil {
		return nil, catalog.ErrNoToken
	}
	return d.rights[""], nil
}

func (d *datacenters) Do(_ context.Context, req *wire.Request) *wire.Response {
	if req.Read != nil {
		return answer(d.rights[req.Datacenter])
	}
	return &wire.Response{Result: &catalog.Result{Record: &catalog.Answer{Value: []*catalog.Policy{{}}}}}
}

func rightsOf(t *testing.T, accessor, rules string) *catalog.Rights {
	parsed, err := policy.Parse(rules)
	require.NoError(t, err)
	return catalog.NewRights(accessor, false, parsed)
}

var secondary = Config{Config: endpoint.Config{ACLs: true, Datacenter: "dc2", PrimaryDatacenter: "dc1"}}

func TestLongBodiesAreParsedOnlyWithAPermission(t *testing.T) {
	t.Parallel()
	anonymous := func(rules string) *catalog.Rights { return rightsOf(t, catalog.AnonymousID, rules) }
	for name, c := range map[string]struct {
		in     string
		rights *catalog.Rights
		status int
	}{
		"unknown token":            {"", nil, 403},
		"no token":                 {"", anonymous(`service_prefix "" { policy = "read" }`), 403},
		"down policy denies":       {"", catalog.NewRights("", false), 403},
		"default policy allows":    {"", catalog.NewRights(catalog.AnonymousID, true), 200},
		"anybody writes a key":     {"", anonymous(`key "a" { policy = "write" }`), 200},
		"anybody writes the mesh":  {"", anonymous(`mesh = "write"`), 200},
		"anybody writes intention": {"", anonymous(`service "a" { policy = "read" intentions = "write" }`), 200},
		"token":                    {"", rightsOf(t, "someone", `acl = "write"`), 200},
		"weak token":               {"", rightsOf(t, "someone", `acl = "read"`), 403},
		"token of the primary":     {"dc1", rightsOf(t, "someone", `acl = "write"`), 200},
		"token of the one asked":   {"dc3", rightsOf(t, "someone", `acl = "write"`), 200},
	} {
		d := &datacenters{rights: map[string]*catalog.Rights{c.in: c.rights}}
		const path = "/v1/internal/ui/proofread?language=hcl&dc=dc3"
		w := serveFor(t.Context(), secondary, d, "POST", path, strings.Repeat(" ", shortBody+1))
		require.Equal(t, c.status, w.Code, "%s: %s", name, w.Body)
		w = serveFor(t.Context(), secondary, d, "POST", path, strings.Repeat("a{", shortBody/2))
		require.Contains(t, w.Body.String(), "nested more than 64 levels", name)
	}
}

// The client may have the permission only in the datacenter that writes the policy.
func TestRulesAreParsedOnlyWithThePermission(t *testing.T) {
	t.Parallel()
	put := func(here, primary, rules string) (int, string) {
		d := &datacenters{rights: map[string]*catalog.Rights{
			"": rightsOf(t, "someone", here), "dc1": rightsOf(t, "someone", primary)}}
		body, err := json.Marshal(map[string]string{"Name": "p", "Rules": rules})
		require.NoError(t, err)
		w := serveFor(t.Context(), secondary, d, "PUT", "/v1/acl/policy", string(body))
		return w.Code, w.Body.String()
	}
	const write, read = `acl = "write"`, `acl = "read"`
	status, text := put(read, read, "a = [")
	require.Equal(t, 403, status)
	require.Contains(t, text, "lacks permission 'acl:write'")
	_, text = put(read, write, "a = "+strings.Repeat("[", 500_000))
	require.Equal(t, "Failed to parse ACL rules: At 1:69: blocks and lists are nested more than 64 levels deep", text)
	_, text = put(read, write, "operator = 99999999999999999999999")
	require.Contains(t, text, "At 1:12: the number 99999999999999999999999 is malformed or out of range")
	status, text = put(read, write, strings.Repeat(`key "a" { policy = "read" } `, 1000))
	require.Equal(t, 200, status, text)

	// A datacenter in the same WAN pool may be a primary of its own, with other tokens.
	d := &datacenters{rights: map[string]*catalog.Rights{"dc3": rightsOf(t, "someone", write)}}
	w := serveFor(t.Context(), secondary, d, "PUT", "/v1/acl/policy?dc=dc3", `{"Name":"p"}`)
	require.Equal(t, 200, w.Code, w.Body.String())
}

// A client with every permission cannot store deep settings either.
func TestDeepJSONIsRefusedOnEveryRoute(t *testing.T) {
	t.Parallel()
	deep := `{"Config":` + strings.Repeat("[", 64) + strings.Repeat("]", 64) + "}"
	cfg := Config{Config: endpoint.Config{ACLs: true, Connect: true, Peering: true}}
	for _, r := range endpoint.Routes() {
		method, path := r.Method, r.Pattern
		if _, isJSON := r.TakesBody(); !isJSON {
			continue
		}
		path = argumentInPath.ReplaceAllString(path, noID) + "?source=a&destination=b"
		w := serveFor(t.Context(), cfg, &fake{resp: &wire.Response{}}, method, path, deep)
		require.Equal(t, 400, w.Code, "%s %s: %s", method, path, w.Body)
		require.Contains(t, w.Body.String(), "nested more than 64 levels", path)
	}
	w := serveFor(t.Context(), cfg, &fake{}, "GET", "/v1/agent/connect/state/a?proxy="+url.QueryEscape(deep), "")
	require.Contains(t, w.Body.String(), "nested more than 64 levels")
	w = serveFor(t.Context(), cfg, &fake{}, "POST", "/v1/internal/ui/proofread?language=entry", deep)
	require.Contains(t, w.Body.String(), "nested more than 64 levels")
	w = serveFor(t.Context(), cfg, &fake{}, "POST", "/v1/internal/ui/proofread?language=json", deep)
	require.Equal(t, "[]", w.Body.String(), "the value of a key may be any JSON")
}

var argumentInPath = regexp.MustCompile(`\{\w+\}`)

// Earlier releases stored settings of any depth. They are still read, but not indented.
func TestDeepSettingsAreNotIndented(t *testing.T) {
	t.Parallel()
	deep := `{"Config":{"a":` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000) + "}}"
	for _, n := range []int{1, sliceOfList + 1} {
		list := slices.Repeat([]*catalog.ServiceNode{{}}, n)
		list[0] = &catalog.ServiceNode{ServiceProxy: catalog.Proxy(deep)}
		w := serve(t, &fake{resp: answer(list)}, "GET", "/v1/catalog/service/a?pretty", "")
		require.Less(t, w.Body.Len(), 1<<20)
		require.Contains(t, w.Body.String(), deep)
		var got []json.RawMessage
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got))
		require.Len(t, got, n)
	}
}

func TestRegularExpressionsWithFlagsNeedAPermission(t *testing.T) {
	t.Parallel()
	d := &datacenters{rights: map[string]*catalog.Rights{"": rightsOf(t, catalog.AnonymousID, "")}}
	for _, flags := range []string{`(?i)`, `\u0028\u003Fi)`} {
		for _, request := range []string{"PUT /v1/config", "POST /v1/query",
			"POST /v1/internal/ui/proofread?language=entry"} {
			method, path, _ := strings.Cut(request, " ")
			w := serveFor(t.Context(), secondary, d, method, path, `{"Regex":"`+flags+`"}`)
			require.Equal(t, 403, w.Code, "%s: %s", request, w.Body)
		}
	}
}

const shortBody = 16 << 10 // as in package endpoint
