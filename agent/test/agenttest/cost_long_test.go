package agenttest

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// The lengths of repeated parts are a little below the limits, in bytes.
const (
	longHeader = 62 << 10 // for the URL and the headers together
	longFilter = 8000
	longEntry  = 480 << 10
	longBody   = 1000 << 10
)

// In a long request, «text» is repeated until the request is as long as it may be, with a new number for each #.
var repeatedPart = regexp.MustCompile(`(?s)«(.*?)»`)

func lengthened(text string, size int) string {
	size /= max(1, strings.Count(text, "«"))
	return repeatedPart.ReplaceAllStringFunc(text, func(part string) string {
		part = strings.Trim(part, "«»")
		if !strings.Contains(part, "#") {
			return strings.TrimSuffix(strings.Repeat(part, size/len(part)), ",")
		}
		var b strings.Builder
		for i := 0; b.Len() < size; i++ {
			b.WriteString(strings.ReplaceAll(part, "#", strconv.Itoa(i)))
		}
		return strings.TrimSuffix(b.String(), ",")
	})
}

// longCall is a request with repeated parts.
type longCall struct {
	request string // "METHOD PATH BODY"
	header  string // "NAME: VALUE", or several such lines
	size    int    // of the repeated parts together; 0: longHeader
	status  int    // for the management token; 0: any
}

func ofSize(size, status int, requests ...string) (all []longCall) {
	for _, r := range requests {
		all = append(all, longCall{request: r, size: size, status: status})
	}
	return all
}

// longRoutes lengthens the argument and each parameter of every route.
func (s *largeState) longRoutes() (all []longCall) {
	routes, _ := allRoutes(s.w)
	for _, r := range routes {
		_, _, body := cutRequest(r.calls[0].request)
		if r.calls[0].before != "" {
			continue
		}
		if routeArgument.MatchString(r.name) {
			for _, arg := range []string{"own«A»", "own/«a/»b"} {
				all = append(all, longCall{request: routeArgument.ReplaceAllString(r.name, arg) + " " + body})
			}
		}
		method, path, _ := cutRequest(r.calls[0].request)
		path, query, _ := strings.Cut(path, "?")
		for _, name := range r.params {
			for _, param := range []string{name + "=«1»", "«" + name + "=a#:b&»"} {
				all = append(all, longCall{request: fmt.Sprintf("%s %s?%s&%s %s", method, path, param, query, body)})
			}
		}
	}
	return all
}

// longCommonParts lengthens what all routes have.
func longCommonParts() (all []longCall) {
	oneOfMany := strings.Repeat("a", longHeader/450) // a request may have 500 headers
	for _, r := range []string{"GET /v1/health/service/web", "PUT /v1/kv/own/key", "GET /v1/query/query0/execute"} {
		for _, name := range strings.Fields("dc max_stale index wait hash token near trace ns partition unknown") {
			all = append(all, longCall{request: r + "?" + name + "=«1»"}, longCall{request: r + "?«" + name + "=#&»"})
		}
		all = append(all, longCall{request: r + "?«a»"}, longCall{request: r + "?«cas#&»"},
			longCall{request: r, header: "«X-#: " + oneOfMany + "\n»"})
		for _, name := range strings.Fields(`Accept Accept-Encoding Authorization Cache-Control Connection Cookie
			Idempotency-Key Origin Traceparent User-Agent X-Consul-Namespace X-Consul-Token X-Forwarded-For`) {
			for _, header := range []string{name + ": «a»", name + `: "a"«;a=#»`, name + ": «a#,»",
				"«" + name + ": " + oneOfMany + "#\n»"} {
				all = append(all, longCall{request: r, header: header})
			}
		}
	}
	return append(all, longCall{request: "GET /v1/stream?read=/v1/kv/own/key", header: "Last-Event-ID: «#,»"})
}

// deepKey has as many folders as a key may have, and all of them have two spellings.
var deepKey = "own/" + strings.Repeat("/", 8000) + "key"

func longURLs() (all []longCall) {
	for _, name := range []string{"«a/»/b", "«/»a/b", "own/«/»b", "own/«./»b", "own/«/a»", "own//«%2F»", "own//«../»"} {
		for _, r := range []string{"GET NAME", "GET NAME?keys", "GET NAME?recurse&at=$before", "PUT NAME",
			"DELETE NAME", "DELETE NAME/?recurse"} {
			all = append(all, longCall{request: strings.Replace(r, "NAME", "/v1/kv/"+name, 1)})
		}
	}
	all = append(all, ofSize(longFilter, 0,
		"GET /v1/health/service/web?filter=«Node.Node==a#+or+»Node.Node==b",
		"GET /v1/health/service/web?filter=«(»Node.Node==b«)»",
		"GET /v1/health/service/web?filter=«not+»Node.Node==b",
		"GET /v1/health/service/web?filter=Node.Node+matches+%22«a#|»b%22",
		"GET /v1/health/service/web?filter=Node.Meta«.a»==b",
	)...)
	return append(all, ofSize(longHeader, 0,
		"GET /«a/»", "GET «/»v1/kv/own/key", "GET /v1/«a/../»status/leader", "GET /ui/«a/»",
		"GET /v1/health/service/web?«tag=v1&»",
		"GET /v1/catalog/service/web?«tag=v1&»",
		"GET /v1/connect/intentions/match?by=source«&name=service#»",
		"GET /v1/connect/intentions/match?by=source«&name=web»",
		"GET /v1/stream?«read=/v1/kv/own/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa#&»",
		"GET /v1/stream?read=/v1/kv/«a/»/b",
	)...)
}

const (
	longIntentions = `PUT /v1/config {"Kind":"service-intentions","Name":"own","Sources":`
	longResolver   = `PUT /v1/config {"Kind":"service-resolver","Name":"own",`
	longInstance   = `PUT /v1/catalog/register {"Node":"own","Address":"10.9.0.3",`
)

// longLists are the lists in bodies, and the deletions of what they have stored. The agent adds fields to some
// elements, so an entry has room for fewer of them.
var longLists = slices.Concat(
	ofSize(longBody, http.StatusInternalServerError,
		longIntentions+`[«{"Name":"s#","Action":"allow"},»]}`,
		`PUT /v1/config {"Kind":"history","ExcludePrefixes":[«"a#/",»]}`,
		`PUT /v1/session/create {"Node":"own","NodeChecks":[«"c#",»]}`,
		`PUT /v1/acl/token {"Policies":[«{"Name":"policy0"},»]}`,
		`PUT /v1/acl/role {"Name":"long","ServiceIdentities":[«{"ServiceName":"s#"},»]}`,
		`PUT /v1/internal/service-virtual-ip {"Service":"own","ManualVIPs":[«"192.0.2.1",»]}`),
	ofSize(longEntry/2, http.StatusBadRequest,
		longIntentions+`[«{"Name":"s#","Action":"allow"},{"Name":"S#","Action":"allow"},»]}`,
		`POST /v1/internal/acl/authorize [«{"Resource":"acl","Access":"read"},»]`),
	ofSize(longEntry, http.StatusRequestEntityTooLarge, `PUT /v1/txn [«{"KV":{"Verb":"get","Key":"own/key"}},»]`),
	ofSize(15<<10, http.StatusOK,
		`POST /v1/query {"Name":"long","Service":{"Service":"web","Tags":[«"!t#",»]}}`,
		"GET /v1/query/long/execute"),
	ofSize(longEntry/2, http.StatusOK,
		longIntentions+`[«{"Name":"s#","Action":"allow"},»,{"Name":"*","Action":"deny"}]}`,
		`PUT /v1/config {"Kind":"service-defaults","Name":"own",
			"UpstreamConfig":{"Overrides":[«{"Name":"s#","Protocol":"http"},»]}}`,
		"DELETE /v1/config/service-defaults/own"),
	ofSize(longEntry, http.StatusOK,
		`PUT /v1/config {"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http","a":[«#,»]}}`,
		longIntentions+`[{"Name":"web","Permissions":[«{"Action":"allow","HTTP":{"PathExact":"/a#"}},`+
			`{"Action":"deny","HTTP":{"PathExact":"/b#"}},»]}]}`,
		longIntentions+`[{"Name":"web","Permissions":[{"Action":"deny","HTTP":{"Header":[«{"Name":"a#","Exact":"b"},»]}}]}]}`,
		`PUT /v1/config {"Kind":"service-router","Name":"own",
			"Routes":[«{"Match":{"HTTP":{"PathExact":"/a#"}},"Destination":{"Service":"s#"}},»]}`,
		`PUT /v1/config {"Kind":"service-splitter","Name":"own","Splits":[{"Weight":100},«{"Weight":0,"Service":"s#"},»]}`,
		longResolver+`"Subsets":{«"s#":{"OnlyPassing":true},»}}`,
		longResolver+`"Failover":{"*":{"Targets":[«{"Service":"s#"},»]}}}`,
		`PUT /v1/config {"Kind":"ingress-gateway","Name":"entry",
			"Listeners":[{"Port":1,"Protocol":"http","Services":[«{"Name":"s#","Hosts":["h#"]},»]}]}`,
		`PUT /v1/config {"Kind":"terminating-gateway","Name":"exit","Services":[«{"Name":"s#"},»]}`,
		"DELETE /v1/config/terminating-gateway/exit",
		"DELETE /v1/config/ingress-gateway/entry",
		"DELETE /v1/config/service-resolver/own",
		`PUT /v1/config {"Kind":"exported-services","Name":"default",
			"Services":[«{"Name":"s#","Consumers":[{"Peer":"east"}]},»]}`,
		longInstance+`"Service":{"Service":"own","Tags":[«"t#",»]}}`,
		longInstance+`"Checks":[«{"CheckID":"c#","Status":"passing"},»]}`,
		`PUT /v1/catalog/register {"Node":"busy","SkipNodeUpdate":true,"Checks":[«{"CheckID":"c#"},»]}`,
		longInstance+`"Service":{"Service":"own","Kind":"connect-proxy","Port":1,"Proxy":{"DestinationServiceName":"own",
			"Upstreams":[«{"DestinationName":"s#","LocalBindSocketPath":"/#"},»]}}}`,
		`PUT /v1/agent/service/register {"ID":"long","Name":"own","Tags":[«"t#",»]}`,
		`PUT /v1/catalog/deregister {"Node":"own"}`,
		`PUT /v1/acl/policy {"Name":"long","Rules":"«key \"#\" { policy = \"read\" }\n»"}`,
		`POST /v1/internal/ui/proofread?language=entry {"Kind":"service-intentions","Name":"own",
			"Sources":[«{"Name":"s#","Action":"allow"},»]}`,
		`POST /v1/internal/ui/proofread?language=yaml [«a#,»]`,
		`POST /v1/internal/ui/proofread?language=hcl a = [«#,»]`),
)

// What a long request may cost beyond a short one. Allocated bytes stand for the work that reads no rows. Work that
// grows with the square of the length, or with its product with the state, is far above these bounds.
const (
	rowsPerByte   = 2
	bytesPerByte  = 400  // of a request that is refused, or has no long body
	trialsPerByte = 5000 // of any other, because an entry is tried in the configurations of several proxies
)

func (s *largeState) callWithLongParts() {
	s.store("v", deepKey)
	withoutBodies := slices.Concat(s.longRoutes(), longCommonParts(), longURLs())
	for _, c := range callers {
		_, _, secret := s.parts("  " + c.secret)
		for _, call := range withoutBodies {
			s.checkLong(&c, secret, call)
		}
	}
	for _, c := range []caller{callers[0], callers[2]} { // with a permission, it costs the same for a narrow token
		_, _, secret := s.parts("  " + c.secret)
		for _, call := range longLists {
			s.checkLong(&c, secret, call)
		}
	}
}

// checkLong measures a long request. With -v, the test prints each cost.
func (s *largeState) checkLong(c *caller, secret string, call longCall) {
	size := cmp.Or(call.size, longHeader)
	method, path, body := s.parts(lengthened(call.request, size))
	var headers []string
	for line := range strings.Lines(lengthened(call.header, size)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		headers = append(headers, name, value)
	}
	synctest.Wait()
	status, before := 0, heap("/gc/heap/allocs:bytes")
	used := s.meter.countRows(func() {
		status = s.send(secret, method, path, body, headers...)
		synctest.Wait()
	})
	rows, allocated := used.read+used.applied, heap("/gc/heap/allocs:bytes")-before

	what := fmt.Sprintf("%s: %.170s", c.name, strings.Join(strings.Fields(call.request+" "+call.header), " "))
	short, perByte := c.bound(call.request), bytesPerByte
	if size > longHeader && secret == RootToken && status != http.StatusInternalServerError {
		perByte = trialsPerByte
	}
	assert.LessOrEqual(s.w, rows, short.read+short.applied+rowsPerByte*size, "rows of %s", what)
	assert.LessOrEqual(s.w, allocated, short.memory+perByte*max(size, longHeader), "allocated bytes of %s", what)
	assert.NotEqual(s.w, http.StatusRequestHeaderFieldsTooLarge, status, what)
	if secret == RootToken && call.status != 0 {
		assert.Equal(s.w, call.status, status, what)
	}
	if testing.Verbose() {
		s.w.Logf("%d rows, %d MiB allocated, status %d for %s", rows, allocated>>20, status, what)
	}
}
