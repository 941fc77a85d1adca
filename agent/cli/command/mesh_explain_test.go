package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A connection to another datacenter is explained with the mesh gateways on its way.
func TestExplainGateways(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{
		"GET /v1/discovery-chain/api": `{"Chain":{"ServiceName":"api","Datacenter":"dc1","Protocol":"tcp",
			"StartNode":"resolver:a","Nodes":{"resolver:a":{"Type":"resolver","Name":"a","Resolver":{"Target":"a"}}},
			"Targets":{"a":{"ID":"a","Service":"api","Datacenter":"dc2","MeshGateway":{"Mode":"local"}}}}}`,
		"GET /v1/connect/intentions/match": `{"api":[]}`, "GET /v1/connect/intentions/check": `{"Allowed":true}`,
		"GET /v1/health/connect/api": `[{"Node":{"Node":"n","Address":"10.0.0.1"},"Service":{"ID":"api-1","Port":1}}]`,
		"GET /v1/connect/ca/roots":   `{"TrustDomain":"t"}`}}
	const gateways = "GET /v1/internal/federation-states/mesh-gateways"
	const gateway = `[{"Node":{"Node":"g","Address":"10.0.0.2"},"Service":{"ID":"gw","Port":443},"Checks":[{"Name":"up",
		"Status":"`
	for _, c := range []struct {
		gateways, says string
		code           int
	}{
		{`{"dc1":` + gateway + `passing"}]}],"dc2":` + gateway + `passing"}]}]}`,
			"gateway in dc2:\n  gw at 10.0.0.2:443 on g: serves", 0},
		{`{"dc1":` + gateway + `critical"}]}],"dc2":` + gateway + `passing"}]}]}`, `because the check "up" is critical`, 1},
		{`{"dc1":` + gateway + `passing"}]}]}`, "have to pass a mesh gateway in dc2, and there is none", 1},
	} {
		a.answers[gateways] = c.gateways
		code, out, errs := run(t, a, "", "connect", "explain", "web", "api")
		require.Equal(t, c.code, code, out+errs)
		require.Contains(t, out, c.says)
	}
	const chain = "GET /v1/discovery-chain/api"
	a.answers[chain] = strings.Replace(a.answers[chain], `"Datacenter":"dc2"`, `"Peer":"east"`, 1)
	code, out, _ := run(t, a, "", "connect", "explain", "web", "api")
	require.Zero(t, code)
	require.Contains(t, out, "Instances of api in east")
	a.answers["GET /v1/health/connect/api"] = "[]"
	code, out, _ = run(t, a, "", "connect", "explain", "web", "api")
	require.NotZero(t, code)
	require.Contains(t, out, "east exports no mesh instance of api")
}
