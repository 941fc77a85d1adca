package httpapi

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	consensus "concord/raft"
	"concord/store"
	"concord/store/memstore"
)

type stores struct{}

func (stores) Open() (store.Store, error)  { return memstore.Open(memstore.NewDisk()), nil }
func (stores) Fresh() (store.Store, error) { return memstore.Open(memstore.NewDisk()), nil }
func (stores) Adopt(store.Store) error     { return nil }

// keeper is a backend with the state of a server. Its clients may do everything.
type keeper struct {
	fake
	mu    sync.Mutex
	state *machine.Machine
}

func newKeeper(t *testing.T) *keeper {
	t.Helper()
	m, err := machine.Open(stores{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	return &keeper{state: m}
}

// As takes a client without a token for an operator, and knows no other.
func (k *keeper) As(secret string) endpoint.Agent {
	if secret != "" {
		return stranger{k}
	}
	return k
}

func (k *keeper) Rights(context.Context) (*catalog.Rights, error) {
	return catalog.NewRights("x", false, acl.Builtins[0].Rules), nil
}

func (k *keeper) Do(_ context.Context, req *wire.Request) *wire.Response {
	k.mu.Lock()
	defer k.mu.Unlock()
	if req.Command != nil {
		out, err := k.state.Apply([]consensus.Entry{{Index: k.state.Index() + 1, Term: 1, Type: consensus.EntryCommand,
			Data: req.Command}})
		if err != nil {
			return &wire.Response{Code: wire.Failed, Err: err.Error()}
		}
		return &wire.Response{Result: &out.Results[0]}
	}
	if req.Read == nil {
		return &wire.Response{Reply: &wire.Reply{}}
	}
	if _, ok := req.Read.Query.(*catalog.RightsQuery); ok {
		return answer(catalog.NewRights("x", false, acl.Builtins[0].Rules))
	}
	a, _, err := k.state.Read(req.Read.Query)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	return &wire.Response{Answer: &a}
}

// roundTrip is a request with what the answer has to be.
type roundTrip struct {
	request, body string
	status        int
	has           string // part of the answer
	keep          string // the name by which later requests mention the ID in the answer
}

// converse plays requests one after the other. {name} stands for an ID that an earlier answer had.
func converse(t *testing.T, k *keeper, all []roundTrip) {
	t.Helper()
	known := []string{}
	for _, e := range all {
		fill := strings.NewReplacer(known...).Replace
		method, path, _ := strings.Cut(fill(e.request), " ")
		status, text := withACLs(t, k, Config{}, method, path, fill(e.body))
		require.Equal(t, e.status, status, "%s %s: %s", e.request, e.body, text)
		require.Contains(t, text, fill(e.has), "%s %s", e.request, e.body)
		if e.keep != "" {
			var made struct{ ID, AccessorID string }
			require.NoError(t, json.Unmarshal([]byte(text), &made))
			known = append(known, "{"+e.keep+"}", made.AccessorID+made.ID)
		}
	}
}

const noID = "99999999-2222-4333-8444-555555555555"

func TestPoliciesAndRoles(t *testing.T) {
	t.Parallel()
	converse(t, newKeeper(t), []roundTrip{
		{"PUT /v1/acl/policy", `{"Name":"p","Rules":"key \"a\" { policy = \"read\" }"}`, 200, `"Name":"p"`, "p"},
		{"PUT /v1/acl/policy", `{"Name":"p"}`, 500, "already exists", ""},
		{"PUT /v1/acl/policy", `{"Name":"q","ID":"{p}"}`, 400, "Cannot specify the ID", ""},
		{"PUT /v1/acl/policy", `{"Name":"q","Rules":"key \"a\" {}"}`, 500, "Invalid key policy", ""},
		{"PUT /v1/acl/policy/{p}", `{"Name":"q","ID":"` + noID + `"}`, 400, "do not match", ""},
		{"PUT /v1/acl/policy/{p}", `{"Name":"q","ID":"{p}"}`, 200, `"ID":"{p}"`, ""},
		{"GET /v1/acl/policy/{p}", "", 200, `"Name":"q"`, ""},
		{"GET /v1/acl/policy/name/q", "", 200, `"ID":"{p}"`, ""},
		{"GET /v1/acl/policy/name/p", "", 404, "Requested policy does not exist", ""},
		{"GET /v1/acl/policy/short", "", 500, "UUID must be 36 characters", ""},
		{"GET /v1/acl/policies", "", 200, `"Name":"q"`, ""},

		{"PUT /v1/acl/role", `{"Name":"r","Policies":[{"Name":"q"}]}`, 200, `"ID":"{p}"`, "r"},
		{"PUT /v1/acl/role", `{"Name":"s","ID":"{r}"}`, 400, "do not match", ""},
		{"PUT /v1/acl/role/{r}", `{"Name":"s","ID":"` + noID + `"}`, 400, "do not match", ""},
		{"PUT /v1/acl/role/{r}", `{"Name":"s","Policies":[{"Name":"q"}]}`, 200, `"ID":"{r}"`, ""},
		{"GET /v1/acl/role/{r}", "", 200, `"Name":"s"`, ""},
		{"GET /v1/acl/role/name/s", "", 200, `"ID":"{r}"`, ""},
		{"GET /v1/acl/role/name/r", "", 404, "Requested role does not exist", ""},
		{"GET /v1/acl/role/name/", "", 400, "Missing role Name", ""},
		{"GET /v1/acl/role/", "", 400, "Missing role ID", ""},
		{"GET /v1/acl/roles?policy={p}", "", 200, `"Name":"s"`, ""},
		{"GET /v1/acl/roles?policy=" + noID, "", 200, "[]", ""},
		{"GET /v1/acl/roles?policy=short", "", 500, "UUID must be 36 characters", ""},
		{"DELETE /v1/acl/role/{r}", "", 200, "true", ""},
		{"DELETE /v1/acl/role/{r}", "", 404, "Cannot find role to delete", ""},
		{"DELETE /v1/acl/policy/{p}", "", 200, "true", ""},
		{"DELETE /v1/acl/policy/{p}", "", 404, "Cannot find policy to delete", ""},
	})
}

func TestTokens(t *testing.T) {
	t.Parallel()
	converse(t, newKeeper(t), []roundTrip{
		{"PUT /v1/acl/policy", `{"Name":"p"}`, 200, "", "p"},
		{"PUT /v1/acl/token", `{"Description":"one","Policies":[{"Name":"p"}]}`, 200, `"ID":"{p}"`, "one"},
		{"PUT /v1/acl/token", `{"AccessorID":"{one}"}`, 500, "already in use", ""},
		{"PUT /v1/acl/token", `{"ExpirationTTL":"-1s"}`, 500, "should be > 0", ""},
		{"PUT /v1/acl/token", `{"ExpirationTTL":"soon"}`, 400, "invalid duration", ""},
		{"PUT /v1/acl/token", `{"ExpirationTTL":"1h","ExpirationTime":"2199-01-01T00:00:00Z"}`, 500, "cannot both be set", ""},
		{"PUT /v1/acl/token", `{"ExpirationTTL":3600000000000}`, 200, `"ExpirationTime":"`, ""},
		{"PUT /v1/acl/token/{one}", `{"AccessorID":"` + noID + `"}`, 400, "do not match", ""},
		{"PUT /v1/acl/token/{one}", `{"Description":"two","Policies":[{"ID":"{p}"}]}`, 200, `"AccessorID":"{one}"`, ""},
		{"PUT /v1/acl/token/{one}/clone", `{}`, 200, `"Description":"two"`, "clone"},
		{"PUT /v1/acl/token/{one}/clone", `{"Description":"three"}`, 200, `"Name":"p"`, "three"},
		{"GET /v1/acl/token/{three}", "", 200, `"Description":"three"`, ""},
		{"GET /v1/acl/token/{clone}?expanded", "", 200, `"AgentACLDefaultPolicy":"deny"`, ""},
		{"GET /v1/acl/token/" + noID, "", 403, "ACL not found", ""},
		{"GET /v1/acl/token/short", "", 500, "UUID must be 36 characters", ""},
		{"GET /v1/acl/tokens?policy={p}", "", 200, `"AccessorID":"{clone}"`, ""},
		{"GET /v1/acl/tokens?role=" + noID, "", 200, "[]", ""},
		{"GET /v1/acl/tokens?role=" + noID + "&policy={p}", "", 500, "can only filter by one", ""},
		{"DELETE /v1/acl/token/{one}", "", 200, "true", ""},
		{"DELETE /v1/acl/token/{one}", "", 404, "Cannot find token to delete", ""},
		{"DELETE /v1/acl/token/short", "", 500, "invalid UUID", ""},
	})
}

func TestAuthMethodsAndRules(t *testing.T) {
	t.Parallel()
	config := `"Config":{"JWTValidationPubKeys":["` + somePublic + `"],"ClaimMappings":{"a":"a"}}`
	converse(t, newKeeper(t), []roundTrip{
		{"GET /v1/acl/auth-method/m", "", 404, "Requested auth method does not exist", ""},
		{"PUT /v1/acl/auth-method", `{"Name":"m","Type":"jwt",` + config + `}`, 200, `"Name":"m"`, ""},
		{"PUT /v1/acl/auth-method", `{"Name":"n","Type":"jwt"}`, 500, "", ""},
		{"PUT /v1/acl/auth-method/m", `{"Name":"n"}`, 400, "do not match", ""},
		{"PUT /v1/acl/auth-method/m", `{"Description":"mine",` + config + `}`, 200, `"Type":"jwt"`, ""},
		{"GET /v1/acl/auth-method/m", "", 200, `"Description":"mine"`, ""},
		{"GET /v1/acl/auth-method/", "", 400, "Missing auth method name", ""},
		{"GET /v1/acl/auth-methods", "", 200, `"Name":"m"`, ""},

		{"PUT /v1/acl/binding-rule", `{"AuthMethod":"m","BindType":"role","BindName":"r"}`, 200, "", "b"},
		{"PUT /v1/acl/binding-rule", `{"AuthMethod":"m","ID":"{b}"}`, 400, "do not match", ""},
		{"PUT /v1/acl/binding-rule", `{"AuthMethod":"n","BindType":"role","BindName":"r"}`, 500, "", ""},
		{"PUT /v1/acl/binding-rule", `{"BindType":"role","BindName":"r"}`, 500, "", ""},
		{"PUT /v1/acl/binding-rule/{b}", `{"BindType":"role","BindName":"s"}`, 200, `"AuthMethod":"m"`, ""},
		{"PUT /v1/acl/binding-rule/" + noID, `{"BindType":"role","BindName":"s"}`, 500, "cannot find binding rule", ""},
		{"GET /v1/acl/binding-rule/{b}", "", 200, `"BindName":"s"`, ""},
		{"GET /v1/acl/binding-rule/", "", 400, "Missing binding rule ID", ""},
		{"GET /v1/acl/binding-rules?authmethod=m", "", 200, `"ID":"{b}"`, ""},
		{"GET /v1/acl/binding-rules?authmethod=n", "", 200, "[]", ""},
		{"DELETE /v1/acl/binding-rule/{b}", "", 200, "true", ""},
		{"DELETE /v1/acl/auth-method/m", "", 200, "true", ""},
		{"DELETE /v1/acl/auth-method/m", "", 404, "Cannot find auth method to delete", ""},
	})
}

func TestCanonicalRules(t *testing.T) {
	t.Parallel()
	converse(t, newKeeper(t), []roundTrip{
		{"PUT /v1/acl/policy", `{"Name":"p","Rules":"{\"key_prefix\":{\"a\":{\"policy\":\"read\"}},\"acl\":\"read\"}"}`,
			200, `"Name":"p"`, "p"},
		{"GET /v1/acl/policy/{p}?canonical", "", 200, `"acl = \"read\"\nkey_prefix \"a\" { policy = \"read\" }\n"`, ""},
		{"GET /v1/acl/policy/{p}", "", 200, `"Rules":"{\"key_prefix`, ""},
	})
}

func TestTemplates(t *testing.T) {
	t.Parallel()
	converse(t, newKeeper(t), []roundTrip{
		{"GET /v1/acl/templated-policy/name/builtin/dns", "", 200, `"TemplateName":"builtin/dns"`, ""},
		{"GET /v1/acl/templated-policy/name/other", "", 400, "Invalid templated policy Name", ""},
		{"POST /v1/acl/templated-policy/preview/builtin/service", `{"Name":"web"}`, 200, "web-sidecar-proxy", ""},
		{"POST /v1/acl/templated-policy/preview/builtin/service", `{"Name":"WEB"}`, 400, "invalid name", ""},
		{"POST /v1/acl/templated-policy/preview/other", `{"Name":"web"}`, 400, "does not exist", ""},
	})
}
