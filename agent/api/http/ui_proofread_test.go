package httpapi

import (
	"encoding/json"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// An editor learns in which line and column the first mistake is.
func TestProofread(t *testing.T) {
	t.Parallel()
	type misprint struct {
		Line, Column int
		Message      string
	}
	for _, c := range []struct {
		language, text string
		want           []misprint
	}{
		{"json", `{"a": [1, 2]}`, []misprint{}},
		{"json", "{\n  \"a\": 1,\n}",
			[]misprint{{3, 1, "invalid character '}' looking for beginning of object key string"}}},
		{"json", "{\n", []misprint{{1, 2, "unexpected end of JSON input"}}},
		{"json", "", []misprint{{1, 1, "unexpected end of JSON input"}}},
		{"yaml", "a: 1\n---\nb: [2]\n", []misprint{}},
		{"yaml", "a: 1\nb: c: d\n", []misprint{{2, 0, "mapping values are not allowed in this context"}}},
		{"hcl", "a = 1\nb {", []misprint{{2, 5, "object expected closing RBRACE got: EOF"}}},
		{"policy", `key "a" { policy = "read" }`, []misprint{}},
		{"policy", "acl = \"read\"\nkey \"a\" {\n  policy = \"reed\"\n}",
			[]misprint{{3, 3, `Invalid key policy: "a" has the policy "reed", which must be read, list, write or deny`}}},
		{"policy", "kv = 1\nacls = \"deny\"",
			[]misprint{{2, 1, `The unknown kind of rule "acls" has no effect: write "acl"`}}},
		{"policy", "\nkv = \"read\"",
			[]misprint{{2, 1, `The unknown kind of rule "kv" is ignored: it neither grants nor denies anything`}}},
		{"policy", "\noperator = \"list\"", []misprint{{2, 1, `Invalid operator policy: "list"`}}},
		{"policy", "node \"a\" {\n",
			[]misprint{{2, 2, "Failed to parse ACL rules: At 2:2: object expected closing RBRACE got: EOF"}}},
		{"entry", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`, []misprint{}},
		{"entry", `{"Kind": "service"}`, []misprint{{0, 0, "invalid config entry kind: service"}}},
	} {
		w := serve(t, &fake{}, "POST", "/v1/internal/ui/proofread?language="+url.QueryEscape(c.language), c.text)
		require.Equal(t, 200, w.Code, w.Body.String())
		var got []misprint
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got))
		require.Equal(t, c.want, got, c.text)
	}
	require.Equal(t, 400, serve(t, &fake{}, "POST", "/v1/internal/ui/proofread", "").Code)
}
