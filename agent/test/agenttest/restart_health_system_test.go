//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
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

func TestHangingApplicationIsNotHealthyAfterAReboot(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		leader := c.Leader()
		for _, a := range []*Agent{c.Clients[0], c.Followers()[0]} {
			hangs, stop := a.serveSlowly()
			defer stop()
			a.registerChecked(probeOf("0s"), probeOf("0s")+`, "FailuresBeforeCritical": 4`, `"AliasService": "web0"`)
			leader.awaitLen(passingWeb, 3)
			a.Crash()
			hangs.Store(true)
			a.Start()
			leader.awaitHealthy(9 * time.Second)
		}
	})
}

// watchLengths follows a list with blocking queries, also over errors. end returns the lengths that it has had.
func (a *Agent) watchLengths(path string) (end func() []int) {
	var lengths []int
	var ended atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for index := "0"; !ended.Load(); {
			var list []any
			if r := a.Try("GET", path+"&wait=2s&index="+index, ""); r.OK() && json.Unmarshal([]byte(r.Body), &list) == nil {
				index, lengths = r.Index(), append(lengths, len(list))
			} else {
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
	return func() []int {
		ended.Store(true)
		wg.Wait()
		return slices.Compact(lengths)
	}
}

func TestDrainedInstancesAreNeverHealthyWhenTheyReturn(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		leader, drained := c.Leader(), []*Agent{c.Clients[0], c.Followers()[0]}
		empty := leader.Get("/v1/snapshot")
		end := leader.watchLengths(passingWeb)
		defer end()
		for _, a := range drained {
			a.Put("/v1/agent/maintenance?enable=true", "")
			for i := range 10 {
				a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "ID": "web%d"}`, i))
			}
		}
		const all = "/v1/health/service/web"
		for _, a := range drained {
			a.leave()
			leader.awaitLen(all, 10)
			a.Start()
			leader.awaitLen(all, 20)
			a.Stop()
			leader.awaitLog("EventMemberFailed: " + a.Name)
			leader.run("force-leave", a.Name)
			leader.awaitLen(all, 10)
			a.Start()
			leader.awaitLen(all, 20)
		}
		leader.Put("/v1/snapshot", empty)
		leader.awaitLen(all, 20)
		require.Equal(w, []int{0}, end())
	})
}

func TestLeavingAgentForgetsTagsAndKeepsTheListsOfItsWatchers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1,
			ClientConfig: `service { name = "web", id = "file", tags = ["replica"], enable_tag_override = true }`})
		server, a := c.Servers[0], c.Clients[0]
		a.Put("/v1/agent/service/register", `{"Name": "web", "ID": "api", "Tags": ["replica"], "EnableTagOverride": true}`)
		server.awaitLen(passingWeb, 2)
		plain, cached := a.watchLengths(passingWeb), a.watchLengths(passingWeb+"&cached")
		defer plain()
		defer cached()
		time.Sleep(time.Second)
		for _, id := range []string{"file", "api"} {
			server.Put("/v1/catalog/register", `{"Node": "c1", "SkipNodeUpdate": true,
				"Service": {"Service": "web", "ID": "`+id+`", "Tags": ["primary"], "EnableTagOverride": true}}`)
		}
		a.leave()
		require.Equal(w, []int{2}, plain())
		require.Equal(w, []int{2}, cached())
		server.awaitLen(passingWeb, 0)
		a.Start()
		server.awaitLen(passingWeb+"&tag=replica", 2)
	})
}

func TestLeavingAgentRegistersNothingAgain(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		leader := c.Leader()
		for _, a := range []*Agent{c.Clients[0], c.Followers()[0]} {
			a.Put("/v1/agent/service/register", `{"Name": "web"}`)
			end := leader.watchLengths(passingWeb)
			time.Sleep(20 * time.Second) // until a change of the catalog causes a full sync at once
			a.leave()
			require.Equal(w, []int{1, 0}, end(), a.Name)
		}
	})
}
