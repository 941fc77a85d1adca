package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatTheUserGaveCounts(t *testing.T) {
	t.Parallel()
	const id, remove = "43cb72df-0000-4000-8000-000000000001", "config delete -kind=mesh -name=mesh "
	const policy, rule = " /v1/acl/policy/" + id, " /v1/acl/binding-rule/" + id
	const erased = "^Warning: the selector was erased, so this rule now matches every login.*former value: s\n$"
	answers := map[string]string{"DELETE /v1/config/mesh/mesh": "true", "GET" + rule: oneRule, "PUT" + rule: oneRule,
		"PUT /v1/kv/k": "true", "GET" + policy: `{"Description":"d","Rules":"# old"}`, "PUT" + policy: "{}"}
	for _, c := range []struct{ args, asked, warning string }{
		{remove + "-modify-index=7", `mesh\?cas=7$`, "^$"},
		{remove + "-modify-index=7 stray", `mesh\?cas=7$`, "^$"},
		{"kv put -cas=false -modify-index=7 -acquire=false -session=s k v", "/v1/kv/k v$", "^$"},
		{"acl policy update -rules= -id=" + id, `"Description":"d","Datacenters"`, "^$"},
		{"acl binding-rule update -selector= -id=" + id, `"Selector":""`, erased},
		{"acl binding-rule update -no-merge -bind-name=r -id=" + id, `"Selector":""`, erased},
		{"acl binding-rule update -selector=x -id=" + id, `"Selector":"x"`, "^$"},
		{"acl binding-rule update -description= -id=" + id, `"Description":"d".*"Selector":"s"`, "-description has no"},
	} {
		a := &agent{answers: answers}
		code, _, errs := run(t, a, "", strings.Fields(c.args)...)
		require.Zero(t, code, errs)
		require.Regexp(t, c.asked, a.asked[len(a.asked)-1], c.args)
		require.Regexp(t, c.warning, errs, c.args)
	}
}

func TestAFlagThatRestrictsIsNeverDropped(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"kv put -modify-index=7 k v":                               "-modify-index without -cas",
		"kv put -modify-index=0 k v":                               "-modify-index without -cas",
		"kv put -session=s k v":                                    "-session without -acquire or -release",
		"config write -modify-index=7 -":                           "-modify-index without -cas",
		"config delete -kind=mesh -name=mesh a -modify-index=7":    "-modify-index after an argument",
		"acl token create -description for a day -expires-ttl 24h": "-expires-ttl after an argument",
		"reload now -http-addr=127.0.0.2:1":                        "-http-addr after an argument",
		"services register -port=1 web.json":                       "-port with a file",
		"intention create -deny -file -":                           "contradicts -allow or -deny",
	} {
		a := &agent{}
		code, _, errs := run(t, a, `{"SourceName":"a","DestinationName":"b","Action":"allow"}`, strings.Fields(args)...)
		require.Equal(t, 1, code, args)
		require.Contains(t, errs, want, args)
		require.Empty(t, a.asked, args)
	}
}

func TestOnlyASelectorThatIsGoneGetsAWarning(t *testing.T) {
	t.Parallel()
	const id = "43cb72df-0000-4000-8000-000000000001"
	const rule = " /v1/acl/binding-rule/" + id
	open := strings.Replace(oneRule, `"Selector":"s"`, `"Selector":""`, 1)
	erase := func(answers map[string]string) (int, string, string) {
		return run(t, &agent{answers: answers}, "", "acl", "binding-rule", "update", "-selector=", "-id="+id)
	}
	code, quiet, errs := erase(map[string]string{"GET" + rule: open, "PUT" + rule: open})
	require.Zero(t, code)
	require.Empty(t, errs, "it had no selector")

	code, out, errs := erase(map[string]string{"GET" + rule: oneRule, "PUT" + rule: open})
	require.Zero(t, code)
	require.Equal(t, quiet, out)
	require.Contains(t, errs, "erased")

	code, _, errs = erase(map[string]string{"GET" + rule: oneRule})
	require.Equal(t, 1, code)
	require.NotContains(t, errs, "erased", "the update has failed")
}
