//go:build system

package agenttest

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
)

// Each call works with exactly its documented permissions. If any one of them is a level lower, the call is refused, or
// its response is filtered. A server resolves tokens itself and a client agent asks for them, so both are called.
func TestDocumentedPermissionsAreSufficientAndNecessary(t *testing.T) {
	t.Parallel()
	all := documentedRoutes(t)
	for _, role := range []string{"server", "client"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newRouteFixture(w, role)
				for _, c := range routecalls.All {
					_, needs := routeOf(w.T, c, all)
					f.tokensFor(c, needs)
				}
				f.await(fmt.Sprintf("GET /v1/acl/policy/name/p%d?dc=dc2", len(f.tokens)-1), "Rules")
				for _, c := range routecalls.All {
					_, needs := routeOf(w.T, c, all)
					f.check(c, needs)
				}
			})
		})
	}
}

// routeFixture is a cluster with ACLs and a record of each kind.
type routeFixture struct {
	w      *World
	agent  *Agent            // takes the requests
	others map[string]*Agent // by routecalls.Call.At
	values routecalls.Values
	tokens map[string]string // secrets by their rules
}

// tokensFor returns a token with the permissions of a call, and for each of them one that has it a level lower.
func (f *routeFixture) tokensFor(c routecalls.Call, needs []string) (exact string, weaker []string) {
	for i := range needs {
		weaker = append(weaker, f.token(rulesFor(needs, i, c.AllNames)))
	}
	return f.token(rulesFor(needs, -1, c.AllNames)), weaker
}

func (f *routeFixture) check(c routecalls.Call, needs []string) {
	exact, weaker := f.tokensFor(c, needs)
	if c.At != "" {
		defer func(usual *Agent) { f.agent = usual }(f.agent)
		f.agent = f.others[c.At]
	}
	if c.Before != "" {
		f.manage(c.Before)
	}
	shows := f.expand(c.Shows)
	if c.Awaits {
		f.await(c.Request, shows)
	}
	for i, token := range weaker { // first, because the call may work only once
		status, text := f.send(token, c.Request, c.Endless)
		refused := status == http.StatusForbidden ||
			status == http.StatusConflict && strings.Contains(text, "Permission denied") // a transaction
		filtered := (status == http.StatusOK || status == http.StatusNotFound) && !strings.Contains(text, shows)
		assert.True(f.w, refused || filtered, "%s works with less than %s: %d %.300s", c.Request, needs[i], status, text)
	}
	status, text := f.send(exact, c.Request, c.Endless)
	assert.True(f.w, status == cmp.Or(c.Status, http.StatusOK) && strings.Contains(text, shows),
		"%s fails with %s: %d %.300s", c.Request, needs, status, text)
	if slices.ContainsFunc(needs, isNamed) && !c.AllNames {
		assert.False(f.w, hiddenRecord.MatchString(text), "%s shows too much with %s: %.300s", c.Request, needs, text)
	}
}

// hiddenRecord finds a record that the tokens may not see. Visible ones may refer to it, as a proxy to its upstream.
var hiddenRecord = regexp.MustCompile(`(\[|\{|,|"(Node|Service|ServiceName|Name|Key|ID)":)"out-`)

var namedResources = []string{"agent", "event", "key", "node", "query", "service", "session"}

func isNamed(need string) bool {
	resource, _, _ := strings.Cut(need, ":")
	return resource == "intentions" || slices.Contains(namedResources, resource)
}

// rulesFor grants permissions, the one at an index a level lower. It denies all others, so that none implies another.
func rulesFor(needs []string, lowered int, allNames bool) string {
	levels := map[string]string{}
	for i, need := range needs {
		resource, level, _ := strings.Cut(need, ":")
		if i == lowered {
			level = map[string]string{"write": "read", "list": "read", "read": "deny"}[level]
		}
		levels[resource] = level
	}
	var b strings.Builder
	level, prefixes := func(resource string) string { return cmp.Or(levels[resource], "deny") }, []string{"in", "dc"}
	if allNames {
		prefixes = []string{""}
	}
	for _, prefix := range prefixes {
		for _, resource := range namedResources {
			fmt.Fprintf(&b, "%s_prefix %q {\npolicy = %q\n", resource, prefix, level(resource))
			if resource == "service" {
				fmt.Fprintf(&b, "intentions = %q\n", level("intentions"))
			}
			b.WriteString("}\n")
		}
	}
	for _, resource := range []string{"acl", "keyring", "mesh", "operator", "peering"} {
		fmt.Fprintf(&b, "%s = %q\n", resource, level(resource))
	}
	return b.String()
}

// token returns the secret of a token with these rules.
func (f *routeFixture) token(rules string) string {
	if f.tokens[rules] == "" {
		f.manage(fmt.Sprintf(`PUT /v1/acl/policy {"Name":"p%d","Rules":%q}`, len(f.tokens), rules))
		f.manage(`PUT /v1/acl/token {"Policies":[{"ID":"$id"}]}`)
		f.tokens[rules] = f.values["secret"]
	}
	return f.tokens[rules]
}

// manage makes a request with the management token, and keeps $id, $secret and $response.
func (f *routeFixture) manage(request string) {
	status, text := f.send(RootToken, request, false)
	require.Equal(f.w, http.StatusOK, status, "%s: %s", request, text)
	f.values.Keep(text)
}

// await repeats a request with the management token until its response shows a text.
func (f *routeFixture) await(request, shows string) {
	f.w.await(fmt.Sprintf("%q in %s", shows, request), func() bool {
		_, text := f.send(RootToken, request, false)
		return strings.Contains(text, shows)
	})
}

func (f *routeFixture) expand(text string) string {
	if strings.Contains(text, "$lastChange") {
		f.values["lastChange"] = fmt.Sprint(f.others["server"].lastRecord("kind=key,entry,policy,role").Index)
	}
	expanded, missing := f.values.Expand(text)
	require.Empty(f.w, missing, text)
	return expanded
}

func (f *routeFixture) send(token, request string, endless bool) (status int, text string) {
	method, path, body := routecalls.Split(request)
	req, err := http.NewRequest(method, f.agent.URL(f.expand(path)), strings.NewReader(f.expand(body)))
	require.NoError(f.w, err)
	req.Header.Set("X-Consul-Token", token)
	resp, err := (&http.Client{Transport: f.agent.HTTP.Transport, Timeout: time.Minute}).Do(req)
	require.NoError(f.w, err, request)
	defer resp.Body.Close()
	if endless {
		return resp.StatusCode, ""
	}
	out, err := io.ReadAll(resp.Body)
	require.NoError(f.w, err, request)
	return resp.StatusCode, string(out)
}
