package endpoint

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/fielddocs"
	"concord/agent/node/local"
	"concord/internal/test/golden"
)

// definitionsHead has apostrophes in place of backticks.
const definitionsHead = `# Service and check definitions

Generated from the types in 'agent/node/local' by 'go test ./agent/api/endpoint -run Reference -update'.

A definition registers a service or a health check with an agent. Write it as a 'service' or 'check' block in a
[configuration file](configuration.md), or send it as JSON to 'PUT /v1/agent/service/register' or
'PUT /v1/agent/check/register'. [Services and health checks](guides/services.md) has examples.

Files accept both spellings of a field. In the API, use the second. An unknown field is an error. A duration is a string
such as '"10s"'; the API also accepts a number of nanoseconds.

## Check types

A check has exactly one type. All types except TTL and alias need an 'interval'.

| type | set | passing | warning |
|---|---|---|---|
| HTTP | 'http' | status 2xx | status 429 |
| TCP | 'tcp' | the connection succeeds | |
| UDP | 'udp' | a response arrives before the timeout | |
| gRPC | 'grpc' | the health service reports 'SERVING' | |
| HTTP/2 ping | 'h2ping' | the ping is acknowledged | |
| script | 'args' | exit code 0 | exit code 1 |
| Docker | 'args' and 'docker_container_id' | exit code 0 | exit code 1 |
| systemd unit | 'os_service' | the unit is active | it is starting, reloading or refreshing, but not while it waits for its automatic restart |
| TTL | 'ttl' | the application reported so within the TTL | the application reported so within the TTL |
| alias | 'alias_service' or 'alias_node' | all checks of the target pass | the worst check of the target is in warning |

Every other result is critical. Script and Docker checks need 'enable_local_script_checks' if a file defines them, and
'enable_script_checks' if the API does. Under the systemd units they run in a [sandbox](install.md#the-sandbox), and
Docker checks need 'SupplementaryGroups=docker'.

An alias of another node reads with the token with which it was registered, or else with the default token. That
needs 'node:read' and 'service:read' on the target. Otherwise the check is critical, and its output says why. Only a
check from a configuration file also tries the agent token, and has the token of its service if it lacks one.
An alias within one agent needs no permission on its target.

Only the agent with which a check is registered runs it. A check that is written with 'PUT /v1/catalog/register' is never run,
even if it has a 'Definition': it keeps the status that it was given.
`

// TestDefinitionsReference compares docs/definitions.md with the fields that agents accept.
func TestDefinitionsReference(t *testing.T) {
	t.Parallel()
	const table = "\n## %s\n\n| in files | in the API | type | description |\n|---|---|---|---|\n"
	page := strings.ReplaceAll(definitionsHead, "'", "`")
	service, check := reflect.TypeFor[serviceBody](), reflect.TypeFor[checkBody]()
	page += fmt.Sprintf(table, "Check") + definitionRows(t, check, []string{"check"})
	page += fmt.Sprintf(table, "Service") + definitionRows(t, service, nil)
	golden.File(t, "../../../docs/definitions.md", page)
}

// definitionRows describes the fields of the object at a path in a service definition.
func definitionRows(t *testing.T, structure reflect.Type, path []string) (rows string) {
	for _, f := range shown(structure) {
		at := append(slices.Clone(path), snakeCase(f.Name))
		if !acceptedInFile(at) {
			require.Equal(t, "MutualTLSMode", f.Name, "the API describes %v, but definitions do not accept it", at)
			continue // only config entries set it
		}
		of := f.Type
		if other, ok := folded[of]; ok {
			of = other
		}
		kind, inner := fielddocs.Type(of)
		name := strings.TrimPrefix(strings.Join(at, "."), "check.")
		rows += fmt.Sprintf("| `%s` | `%s` | %s | %s |\n", name, f.Name, kind, fielddocs.Of(structure, f))
		if inner != nil && inner != reflect.TypeFor[serviceBody]() && inner != reflect.TypeFor[checkBody]() {
			if of.Kind() == reflect.Map {
				at = append(at, "NAME")
			}
			rows += definitionRows(t, inner, at)
		}
	}
	return rows
}

func acceptedInFile(path []string) bool {
	var value any
	for _, key := range slices.Backward(path) {
		value = map[string]any{key: value}
	}
	_, err := local.DecodeServiceInFile("service", value.(map[string]any))
	return err == nil
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])|([A-Z])([A-Z][a-z])`)

// snakeCase turns TLSSkipVerify into tls_skip_verify.
func snakeCase(name string) string {
	return strings.ToLower(wordBoundary.ReplaceAllString(name, "${1}${3}_${2}${4}"))
}
