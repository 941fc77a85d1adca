package command

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli"
)

// Names and texts of others reach the terminal as text: they neither control it nor forge lines.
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
}

func TestOnlyATerminalGetsValuesEscaped(t *testing.T) {
	t.Parallel()
	const name = "山田\u3000太郎\u200d"
	server := httptest.NewServer(&agent{answers: map[string]string{
		"GET /v1/kv/a": `[{"Key":"` + name + `","Value":"G1syShsNCv8="}]`}})
	defer server.Close()
	for terminal, value := range map[bool]string{false: "\x1b[2J\x1b\r\n\xff\n", true: `\x1b[2J\x1b\r` + "\n" + `\xff` + "\n"} {
		for flag, before := range map[string]string{"-recurse=false": "", "-recurse": name + ":", "-detailed": "Value            "} {
			var out strings.Builder
			get := Commands(cli.Streams{Out: &out, Err: t.Output(), Terminal: terminal})["kv get"]
			require.Zero(t, get.Run([]string{"-http-addr", server.URL, flag, "a"}))
			require.True(t, strings.HasSuffix(out.String(), before+value), "%s: %q", flag, out.String())
		}
	}
}
