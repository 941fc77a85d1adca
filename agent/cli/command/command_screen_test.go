package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Names and texts of others reach the terminal as text: they neither control it nor forge lines. Only the value of a
// single key is printed as it is.
func TestNamesDoNotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const name, shown = `\u001b[2J\nweb\u009b\u202e`, `\x1b[2J\nweb\u009b\u202e`
	for command, c := range map[string]struct{ path, answer string }{
		"catalog nodes":       {"/v1/catalog/nodes", `[{"Node":"` + name + `"}]`},
		"catalog services":    {"/v1/catalog/services", `{"` + name + `":[]}`},
		"catalog datacenters": {"/v1/catalog/datacenters", `["` + name + `"]`},
		"session list":        {"/v1/session/list", `[{"ID":"1","Name":"` + name + `"}]`},
		"query list":          {"/v1/query", `[{"ID":"1","Name":"` + name + `"}]`},
		"members":             {"/v1/agent/members", `[{"Name":"` + name + `"}]`},
		"kv get -recurse":     {"/v1/kv/", `[{"Key":"` + name + `"}]`},
		"kv get -keys":        {"/v1/kv/", `["` + name + `"]`},
		"intention list":      {"/v1/connect/intentions", `[{"SourceName":"` + name + `"}]`},
		"acl policy list":     {"/v1/acl/policies", `[{"Name":"a","Description":"` + name + `"}]`},

		"config list -kind=service-defaults": {"/v1/config/service-defaults", `[{"Name":"` + name + `"}]`},
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			a := &agent{answers: map[string]string{"GET " + c.path: c.answer}}
			code, out, errs := run(t, a, "", strings.Fields(command)...)
			require.Zero(t, code, errs)
			require.Contains(t, out, shown)
			require.NotContains(t, out, "\x1b")
		})
	}
	a := &agent{answers: map[string]string{"GET /v1/kv/a": `[{"Key":"a","Value":"G1syShs="}]`}}
	_, out, _ := run(t, a, "", "kv", "get", "a")
	require.Equal(t, "\x1b[2J\x1b\n", out)
	a = &agent{answers: map[string]string{"GET /v1/kv/a": `[{"Key":"a","Value":"G1syShsKYg=="}]`}}
	_, out, _ = run(t, a, "", "kv", "get", "-recurse", "a")
	require.Equal(t, `a:\x1b[2J\x1b`+"\nb\n", out, "values keep their lines, as scripts expect")
}
