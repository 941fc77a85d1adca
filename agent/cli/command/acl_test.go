package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACLVerbs(t *testing.T) {
	t.Parallel()
	const id, other = "aaaaaaaa-0000-4000-8000-000000000001", "abbbbbbb-0000-4000-8000-000000000001"
	const path, grants = "/v1/acl/token/" + id,
		`"ServiceIdentities":[{"ServiceName":"web"}],"CreateIndex":7,"ModifyIndex":8}`
	const old = `{"AccessorID":"` + id + `","SecretID":"s","Description":"d","Local":false,"Policies":[{"ID":"p","Name":"app"}],` + grants
	role := `{"ID":"` + id + `","Name":"ops","Description":"","Policies":[{"ID":"p","Name":"app"}]}`
	dir := t.TempDir()
	file := filepath.Join(dir, "templates.hcl")
	require.NoError(t, os.WriteFile(file, []byte(`TemplatedPolicy "builtin/service" { Name = "api" }`), 0o600))
	tokenPut := func(policies string) string {
		return "PUT " + path + ` {"AccessorID":"` + id + `","SecretID":"s","Description":"d","Local":false,"Policies":[` + policies +
			`],` + grants
	}
	update := map[string]string{"GET " + path: old, "PUT " + path: old}
	tokens := map[string]string{"GET /v1/acl/tokens": `[{"AccessorID":"` + id + `"},{"AccessorID":"` + other + `"}]`,
		"GET " + path: old}
	const templates = `{"Name":"ops","TemplatedPolicies":[{"TemplateName":"a"}]}`
	for args, c := range map[string]struct {
		answers map[string]string
		code    int
		out     string // a part of it
		asked   string // last
	}{
		"acl token read -accessor-id aa": {tokens, 0,
			"Policies:\n   p - app\nService Identities:\n   web (Datacenters: all)\n", ""},
		"acl token read -accessor-id a": {tokens, 1, "Error determining token ID: Partial token ID is not unique", ""},
		"acl token read -expanded -accessor-id " + id: {map[string]string{"GET " + path: `{"ExpandedPolicies":[{"Name":` +
			`"synthetic-policy-0a73","Description":"of web","Rules":"a"}],"AgentACLDefaultPolicy":"deny"}`}, 0,
			"Rules:\n   of web:\n      a\nDefault Policy:   deny,", ""},
		// What the flags do not name stays, also identities.
		"acl token update -accessor-id " + id + " -policy-name x": {update, 0, "",
			tokenPut(`{"ID":"","Name":"x"}`)},
		"acl token update -accessor-id " + id + " -append-policy-name x": {update, 0, "",
			tokenPut(`{"ID":"p","Name":"app"},{"ID":"","Name":"x"}`)},
		"acl token update -accessor-id " + id + " -merge-policies -policy-name x": {update, 0, "",
			tokenPut(`{"ID":"p","Name":"app"},{"ID":"","Name":"x"}`)},
		"acl token create": {nil, 1, "Cannot create a token without specifying", ""},
		"acl token create -templated-policy-file " + file: {map[string]string{"PUT /v1/acl/token": old}, 0, "",
			`PUT /v1/acl/token {"AccessorID":"","SecretID":"","Description":"","Local":false,"CreateIndex":0,"ModifyIndex":0,` +
				`"TemplatedPolicies":[{"TemplateName":"builtin/service","TemplateVariables":{"Name":"api"}}]}`},
		"acl token update -accessor-id " + id + " -replace-templated-policy builtin/dns": {update, 0, "",
			strings.Replace(tokenPut(`{"ID":"p","Name":"app"}`), `"Policies"`,
				`"TemplatedPolicies":[{"TemplateName":"builtin/dns"}],`+
					`"Policies"`, 1)},
		"acl role update -id " + id + " -append-templated-policy t -var name:x": {map[string]string{
			"GET /v1/acl/role/" + id: templates, "PUT /v1/acl/role/" + id: templates}, 0, "", "PUT /v1/acl/role/" + id +
			` {"ID":"","Name":"ops","Description":"","Hash":null,"CreateIndex":0,"ModifyIndex":0,"TemplatedPolicies":[` +
			`{"TemplateName":"a"},{"TemplateName":"t","TemplateVariables":{"Name":"x"}}]}`},
		"acl role update -id " + id + " -replace-templated-policy t": {map[string]string{
			"GET /v1/acl/role/" + id: templates, "PUT /v1/acl/role/" + id: templates}, 0, "", "PUT /v1/acl/role/" + id +
			` {"ID":"","Name":"ops","Description":"","Hash":null,"CreateIndex":0,"ModifyIndex":0,"TemplatedPolicies":[` +
			`{"TemplateName":"t"}]}`},
		"acl role read -name ops":  {map[string]string{"GET /v1/acl/role/name/ops": role}, 0, "Name:         ops\n", ""},
		"acl role read -name none": {nil, 1, `Role not found with name "none"`, ""},
		"acl role list": {map[string]string{"GET /v1/acl/roles": "[" + role + "]"}, 0,
			"ops:\n   ID:           " + id + "\n   Description:  \n   Policies:\n      p - app\n", ""},
		"acl role create -policy-name a": {nil, 1, "'-name' flag", ""},
		"acl role delete -name ops": {map[string]string{"GET /v1/acl/roles": "[" + role + "]",
			"DELETE /v1/acl/role/" + id: "true"}, 0, "deleted successfully", ""},
		"acl set-agent-token recovery x": {map[string]string{"PUT /v1/agent/token/agent_recovery": ""}, 0,
			"set successfully", `PUT /v1/agent/token/agent_recovery {"Token":"x"}`},
		"acl templated-policy preview -file=none":   {nil, 1, "Failed to read file", ""},
		"acl policy create -name=a -rules=@no.hcl":  {nil, 1, "Error loading rules: Failed to read file", ""},
		"acl token create -node-identity n":         {nil, 1, `Malformed -node-identity argument: "n"`, ""},
		"acl bootstrap a b":                         {nil, 1, "This command takes up to one argument", ""},
		"acl bootstrap -format=xml":                 {nil, 1, "Unknown format: xml", ""},
		"acl token read -self -expanded":            {nil, 1, "Cannot use both -expanded and -self", ""},
		"acl templated-policy preview -name=x -var": {nil, 1, "flag needs an argument", ""},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			a := &agent{answers: c.answers}
			code, out, errs := run(t, a, "", strings.Fields(args)...)
			require.Equal(t, c.code, code, errs)
			require.Contains(t, out+errs, c.out)
			if c.asked != "" {
				verb, want, _ := strings.Cut(c.asked, "{")
				done, got, _ := strings.Cut(a.asked[len(a.asked)-1], "{")
				require.Equal(t, verb, done)
				require.JSONEq(t, "{"+want, "{"+got)
			}
		})
	}
}
