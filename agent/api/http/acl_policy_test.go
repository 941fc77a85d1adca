package httpapi

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func TestOnlyNewRulesMustDoWhatTheySay(t *testing.T) {
	t.Parallel()
	const id, misspelt = "11111111-1111-1111-1111-111111111111", `key-prefix "secret/" { policy = "deny" }`
	for _, c := range []struct{ path, rules, refusal string }{
		{"", misspelt, `Invalid ACL rules: line 1: The unknown kind of rule "key-prefix" has no effect: write "key_prefix"`},
		{"", `{"kv": {"a": {"policy": "deny"}}}`, `Invalid ACL rules: The unknown kind of rule "kv" has a deny`},
		{"/" + id, "acl = \"read\"\n" + misspelt, "Invalid ACL rules: line 2: "},
		{"/" + id, misspelt, ""},
		{"/" + id + "?index=9", misspelt, ""},
		{"/" + id, `key_prefix "secret/" { policy = "deny" }`, ""},
		{"", `namespace_prefix "" { acl = "write" }`, ""},
	} {
		wrote := false
		f := &fake{respond: func(req *wire.Request) *wire.Response {
			if req.Read == nil {
				wrote = true
				return noPath
			}
			require.Zero(t, req.Read.MinIndex)
			if _, ok := req.Read.Query.(*catalog.RightsQuery); ok {
				return answer(rightsOf(t, "someone", `acl = "write"`))
			}
			return answer([]*catalog.Policy{{ID: id, Name: "old", Rules: misspelt}})
		}}
		body, err := json.Marshal(map[string]string{"Name": "new", "Rules": c.rules})
		require.NoError(t, err)
		w := serveFor(t.Context(), Config{Config: endpoint.Config{ACLs: true}}, f, http.MethodPut,
			"/v1/acl/policy"+c.path, string(body))
		require.Equal(t, c.refusal == "", wrote, "%v: %s", c, w.Body)
		require.Equal(t, c.refusal != "", w.Code == http.StatusBadRequest, "%v: %s", c, w.Body)
		require.Contains(t, w.Body.String(), c.refusal)
	}
}
