package endpoint

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
)

func TestSpecificationIsServed(t *testing.T) {
	t.Parallel()
	result, err := invoke(t, "GET", "/v1/openapi.json", nil)
	require.NoError(t, err)
	require.Zero(t, result.Status)
	require.JSONEq(t, string(specification()), string(result.Body.(Raw).Bytes))
}

// The fields that the description names are those that package local decodes. It ignores null, and refuses others.
func TestRegistrationsAreDecoded(t *testing.T) {
	t.Parallel()
	all := newSchemas()
	all.of(reflect.TypeFor[serviceBody]())
	nulls := func(name string) map[string]any {
		body := map[string]any{}
		for field := range all.byName[name].(object)["properties"].(object) {
			body[field] = nil
		}
		require.Greater(t, len(body), 10)
		return body
	}
	_, err := local.DecodeService(nulls("ServiceBody"))
	require.NoError(t, err)
	_, err = local.DecodeCheck(nulls("CheckBody"))
	require.NoError(t, err)
}

// recorded is a conversation with Consul (agent/test/conformance/recorded).
type recorded struct {
	Steps []struct {
		ID, Do string
		Answer struct {
			Status int
			JSON   any
		}
	}
}

// odd are answers of Consul that ours are not like: fields that only the request had, null in a list of texts, and a
// count.
var odd = words("catalog-proxy.json/sidecar-nested-shown query-template.json/read ui-services.json/services")

// TestAnswersFitTheSpecification compares the answers that Consul gave with the description of ours.
func TestAnswersFitTheSpecification(t *testing.T) {
	t.Parallel()
	description, err := jsonschema.UnmarshalJSON(strings.NewReader(string(specification())))
	require.NoError(t, err)
	closed(description)
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource("openapi.json", description))
	files, err := filepath.Glob("../../test/conformance/recorded/*/*.json")
	require.NoError(t, err)
	compared := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var conversation recorded
		require.NoError(t, json.Unmarshal(text, &conversation))
		for _, step := range conversation.Steps {
			method, target, _ := strings.Cut(step.Do, " ")
			path, query, _ := strings.Cut(target, "?")
			route := routeOf(method, path)
			if step.Answer.Status != http.StatusOK || step.Answer.JSON == nil || route == "" ||
				strings.Contains(query, "raw") || slices.Contains(odd, filepath.Base(file)+"/"+step.ID) {
				continue
			}
			escaped := strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace(route)
			schema, err := compiler.Compile("openapi.json#/paths/" + escaped + "/" + strings.ToLower(method) +
				"/responses/200/content/application~1json/schema")
			if err != nil {
				continue // nothing is said about it
			}
			compared++
			if err := schema.Validate(known(step.Answer.JSON)); err != nil {
				t.Errorf("%s %s: %s: %v", file, step.ID, step.Do, err)
			}
		}
	}
	require.Greater(t, compared, 2000)
}

var arguments = regexp.MustCompile(`\{.*\}`)

// routeOf returns the path in the table for a request that works.
func routeOf(method, path string) string {
	e, _ := Find(path)
	if e == nil || e.Route(method) == nil {
		return ""
	}
	for _, r := range table {
		name, pattern, _ := r.parts()
		if bare := arguments.ReplaceAllString(pattern, ""); name == method && bare == e.Prefix+e.Suffix {
			return pattern
		}
	}
	return ""
}

// closed refuses fields that the description does not name, so that the test finds what is missing.
func closed(v any) {
	switch v := v.(type) {
	case map[string]any:
		if v["type"] == "object" && v["properties"] != nil {
			v["additionalProperties"] = false
		}
		for _, inner := range v {
			closed(inner)
		}
	case []any:
		for _, inner := range v {
			closed(inner)
		}
	}
}

// known drops what the recording only has names for, and the null of a filter that Concord leaves out.
func known(v any) any {
	named := func(v any) bool { text, ok := v.(string); return ok && strings.Contains(text, "$") }
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(name string, inner any) bool { return named(inner) || name == "ExtAuthz" && inner == nil })
		for _, inner := range v {
			known(inner)
		}
	case []any:
		v = slices.DeleteFunc(v, named)
		for _, inner := range v {
			known(inner)
		}
		return v
	}
	return v
}
