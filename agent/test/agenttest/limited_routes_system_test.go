//go:build system

package agenttest

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/agent/test/routecalls"
)

// Under a rate limit, each route works or responds with a status after which clients try again.
func TestEveryRouteReportsARateLimit(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"server", "client"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) { newRouteFixture(w, role).callUnderLimits() })
		})
	}
}

func (f *routeFixture) callUnderLimits() {
	// Some calls would lift the limit or stop the agent. A restore waits a minute for the limit to let it pass.
	calls := slices.DeleteFunc(slices.Clone(routecalls.All), func(c routecalls.Call) bool {
		return regexp.MustCompile(`rate-limit|^PUT /v1/(agent/leave|snapshot)`).MatchString(c.Request)
	})
	values := make([]routecalls.Values, len(calls))
	for i, c := range calls {
		if c.Before != "" {
			// It may fail without an earlier call.
			if status, text := f.send(RootToken, c.Before, false); status == http.StatusOK {
				f.values.Keep(text)
			}
		}
		if strings.Contains(c.Request, "$lastChange") { // the limit would refuse to look it up
			calls[i].Request = f.expand(c.Request)
		}
		values[i] = maps.Clone(f.values)
	}
	// The calls that are refused first are made again with only the limit for writes, because some begin with a read.
	passed := map[int]bool{}
	for _, rates := range []string{`"WriteRate":0,"ReadRate":0`, `"WriteRate":0`} {
		f.manage(`PUT /v1/config {"Kind":"rate-limit","Name":"global","Config":{"Priority":true,` + rates + `}}`)
		f.await("GET /v1/kv/in-folder/key", map[bool]string{true: "rate limit", false: "Value"}[len(passed) == 0])
		for i, c := range calls {
			if passed[i] {
				continue
			}
			f.values = maps.Clone(values[i])
			status, text := f.send(RootToken, c.Request, c.Endless)
			if passed[i] = status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable; passed[i] {
				assert.NotContains(f.w, text, "rate limit exceeded", "%s: %d", c.Request, status)
				// A record may be missing, because the call that creates it was refused.
				assert.Contains(f.w, []int{cmp.Or(c.Status, http.StatusOK), http.StatusNotFound}, status,
					"%s with %s: %.200q", c.Request, rates, text)
			}
		}
		status, text := f.send(RootToken, "PUT /v1/kv/in-a", false)
		assert.Equal(f.w, http.StatusServiceUnavailable, status, "the limit has held throughout: %s", text)
	}
}
