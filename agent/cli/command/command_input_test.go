package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// runOnFile runs a command in which FILE stands for a file with a text.
func runOnFile(t *testing.T, a *agent, text, command string) (code int, errs string) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	args := strings.Fields(command)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "FILE", path)
	}
	code, _, errs = run(t, a, text, args...)
	return code, errs
}

// A failed generator leaves an empty file, which must not erase a policy's denials.
func TestAnEmptyFileGivesNoRulesAndNoSecret(t *testing.T) {
	t.Parallel()
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	for _, command := range []string{"acl policy create -name=a -rules=@FILE", "acl policy update -id=" + id + " -rules=@FILE",
		"acl policy update -id=" + id + " -rules=-", "acl bootstrap FILE", "acl bootstrap -"} {
		a := &agent{answers: map[string]string{"GET /v1/acl/policy/" + id: `{"ID":"` + id + `","Name":"a"}`}}
		code, errs := runOnFile(t, a, "\n", command)
		require.Equal(t, 1, code, command)
		require.Contains(t, errs, "it is empty", command)
		require.NotContains(t, strings.Join(a.asked, "\n"), "PUT", command)
	}
}

func TestFilesOfTemplatedPolicies(t *testing.T) {
	t.Parallel()
	const command = "acl token create -templated-policy-file=FILE"
	const both = `[{"TemplateName":"a","TemplateVariables":{"Name":"007"},"Datacenters":["dc2"]},{"TemplateName":"b"}]`
	for _, text := range []string{
		"TemplatedPolicy \"a\" { Name = 007, Datacenters = [\"dc2\"] }\nTemplatedPolicy \"b\" {}",
		`{"TemplatedPolicy": {"a": {"name": "007", "datacenters": ["dc2"]}, "b": {}}}`,
		`{"TemplatedPolicy": [{"a": [{"Name": "007", "Datacenters": ["dc2"]}]}, {"b": [{}]}]}`,
	} {
		a := &agent{answers: map[string]string{"PUT /v1/acl/token": "{}"}}
		code, errs := runOnFile(t, a, text, command)
		require.Zero(t, code, errs)
		require.Contains(t, a.asked[len(a.asked)-1], both, text)
	}
	for text, want := range map[string]string{
		`TemplatedPolicy "a" { Name = "api", Datacenter = ["dc2"] }`: "invalid keys: Datacenter", // it would be valid everywhere
		"TemplatedPolicy \"a\" {\u00a0Name = \"api\" }":              "write a usual space",
	} {
		code, errs := runOnFile(t, &agent{}, text, command)
		require.Equal(t, 1, code, text)
		require.Contains(t, errs, want)
	}
}

func TestBase64IsText(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{"PUT /v1/kv/k": "true"}}
	code, errs := runOnFile(t, a, "\ufeffYWJj\r\n", "kv put -base64 k @FILE")
	require.Zero(t, code, errs)
	require.Equal(t, []string{"PUT /v1/kv/k abc"}, a.asked)
}
