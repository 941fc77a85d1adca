package command

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQueryWrite(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{"POST /v1/query": `{"ID":"new"}`, "PUT /v1/query/id": "",
		"GET /v1/query": `[{"ID":"id","Name":"web","Service":{"Service":"web"}}]`}}
	file := filepath.Join(t.TempDir(), "web.hcl")
	require.NoError(t, os.WriteFile(file, []byte(`
		name = "Web"
		Service {
			Service  = "web"
			Failover { Targets = [{ Datacenter = "dc2" }] }
		}`), 0o600))
	code, out, errs := run(t, a, "", "query", "write", file)
	require.Equal(t, []any{0, "Prepared query written: \"Web\"\n", ""}, []any{code, out, errs})
	const json = `{"Failover":{"Targets":[{"Datacenter":"dc2"}]},"Service":"web"}`
	require.Equal(t, `PUT /v1/query/id {"Service":`+json+`,"name":"Web"}`, a.asked[1])

	// What query read prints can be written elsewhere.
	a.asked = nil
	code, _, errs = run(t, a, `{"ID":"other","Name":"db","Service":{"Service":"db","Tags":null}}`, "query", "write", "-")
	require.Equal(t, []any{0, ""}, []any{code, errs})
	require.Equal(t, `POST /v1/query {"Name":"db","Service":{"Service":"db","Tags":null}}`, a.asked[1])

	code, _, errs = run(t, a, "a = {", "query", "write", "-")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "Error reading the prepared query: ")
}
