package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfigAndIntentionVerbs(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "web.hcl")
	require.NoError(t, os.WriteFile(file, []byte("\ufeffkind = \"service-defaults\"\nname = \"web\"\nprotocol = \"http\""), 0o600))
	const web, exact = "/v1/config/service-defaults/web", "/v1/connect/intentions/exact"
	deny := `{"ID":"","SourceName":"a","DestinationName":"b","Action":"deny"}`
	for args, c := range map[string]struct {
		answers map[string]string
		code    int
		out     string // a part of it
		asked   string // last, a part of it
	}{
		"config write " + file: {map[string]string{"PUT /v1/config": "true"}, 0, "Config entry written: service-defaults/web",
			`"Protocol":"http"`},
		"config write -cas -modify-index 7 " + file: {map[string]string{"PUT /v1/config?cas=7": "false",
			"PUT /v1/config": "false"}, 1, "Config entry not updated: service-defaults/web", ""},
		"config write -cas " + file: {map[string]string{"GET /v1/config/service-splitter/web": "{}",
			"PUT /v1/config": `500!discovery chain "web" uses a protocol "tcp"`}, 1, "first: service-splitter/web", ""},
		"config write -cas=false " + file: {map[string]string{"PUT /v1/config": `500!service "web" has protocol "tcp"`,
			"GET /v1/config/ingress-gateway": `[{"Name":"a"},{"Name":"b","Listeners":[{"Services":[{"Name":"web"}]}]}]`},
			1, "first: ingress-gateway/b", ""},
		"config write /none": {nil, 1, "Failed to load data: Failed to read file: open /none", ""},
		"config write":       {nil, 1, "Must provide exactly one positional argument", ""},
		"config read -kind service-defaults -name web": {map[string]string{"GET " + web: `{"Kind":"service-defaults"}`}, 0,
			`"Kind": "service-defaults"`, ""},
		"config delete -kind service-intentions -name *": {map[string]string{
			"DELETE /v1/config/service-intentions/*": "{}"}, 0, "deleted", ""},
		"config list -kind mesh":                              {map[string]string{"GET /v1/config/mesh": `[{"Kind":"mesh"}]`}, 0, "mesh\n", ""},
		"config delete -filename " + file:                     {map[string]string{"DELETE " + web: "{}"}, 0, "deleted", ""},
		"config delete -name web -filename " + file:           {nil, 1, "cannot be combined with -kind or -name", ""},
		"config delete -kind service-defaults":                {nil, 1, "Must specify the -name parameter", ""},
		"config delete -kind service-defaults -name web":      {map[string]string{"DELETE " + web: "{}"}, 0, "deleted", ""},
		"config delete -kind service-defaults -name web -cas": {nil, 1, "-modify-index greater than 0", ""},

		"intention create -deny a b": {map[string]string{"POST /v1/connect/intentions": `{"ID":"x"}`}, 0,
			"Created: a => b (deny)\n", `"Action":"deny"`},
		"intention create -replace a b": {map[string]string{"GET " + exact: deny, "PUT " + exact: "true"}, 0, "",
			`"Action":"allow"`},
		"intention check a b":    {map[string]string{"GET /v1/connect/intentions/check": `{"Allowed":false}`}, 1, "Denied\n", ""},
		"intention check a":      {nil, 2, "requires exactly two arguments", ""},
		"intention get a b":      {map[string]string{"GET " + exact: deny}, 0, "Action:       deny\n", ""},
		"intention delete a b c": {nil, 1, "command requires exactly 1 or 2 arguments", ""},
		"intention match b": {map[string]string{"GET /v1/connect/intentions/match": `{"b":[` + deny + `]}`}, 0,
			"a => b (deny)\n", ""},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			a := &agent{answers: c.answers}
			code, out, errs := run(t, a, "", strings.Fields(args)...)
			require.Equal(t, c.code, code, errs)
			require.Contains(t, out+errs, c.out)
			if c.asked != "" {
				require.Contains(t, a.asked[len(a.asked)-1], c.asked)
			}
		})
	}
}

// Verbs read files as people have them, and name the file that they cannot read.
func TestFilesOfVerbs(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "f")
	const policies, intentions = "/v1/acl/policy", "/v1/connect/intentions"
	for _, c := range []struct{ verb, text, want string }{
		{"kv import @", "\ufeff[{\"key\": \"a\", \"flags\": 0, \"value\": \"YQ==\"}, // one\n]", "Imported: a\n"},
		{"kv import @", "", "Cannot unmarshal data: FILE: it is empty, as a failed export leaves it. An export without keys has []\n"},
		{"intention create -file ", "{\"SourceName\": \"a\", \"DestinationName\": \"b\",}", "Created: a => b ()\n"},
		{"intention create -file ", "{}\x00", "Error: FILE: line 1: this is not text in UTF-8: save the file as UTF-8\n"},
		{"intention create -file ", "null", "Error: FILE: an intention needs a SourceName and a DestinationName\n"},
		{"query write ", "null", "Error reading the prepared query: FILE: it is empty\n"},
		{"config write ", " ", "Failed to load data: FILE: it is empty\n"},
		{"acl policy create -name a -rules @", "# old\racl = \"read\"", "# old\nacl = \"read\"\n"},
		{"acl policy create -name a -rules @", "acl = “read”", "Error loading rules: FILE: At 1:7: illegal char: write \" " +
			"in place of “\n"},
		{"connect ca set-config -config-file ", "'", "Error parsing config file: FILE: invalid character '\\'' looking for " +
			"beginning of value (line 1: write \" in place of ')\n"},
	} {
		require.NoError(t, os.WriteFile(file, []byte(c.text), 0o600))
		a := &agent{answers: map[string]string{"PUT /v1/kv/a": "true", "POST " + intentions: "{}",
			"PUT " + policies: `{"Rules": "# old\nacl = \"read\""}`}}
		_, out, errs := run(t, a, "", strings.Fields(c.verb+file)...)
		require.Contains(t, out+errs, strings.ReplaceAll(c.want, "FILE", file), c.verb)
		if strings.HasPrefix(c.verb, "acl") && len(a.asked) > 0 {
			require.Contains(t, a.asked[0], `# old\nacl`)
		}
	}
}
