package endpoint

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/golden"
)

// enterpriseOnly are the endpoints that only Consul Enterprise has.
var enterpriseOnly = []string{
	"GET /v1/namespaces", "PUT /v1/namespace",
	"GET /v1/namespace/{name}", "PUT /v1/namespace/{name}", "DELETE /v1/namespace/{name}",
	"GET /v1/partitions", "PUT /v1/partition",
	"GET /v1/partition/{name}", "PUT /v1/partition/{name}", "DELETE /v1/partition/{name}",
	"GET /v1/operator/area", "POST /v1/operator/area",
	"GET /v1/operator/area/{area}", "PUT /v1/operator/area/{area}", "DELETE /v1/operator/area/{area}",
	"GET /v1/operator/area/{area}/members", "PUT /v1/operator/area/{area}/join",
	"GET /v1/operator/license", "PUT /v1/operator/license", "DELETE /v1/operator/license",
	"GET /v1/operator/segment", "GET /v1/operator/utilization", "POST /v1/operator/audit-hash",
}

func TestEnterpriseIsUnknown(t *testing.T) {
	t.Parallel()
	for _, request := range enterpriseOnly {
		_, path, _ := strings.Cut(request, " ")
		for _, form := range []string{path, path + "/"} { // a client would be redirected to the second
			e, _ := Find(form)
			require.Nil(t, e, request)
		}
	}
}

// TestReference compares docs/api.md with the table that it is made from.
func TestReference(t *testing.T) {
	t.Parallel()
	golden.File(t, "../../../docs/api.md", reference())
}

// keysReference has apostrophes in place of backticks.
const keysReference = `
## Idempotency keys

A write that timed out may have been applied. With the header 'Idempotency-Key' you can safely retry it, at any
agent. The servers apply it once, and return the first result, such as the same session ID or the same failed 'cas'.
Use a new random value for each write: 1 to 255 printable ASCII characters, with or without quotes. In quotes it is
a string of RFC 8941, as in the IETF draft of the header: escapes are decoded, and parameters are ignored.

A key belongs to its token and to the datacenter that stores the write. Clients without a token share their keys,
whatever default tokens their agents have.
The servers keep a key for at least 10 minutes, also across restarts and leader changes. A retry that reaches the leader
later may be applied again. A denial is kept for a shorter time, if at all. A retry gets the first result even if a
restore has undone the write: use a new key to write again.

If the token was deleted since, or has lost the permission, a retry gets only the outcome: a created ID is all zeros, an
ACL record is empty, and a transaction has no results. Values that were
[purged](guides/history.md#secrets-and-permissions) since are left out for every token.

| status | 'Idempotency-Status' | meaning |
|---|---|---|
| as usual | 'applied' | this request was applied |
| as the first time | 'replayed' | an earlier request was applied, and this is its result. If that is still running, this one waits for it, where the draft has a 409 |
| as usual | 'ignored' | the key had no effect: the request was invalid, or the endpoint does not support keys |
| 400 | | the key is empty, too long, or sent twice |
| 403, or 409 for a transaction | | the token lacks a permission, and nothing was written |
| 422 | | the key was used with another method, path, query or body |
| 429 | | the token has filled its share of the room for keys. No key is dropped early: retry later |
| 503 | | a server is too old for keys, and nothing was written. Retry after the upgrade |
| 500 | | the outcome is unknown: retry within 10 minutes of the first request. Or the body says that the write was applied, but its result is over 1 MiB or did not fit into the share |

Keys and their results have 128 MiB. The first 64 MiB, about 700,000 small writes, are open to all tokens. Beyond that,
a token gets new keys only while its own take less than 1/32 of the free room: about 2 MiB if one other token has filled
the first half. Denied writes take none of it. 'doctor' and the metric 'consul_idempotency_full_shares' report a
full share.

Keys work for keys and values, transactions, the catalog, creating and destroying sessions, prepared queries, ACLs and
logins, config entries, intentions, the autopilot configuration, and deleting a peering. '/v1/acl/bootstrap' supports
them only with a 'BootstrapSecret'. Other endpoints, such as '/v1/agent/' and '/v1/event/', run each request and respond
with 'ignored', because some proxies add the header to all requests.

## Limits

- A request may have 500 headers.
- JSON and HCL may nest 64 levels deep, also inside a setting.
- A JSON body of more than 16 KiB or 512 values is parsed only if the client has one of the route's permissions. On
  routes that need no permission, it may have 8,192 values.
- The case-insensitive character ranges in one filter's regular expressions may cover about 500,000 characters.
`

func reference() string {
	var b strings.Builder
	b.WriteString(`# HTTP API

Generated from ` + "`agent/api/endpoint/routes.go`" + ` by ` + "`go test ./agent/api/endpoint -run Reference -update`" + `. Consul's documentation
(https://developer.hashicorp.com/consul/api-docs) describes the request and response bodies. Each agent also serves them as
OpenAPI 3.1 at ` + "`/v1/openapi.json`" + `. [Errors](errors.md) lists the error responses.

"Permissions" lists the ACL permissions that a request can need, depending on the resources that it names. They apply only if
ACLs are enabled. A request without a permission gets 403, and a list omits the results that the token cannot read. With
` + "`peer`" + `, a token sees everything that the peer exports if it can read all nodes and services, or write any service.

An unknown parameter gets 400 if it is one typo away from a parameter of the endpoint, or differs only in case, such as
` + "`pasing`, `tll` or `Recurse`" + `. So do a condition that a write does not have, and ` + "`since`" + ` on a list that does not support it. Other
unknown parameters are ignored, because clients send one set of options with all requests. The agent logs the parameters that
a write ignored, and the filters that a read ignored, such as ` + "`passing`" + ` in the catalog.
` + strings.ReplaceAll(keysReference, "'", "`"))
	group := ""
	for _, r := range table {
		method, path, params := r.parts()
		if g := groupOf(path); strings.TrimSuffix(g, "s") != strings.TrimSuffix(group, "s") {
			group = g
			fmt.Fprintf(&b, "\n## %s\n\n| request | description | parameters | body | permissions |\n|---|---|---|---|---|\n", group)
		}
		var needs []string
		for _, need := range r.needs {
			needs = append(needs, need.String())
		}
		fmt.Fprintf(&b, "| `%s %s` | %s | %s | %s | %s |\n", method, path, r.summary, quoted(params), r.takes.text,
			quoted(needs))
	}
	b.WriteString("\n## Consul Enterprise\n\nThese endpoints exist only in Consul Enterprise. Concord responds with 404:\n\n")
	for _, request := range enterpriseOnly {
		fmt.Fprintf(&b, "- `%s`\n", request)
	}
	describe(&b, "Parameters of all endpoints", commonNames)
	own := slices.Sorted(maps.Keys(parameters))
	own = slices.DeleteFunc(own, func(name string) bool { return slices.Contains(commonNames, name) })
	describe(&b, "Other parameters", own)
	return b.String()
}

func quoted(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, "` `") + "`"
}

func describe(b *strings.Builder, title string, names []string) {
	fmt.Fprintf(b, "\n## %s\n\n| parameter | value | effect |\n|---|---|---|\n", title)
	for _, name := range names {
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", name, parameters[name].value, parameters[name].effect)
	}
}
