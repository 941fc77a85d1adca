package agenttest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAWaitForAnotherHashEndsOnTime(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		for _, a := range c.Agents() {
			a.Put("/v1/agent/service/register", `{"Name":"web"}`)
			for _, path := range []string{"/v1/status/leader", "/v1/status/peers", "/v1/catalog/datacenters",
				"/v1/operator/autopilot/health", "/v1/operator/autopilot/state", "/v1/operator/raft/configuration",
				"/v1/agent/members", "/v1/agent/service/web", "/v1/peerings"} {
				for _, wait := range []time.Duration{120 * time.Millisecond, time.Second, 3 * time.Second} {
					hash := a.Must("GET", path, "").Header.Get("X-Consul-ContentHash")
					require.NotEmpty(w, hash, path)
					began := time.Now()
					r := a.Must("GET", fmt.Sprintf("%s?hash=%s&wait=%v", path, hash, wait), "")
					assert.Less(w, time.Since(began), wait+wait/16+20*time.Millisecond, "%s at %s", path, a.Name)
					if r.Header.Get("X-Consul-ContentHash") == hash {
						assert.GreaterOrEqual(w, time.Since(began), wait, "%s at %s", path, a.Name)
					}
				}
			}
		}
	})
}
