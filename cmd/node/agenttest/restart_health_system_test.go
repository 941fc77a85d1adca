//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

const passingWeb = "/v1/health/service/web?passing"

// serveSlowly runs an application at port 81 of the agent's host. The path of a request, such as /3s, says how long
// the response takes. While hangs is set there is none.
func (a *Agent) serveSlowly() (hangs *atomic.Bool, stop func() error) {
	l, err := a.Host.Listen("127.0.0.1:81", network.Options{})
	require.NoError(a.w, err)
	hangs = new(atomic.Bool)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		delay, err := time.ParseDuration(r.URL.Path[1:])
		if err != nil || hangs.Load() {
			delay = time.Hour
		}
		select {
		case <-time.After(delay):
		case <-r.Context().Done():
		}
	})}
	go server.Serve(l)
	return hangs, server.Close
}

// registerChecked registers an instance of web for each check, which is given by its fields.
func (a *Agent) registerChecked(checks ...string) {
	for i, check := range checks {
		a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "ID": "web%d", "Check": {%s}}`, i, check))
	}
}

func probeOf(delay string) string {
	return `"HTTP": "http://127.0.0.1:81/` + delay + `", "Interval": "1h", "Timeout": "55s"`
}

func TestQuickRestartCausesNoGapWithAnyCheck(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		leader, instances := c.Leader(), 0
		checks := []string{probeOf("6s"), probeOf("0s") + `, "SuccessBeforePassing": 3`, `"AliasService": "web0"`,
			`"TTL": "1h"`}
		for range 50 {
			checks = append(checks, probeOf("3s"), fmt.Sprintf(`"AliasNode": %q`, leader.Name))
		}
		for _, a := range []*Agent{c.Clients[0], c.Followers()[0]} {
			_, stop := a.serveSlowly()
			defer stop()
			a.registerChecked(checks...)
			a.Put("/v1/agent/check/pass/service:web3", "")
			a.Put("/v1/agent/check/register", `{"Name": "host", `+probeOf("4s")+`}`)
			time.Sleep(20 * time.Second)
			instances += len(checks)
			leader.awaitLen(passingWeb, instances)
			index := leader.Must("GET", passingWeb, "").Index()
			a.Restart()
			require.Equal(w, index, leader.Must("GET", passingWeb+"&wait=30s&index="+index, "").Index(), a.Name)
		}
	})
}
