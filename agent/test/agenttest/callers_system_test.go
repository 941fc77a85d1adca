//go:build system

package agenttest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
)

// TestAllCallersGetTheSameResponse sends each GET of agent/test/routecalls as a plain request, as a blocking query, as a
// parked blocking query, in a stream, and as an RPC of Consul's agents. It uses tokens with and without the
// permissions, and odd names. Status, body and metadata must be equal, except for the differences that
// callers_differences_system_test.go lists. The gRPC calls of Consul's agents and their snapshots are not compared.
//
// TestEveryReadNamesItsCallers fails until a new GET has a Read in routecalls.All.
func TestAllCallersGetTheSameResponse(t *testing.T) {
	t.Parallel()
	routes := documentedRoutes(t)
	for _, role := range []string{"server", "client"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := &callerFixture{routeFixture: newRouteFixture(w, role, "consul_agents = true"), routes: routes,
					visited: map[string]bool{}, compared: map[string]int{}, occurred: map[int]bool{}}
				if role == "server" {
					f.consul = consulCallerWithTLS(f.others["client"], f.agent)
				}
				for _, c := range routecalls.All {
					f.secretsFor(c)
				}
				last := f.token("# The tokens before this one are replicated first.")
				f.await("GET /v1/acl/token/self?dc=dc2&token="+last, "AccessorID")
				for range parkingCrowd {
					idle := f.openStream("/v1/kv/idle", RootToken)
					defer idle.Body.Close()
					require.Equal(w, http.StatusOK, idle.StatusCode)
				}
				for _, c := range routecalls.All[:len(routecalls.All)-1] { // The last one stops the agent.
					f.visit(c)
				}
				assert.Len(w, f.visited, len(readRoutes))
				for i, d := range callerDifferences {
					assert.True(w, f.occurred[i] || f.consul == nil, "remove %s from callerDifferences", d)
				}
				w.Log("responses compared:", f.compared)
			})
		})
	}
}

// parkingCrowd is more than the number of waiting clients from which an agent parks blocking queries.
const parkingCrowd = 32

const unknownSecret = "11111111-2222-3333-4444-555555555555"

// oddNames take the place of the name in a path. No record has them, and the last one is not UTF-8.
var oddNames = []string{"web", "caf%C3%A9", "a%20b", "caf%E9"}

var nameInRoute = regexp.MustCompile(`\{.*\}`)

type callerFixture struct {
	*routeFixture
	routes   []documentedRoute
	consul   *consulCaller   // nil at a client agent
	visited  map[string]bool // by route
	compared map[string]int  // by caller
	occurred map[int]bool    // by the index in callerDifferences
}

// comparedRead is one request, which each caller makes in its own way.
type comparedRead struct {
	routecalls.Read
	route, secret string
	url           *url.URL
}

// needsHTTP tells whether the read has what neither streams nor Consul's agents support.
func (r comparedRead) needsHTTP() bool {
	params := r.url.Query()
	return params.Has("since") || params.Has("at") || strings.Contains(r.url.Path, "//")
}

// secretsFor returns the tokens with which a read is made, by a description of each.
func (f *callerFixture) secretsFor(c routecalls.Call) map[string]string {
	if !strings.HasPrefix(c.Request, "GET ") {
		return nil
	}
	_, needs := routeOf(f.w.T, c, f.routes)
	exact, weaker := f.tokensFor(c, needs)
	all := map[string]string{"its permissions": exact, "all permissions": RootToken, "no token": "",
		"an unknown token": unknownSecret}
	for i, secret := range weaker {
		all["less than "+needs[i]] = secret
	}
	return all
}

// visit compares the callers of a read. It makes any other call once, because later reads expect its records.
func (f *callerFixture) visit(c routecalls.Call) {
	if c.At != "" {
		defer func(usual *Agent) { f.agent = usual }(f.agent)
		f.agent = f.others[c.At]
	}
	if c.Before != "" {
		f.manage(c.Before)
	}
	if c.Awaits {
		f.await(c.Request, f.expand(c.Shows))
	}
	status, text := f.send(RootToken, c.Request, c.Endless)
	require.Equal(f.w, cmp.Or(c.Status, http.StatusOK), status, "%s: %s", c.Request, text)
	route, _ := routeOf(f.w.T, c, f.routes)
	route, reads := strings.CutPrefix(route, "GET /v1/")
	if !reads {
		return
	}
	_, path, _ := routecalls.Split(f.expand(c.Request))
	if !c.Endless {
		f.compare(route, path, f.secretsFor(c))
	}
	if !f.visited[route] && nameInRoute.MatchString(route) {
		for _, name := range oddNames {
			odd := nameInRoute.ReplaceAllString(strings.Replace(route, "{kind}", "service-defaults", 1), name)
			if _, query, has := strings.Cut(path, "?"); has {
				odd += "?" + query
			}
			f.compare(route, "/v1/"+odd, map[string]string{"all permissions": RootToken, "no token": ""})
		}
	}
	f.visited[route] = true
}

// readCaller makes a read. It returns what it should get, given the response to a plain GET, and what it has got.
type readCaller func(r comparedRead, plain Response) (want, got responseParts)

func (f *callerFixture) compare(route, path string, secrets map[string]string) {
	u, err := url.Parse(path)
	require.NoError(f.w, err)
	r := comparedRead{Read: readRoutes[route], route: route, url: u}
	callers := map[string]readCaller{"blocking": f.blocking("close"), "parked": f.blocking("keep-alive"), "stream": f.streamed}
	if f.consul != nil && f.agent == f.others["server"] && r.RPC != "" && !r.needsHTTP() {
		callers["rpc"] = f.called
	}
	for _, token := range slices.Sorted(maps.Keys(secrets)) {
		r.secret = secrets[token]
		plain := f.plain(r)
		for _, name := range slices.Sorted(maps.Keys(callers)) {
			diff := f.differences(name, callers[name], r, plain)
			// The agents write in the background, and caches fill. A difference between callers outlasts that.
			for tries := 0; diff != nil && tries < 5; tries++ {
				plain = f.plain(r)
				diff = f.differences(name, callers[name], r, plain)
			}
			if f.compared[name]++; diff != nil {
				f.w.Errorf("a caller differs from GET with %s: %.1000s", token, strings.Join(diff, "; "))
			}
		}
	}
}

func (f *callerFixture) plain(r comparedRead) Response {
	resp := f.agent.Do(time.Minute, "GET", r.url.String(), "", "X-Consul-Token", r.secret)
	require.NotZero(f.w, resp.Status, "%s: %s", r.url, resp.Body)
	return resp
}

// blocking waits a moment for a change of the plain response. A connection that will be closed is never parked.
func (f *callerFixture) blocking(connection string) readCaller {
	return func(r comparedRead, plain Response) (want, got responseParts) {
		params := r.url.Query()
		params.Set("wait", "1ms")
		if hash := plain.Header.Get("X-Consul-Contenthash"); hash != "" {
			params.Set("hash", hash)
		} else if r.route != "history" && !params.Has("at") { // An index would ask for the next page, or be refused.
			params.Set("index", cmp.Or(plain.Index(), "1"))
		}
		return r.httpParts(plain), r.httpParts(f.agent.Do(time.Minute, "GET", r.url.EscapedPath()+"?"+params.Encode(), "",
			"X-Consul-Token", r.secret, "Connection", connection))
	}
}

var timeOfRequest = regexp.MustCompile(`"UpdatedAt":".*?"`)

func (r comparedRead) httpParts(resp Response) responseParts {
	parts := responseParts{"status": fmt.Sprint(resp.Status)}
	if r.Varies {
		return parts
	}
	parts["body"] = resp.Body
	if strings.HasPrefix(r.route, "internal/federation-state") {
		parts["body"] = timeOfRequest.ReplaceAllString(resp.Body, "")
	}
	for name, values := range resp.Header {
		switch name {
		case "Content-Length": // A response may be chunked instead.
		case "Date", "Age", "X-Consul-Lastcontact":
			parts[name] = "a time"
		default:
			parts[name] = strings.Join(values, ", ")
		}
	}
	return parts
}

func (f *callerFixture) openStream(path, secret string) *http.Response {
	req, err := http.NewRequest("GET", f.agent.URL("/v1/stream?read="+url.QueryEscape(path)), nil)
	require.NoError(f.w, err)
	req.Header.Set("X-Consul-Token", secret)
	resp, err := (&http.Client{Transport: f.agent.HTTP.Transport, Timeout: time.Hour}).Do(req)
	require.NoError(f.w, err, path)
	return resp
}

// streamed takes the first event of a stream. A stream must refuse the reads that it cannot follow.
func (f *callerFixture) streamed(r comparedRead, plain Response) (want, got responseParts) {
	resp := f.openStream(r.url.String(), r.secret)
	defer resp.Body.Close()
	switch status := (responseParts{"status": fmt.Sprint(resp.StatusCode)}); {
	case !r.Streams || r.needsHTTP():
		return responseParts{"status": "400"}, status
	case r.secret == unknownSecret: // That ends the whole stream, even if the read needs no token.
		return responseParts{"status": "403"}, status
	}
	want = responseParts{"status": fmt.Sprint(plain.Status), "body": strings.TrimSpace(plain.Body)}
	if resp.StatusCode != http.StatusOK {
		text, err := io.ReadAll(resp.Body)
		require.NoError(f.w, err)
		return want, responseParts{"status": fmt.Sprint(resp.StatusCode), "body": cannotFollow.ReplaceAllString(string(text), "")}
	}
	e := f.firstEvent(resp.Body)
	got = responseParts{"status": fmt.Sprint(cmp.Or(e.Status, http.StatusOK)), "body": e.Error}
	if e.Error == "" {
		want["body"], got["body"] = cmp.Or(want["body"], "null"), string(e.Body)
		want["index"], got["index"] = cmp.Or(plain.Index(), "0"), fmt.Sprint(e.Index)
	}
	return want, got
}

var cannotFollow = regexp.MustCompile(`^Cannot follow ".*?": `)

type readEvent struct {
	Status int
	Index  uint64
	Error  string
	Body   json.RawMessage
}

func (f *callerFixture) firstEvent(stream io.Reader) (e readEvent) {
	for lines := bufio.NewReader(stream); ; {
		line, err := lines.ReadString('\n')
		require.NoError(f.w, err)
		if data, is := strings.CutPrefix(line, "data: "); is {
			require.NoError(f.w, json.Unmarshal([]byte(data), &e))
			return e
		}
	}
}
