//go:build system

package envoy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
)

// Envoy takes the routes of gateways and routers whose expressions have escapes above 0xFF.
func TestEscapesInRoutes(t *testing.T) {
	t.Parallel()
	v := newLive(t)
	toB := func(match string) string { return `{"Match":{"HTTP":{` + match + `}},"Destination":{"Service":"b"}}` }
	e := entries{{"service-router", "a"}: written(t, `{"Kind":"service-router","Name":"a","Routes":[`+
		toB(`"PathRegex":"/router\\x{100}?"`)+","+toB(`"Header":[{"Name":"x-router","Regex":"(?i)\\x{100}+"}]`)+","+
		toB(`"QueryParam":[{"Name":"router","Regex":"[a-\\x{100}]"}]`)+`]}`)}
	rule := func(match string) string { return `{"Matches":[{` + match + `}],"Services":[{"Name":"b"}]}` }
	to := []*state.Upstream{v.service("b", e), v.service("a", e)}
	_, at := v.writtenGateway("edge", to, gatewayText(`"Protocol":"http"`, ""), routeText("r", "",
		rule(`"Path":{"Match":"regex","Value":"/gateway\\x{100}?"}`),
		rule(`"Headers":[{"Match":"regex","Name":"x-gateway","Value":"\\400+"}]`),
		rule(`"Query":[{"Match":"regex","Name":"gateway","Value":"[a-\\x{100}]"}]`), `{"Services":[{"Name":"a"}]}`))
	v.start()
	for request, service := range map[string]string{"/": "a", "/router": "b", "/gateway": "b", "/gateways": "a",
		"/\nx-router: Āā": "b", "/\nx-gateway: ĀĀ": "b", "/\nx-gateway: ā": "a",
		"/?router=x": "b", "/?gateway=x": "b", "/?gateway=1": "a"} {
		lines := strings.Split(request, "\n")
		_, text := v.plain(at).get(lines[0], lines[1:]...)
		require.Equal(t, service+" "+lines[0], text, request)
	}
}
