package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
)

// The CA signs 50 leaves in each second of virtual time.
func TestALargeGatewayStartsAtTheRateOfTheCA(t *testing.T) {
	t.Parallel()
	const services = 200
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Config: `ports { grpc = 8502 }`}).Servers[0]
		a.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
		var linked []string
		for i := range services {
			linked = append(linked, fmt.Sprintf(`{"Name": "outside%d"}`, i))
		}
		a.writeEntry(`{"Kind": "terminating-gateway", "Name": "exit", "Services": [` + strings.Join(linked, ",") + `]}`)
		a.Put("/v1/agent/service/register", `{"Name": "exit", "Kind": "terminating-gateway", "Port": 8443}`)

		began := time.Now()
		out, code := a.CLI("connect", "envoy", "-gateway=terminating", "-bootstrap")
		require.Zero(w, code, out)
		require.Less(w, time.Since(began), time.Second, "the command has waited for leaves")

		require.Len(w, get[state.Proxy](a, "/v1/agent/connect/state/exit").Terminating.Services, services)
		require.Less(w, time.Since(began), (services/50+2)*time.Second)
	})
}
