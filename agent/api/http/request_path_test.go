package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func TestPaths(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		method, target string
		status         int
		want           string // the place of a redirection, or a part of the body
	}{
		{"GET", "/v1//catalog/nodes", 307, "/v1/catalog/nodes"},
		{"GET", "/v1/./status/leader?pretty", 307, "/v1/status/leader?pretty"},
		{"GET", "/v1/health/service//web", 307, "/v1/health/service/web"},
		{"PUT", "/v1//agent/join/b", 307, "/v1/agent/join/b"},
		{"PUT", "/v1/x/../agent/leave", 400, "the target of the write is ambiguous: write /v1/agent/leave"},
		{"GET", "/v1/kv?recurse", 307, "/v1/kv/?recurse"},
		{"GET", "/v1/health/service", 307, "/v1/health/service/"},
		{"PUT", "/v1/kv/a%2F%2Fb", 200, "true"},
		{"PUT", "/v1/kv/.a/b..c/", 200, "true"},
		{"PUT", "/v1/kv/gr%C3%BC%C3%9Fe%20a", 200, "true"},
		{"PUT", "/v1/kv/a%0Ab", 200, "true"},
		{"DELETE", "/v1/kv/a%7Fb?recurse", 200, "true"},
		{"PUT", "/v1/event/fire/a%C2%85b", 400, "unprintable characters"},
		{"GET", "/v1/acl/tokens", 401, "ACL support disabled"},
		{"PUT", "/v1/acl/bootstrap", 401, "ACL support disabled"},
		{"GET", "/v1/acl/token/self", 401, "ACL support disabled"},
		{"PUT", "/v1/agent/token/default", 401, "ACL support disabled"},
		{"GET", "/v1/acl/list", 404, "not a recognized HTTP API endpoint"},
		{"GET", "/v1/namespaces", 404, "not a recognized HTTP API endpoint"},
		{"GET", "/v1/partitions", 404, "not a recognized HTTP API endpoint"},
		{"GET", "/v1/operator/license", 404, "not a recognized HTTP API endpoint"},
		{"GET", "/v1/status%2Fleader", 404, "not a recognized HTTP API endpoint"},
		{"GET", "/v1%2Fstatus%2Fleader", 404, "not a recognized HTTP API endpoint"},
		{"PUT", "/v1/%6Bv/a%2Fb", 200, "true"},
		{"GET", "/robots.txt", 200, "Disallow: /"},
		{"GET", "/debug/pprof/", 404, "ensure the path starts with '/v1/'"},
		{"GET", "/favicon.ico", 404, "ensure the path starts with '/v1/'"},
	} {
		w := serve(t, &fake{resp: written}, c.method, c.target, "")
		require.Equal(t, c.status, w.Code, "%s %s: %s", c.method, c.target, w.Body)
		if c.status == http.StatusTemporaryRedirect {
			require.Equal(t, c.want, w.Header().Get("Location"))
		} else {
			require.Contains(t, w.Body.String(), c.want, c.target)
		}
	}
}

// A parameter is refused if the request would reach another place without it, or be unconditional.
func TestParametersWithoutEffectAreRefused(t *testing.T) {
	t.Parallel()
	health := answer([]*catalog.CheckServiceNode{{Node: &catalog.Node{}, Service: &catalog.NodeService{}}})
	for _, c := range []struct {
		method, target string
		status         int
		want           string
	}{
		{"GET", "/v1/health/service/web?ns=team", 400, `Invalid query parameter: "ns" - Namespaces are a Consul ` +
			`Enterprise feature`},
		{"PUT", "/v1/agent/leave?partition=team", 400, `Invalid query parameter: "partition" - Partitions are a Consul ` +
			`Enterprise feature`},
		{"GET", "/v1/catalog/nodes?partition=team", 400, "Partitions are"},
		{"PUT", "/v1/query/a?ns=team", 400, "Namespaces are"},
		{"GET", "/v1/health/service/web?sg=a", 500, "sameness groups are not supported"},
		{"GET", "/v1/health/service/web?peer=a", 200, `"Service"`},
		{"GET", "/v1/health/service/web?colour=a&near=_agent&token=x", 200, `"Service"`},
		{"DELETE", "/v1/kv/a?acquire=x", 400, `Invalid query parameter: "acquire"`},
		{"PUT", "/v1/kv/a?csa=", 400, `Invalid query parameter: "csa"`},
		{"PUT", "/v1/kv/a?csa=1", 400, `Invalid query parameter: "csa" - PUT /v1/kv/ accepts flags, cas, acquire, release,`},
		{"DELETE", "/v1/kv/a?CAS=1", 400, `Invalid query parameter: "CAS"`},
		{"PUT", "/v1/agent/reload?cas=1", 400, `Invalid query parameter: "cas"`},
	} {
		w := serve(t, &fake{resp: health}, c.method, c.target, "")
		require.Equal(t, c.status, w.Code, "%s %s: %s", c.method, c.target, w.Body)
		require.Contains(t, w.Body.String(), c.want, c.target)
	}
	s := New(Config{Config: inDC1}, &fake{resp: health}, hclog.NewNullLogger())
	for _, e := range []struct{ header, what string }{
		{"X-Consul-Namespace", "Namespaces are"}, {"X-Consul-Partition", "Partitions are"},
	} {
		r, w := newRequest("GET", "/v1/catalog/services")
		r.Header.Set(e.header, "team")
		s.ServeHTTP(w, r)
		require.Equal(t, 400, w.Code)
		require.Equal(t, `Invalid header: "`+e.header+`" - `+e.what+" a Consul Enterprise feature", w.Body.String())
	}
}

// Clients send one set of options with all their requests.
func TestParametersThatAskForNothing(t *testing.T) {
	t.Parallel()
	const (
		unset   = "filter=&node-meta=&peer=&segment=&tag=&ns=&partition="
		options = "node-meta=a:b&peer=p&near=_agent&index=1&wait=1ms&stale=&hash=x&connect=true" +
			"&merge-central-config=&global=&relay-factor=2&local-only=true"
	)
	nodes, entry := answer([]*catalog.Node{{Node: "n"}}), answer(&catalog.DirEntry{Key: "a"})
	for _, c := range []struct {
		method, target string
		resp           *wire.Response
	}{
		{"GET", "/v1/kv/a?" + unset, entry},
		{"GET", "/v1/kv/a?" + options, entry},
		{"GET", "/v1/catalog/nodes?segment=&peer=&tag=", nodes},
		{"GET", "/v1/agent/self?" + options + "&filter=x", nil},
		{"GET", "/v1/status/leader?" + options + "&filter=x", nodes},
		{"GET", "/v1/agent/services?" + options, nodes},
		{"PUT", "/v1/kv/a?relay-factor=2&wait=1s&" + unset, written},
		{"PUT", "/v1/kv/a?foo=bar&_=123&consistency=stale&max-age=1s&ns=default&partition=default&wait=5&flags=", written},
	} {
		w := serve(t, &fake{resp: c.resp}, c.method, c.target, "")
		require.Equal(t, 200, w.Code, "%s %s: %s", c.method, c.target, w.Body)
	}
}

func newRequest(method, target string) (*http.Request, *httptest.ResponseRecorder) {
	return httptest.NewRequest(method, target, nil), httptest.NewRecorder()
}

// Stored names in a path are what they look like. A client that were sent elsewhere would change another key.
func TestNamesAreServedAsWritten(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a//b", "a/./b", "a/%2E%2E/b", "a/../b", "/a", "../agent/leave", "a%09b%0A", "."} {
		for _, method := range []string{"PUT", "DELETE", "GET"} {
			f := &fake{resp: &wire.Response{Result: written.Result, Answer: answer(&catalog.DirEntry{}).Answer}}
			if method == "GET" {
				f.resp = answer([]string{"there"})
			}
			serveFor(t.Context(), Config{Config: endpoint.Config{AnyKeyName: true}}, f, method, "/v1/kv/"+name+"?keys", "v")
			plain, err := url.PathUnescape(name)
			require.NoError(t, err)
			if method == "GET" {
				require.Equal(t, plain, f.asked.Read.Query.(*catalog.KVKeysQuery).Prefix)
				continue
			}
			c, err := wire.DecodeCommand(f.asked.Command)
			require.NoError(t, err)
			require.Equal(t, plain, c.(*catalog.KVWrite).Key)
		}
	}
	f := &fake{resp: answer([]string{})}
	serve(t, f, "GET", "/v1/kv/a//b?keys", "")
	require.Equal(t, &catalog.KVKeysQuery{Prefix: "a/b"}, f.asked.Read.Query, "no key has the longer name")
}

// A write must not guess its key while the stored keys are unknown.
func TestOddNameWithoutALeader(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		f := &fake{resp: &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}}
		w := serve(t, f, method, "/v1/kv/a//b", "")
		require.Contains(t, w.Body.String(), "No cluster leader", method)
		require.Nil(t, f.asked.Command, method)
	}
}

// With disable_http_unprintable_char_filter, all names may have any character.
func TestAnyCharacter(t *testing.T) {
	t.Parallel()
	for _, allowed := range []bool{false, true} {
		b := &fake{resp: answer([]*catalog.ServiceNode{})}
		w := httptest.NewRecorder()
		New(Config{Config: endpoint.Config{AnyCharacter: allowed}}, b, hclog.NewNullLogger()).ServeHTTP(w, httptest.NewRequest("GET",
			"/v1/catalog/service/%01a", nil))
		require.Equal(t, allowed, w.Code == http.StatusOK, w.Body.String())
	}
}
