//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const managementToken = "0f000000-0000-4000-8000-00000000000f"

func withToken(a *testcluster.Agent, token, method, path, body string) (int, string, error) {
	req, err := http.NewRequest(method, "http://"+a.HTTPAddr()+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	resp, err := (&http.Client{Timeout: testcluster.Patience}).Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(out), err
}

// hostileBodies are the deepest and the most expensive bodies of a size.
func hostileBodies(size int) map[string]string {
	fill := func(start, part, end string) string {
		return start + strings.Repeat(part, (size-len(start+end))/len(part)) + end
	}
	const entry = `{"Kind":"proxy-defaults","Name":"global","Config":{"`
	return map[string]string{
		"lists":        fill("", "[", ""),
		"objects":      fill("", `{"a":`, ""),
		"blocks":       fill("", "a{", ""),
		"rules":        fill(`{"Name":"a","Rules":"a=`, "[", `"}`),
		"many objects": fill("[", "{},", "{}]"),
		"many checks":  fill(`{"Node":"a","Address":"a","Checks":[`, "{},", "{}]}"),
		"in a string": fill(entry+`envoy_tracing_json":"{\"a\":`+strings.Repeat("[", 8000), " ",
			strings.Repeat("]", 8000)+`}"}}`),
		"long key": fill(entry+strings.Repeat("a", size/2)+`":[`, "0,", "0]}}"),
	}
}

// target is a request to a route.
type target struct {
	method, path string
	takesBody    bool
}

// everyRoute lists the routes from the agent's description of its API. The proofreader counts once for each language.
func everyRoute(a *testcluster.Agent) (all []target) {
	type operation struct{ RequestBody json.RawMessage }
	described := testcluster.Get[struct {
		Paths map[string]map[string]operation
	}](a, "/v1/openapi.json")
	argument := regexp.MustCompile(`\{\w+\}`)
	for path, methods := range described.Paths {
		for method, op := range methods {
			queries := []string{""}
			if strings.HasSuffix(path, "/proofread") {
				queries = strings.Fields("?language=hcl ?language=policy ?language=entry ?language=json ?language=yaml")
			}
			for _, query := range queries {
				all = append(all, target{strings.ToUpper(method),
					argument.ReplaceAllString(path, "00000000-0000-4000-8000-000000000001") + query, op.RequestBody != nil})
			}
		}
	}
	return all
}

// allocated is how many bytes the agent has allocated since its start.
func allocated(t *testing.T, a *testcluster.Agent) float64 {
	_, text, err := withToken(a, managementToken, "GET", "/v1/agent/metrics?format=prometheus", "")
	require.NoError(t, err)
	found := regexp.MustCompile(`\ngo_memstats_alloc_bytes_total (\S+)`).FindStringSubmatch(text)
	require.NotNil(t, found, text)
	n, err := strconv.ParseFloat(found[1], 64)
	require.NoError(t, err)
	return n
}

// The cost is measured in allocated memory, which does not depend on the speed of the machine.
func TestHostileBodiesWithoutAToken(t *testing.T) {
	t.Parallel()
	const memoryCap, budget = 1 << 30, 24 << 20
	a := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true,
		"telemetry": map[string]any{"prometheus_retention_time": "1h"}, "connect": map[string]any{"enabled": true},
		"acl": map[string]any{"enabled": true, "default_policy": "deny",
			"tokens": map[string]any{"initial_management": managementToken, "agent": managementToken}}})
	a.Under = []string{"sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$0" "$@"`, memoryCap>>10)}
	a.Start()
	testcluster.Eventually(t, "the token works", func() string {
		status, out, _ := withToken(a, managementToken, "GET", "/v1/acl/policies", "")
		return map[bool]string{false: fmt.Sprint(status, out)}[status == 200]
	})
	// Routes take bodies of up to 64 KiB, 512 KiB or 1 MiB. Up to 16 KiB they are parsed for any client.
	sizes := []int{1 << 20, 512 << 10, 64 << 10, 16 << 10}
	bodies := map[int]map[string]string{}
	for _, size := range sizes {
		bodies[size] = hostileBodies(size)
	}
	routes, requests, before := everyRoute(a), 0, allocated(t, a)
	require.Greater(t, len(routes), 150)
	for _, r := range routes {
		send := func(name string, size int) (status int) {
			status, text, err := withToken(a, "", r.method, r.path, bodies[size][name])
			if requests++; err != nil { // the agent answers without reading all of the body, and closes the connection
				return 413
			}
			readsOnly := strings.Contains(r.path, "/proofread") && size == slices.Min(sizes)
			require.True(t, status >= 400 || !r.takesBody || readsOnly,
				"%s %s, %s of %d bytes: %d %.200s", r.method, r.path, name, size, status, text)
			return status
		}
		measure := func(name string) {
			after := allocated(t, a)
			require.Less(t, after-before, float64(budget), "%s %s, %s", r.method, r.path, name)
			before = after
		}
		if !r.takesBody {
			send("lists", sizes[0])
			measure("lists")
			continue
		}
		for name := range bodies[sizes[0]] {
			for _, size := range sizes[:len(sizes)-1] {
				if send(name, size) != 413 {
					break
				}
			}
			send(name, slices.Min(sizes))
			measure(name)
		}
	}
	t.Logf("%d requests to %d routes", requests, len(routes))
	require.NotContains(t, a.Log(), "panic")
}
