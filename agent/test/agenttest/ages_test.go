package agenttest

import (
	"bufio"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// The bounds are shorter than the time after which readers leave a server, so only they can bring the change.
func TestShortBoundsHoldAtAServerThatIsBehind(t *testing.T) {
	t.Parallel()
	for _, bound := range []string{`max_stale = "2s"`, `allow_stale = false, cache_max_age = "2s"`} {
		Run(t, func(w *World) {
			c := w.Cluster(Spec{Servers: 3, Config: `dns_config { use_cache = true, ` + bound + ` }`})
			leader, a := c.Leader(), c.Followers()[0]
			moveTo := func(address string) {
				leader.Put("/v1/catalog/register", `{"Node": "n", "Address": "`+address+`", "Service": {"Service": "web"}}`)
			}
			const path, before, after = "/v1/health/service/web", "192.0.2.1", "192.0.2.2"
			moveTo(before)
			index := a.Must("GET", path+"?cached", "").Index()
			require.Equal(w, []string{before}, a.fresh("web.service.consul", dns.TypeA))
			targets := []string{"/v1/stream?read=" + url.QueryEscape(path+"?max_stale=2s")}
			for range 20 { // enough for a cohort
				targets = append(targets, path+"?max_stale=2s&index="+index)
			}
			var told atomic.Int64
			var clients sync.WaitGroup
			for _, target := range targets {
				clients.Go(func() {
					if a.sendsWithin(time.Minute, target, after) {
						told.Add(1)
					}
				})
			}
			defer clients.Wait()
			time.Sleep(5 * time.Second)
			defer a.HangDisk()()
			moveTo(after)
			time.Sleep(2500 * time.Millisecond)
			require.EqualValues(w, len(targets), told.Load())
			old := a.Do(time.Second, "GET", path+"?cached", "", "Cache-Control", "max-age=4")
			require.Contains(w, old.Body, before)
			require.Equal(w, "2", old.Header.Get("Age"))
			require.Contains(w, a.Do(time.Second, "GET", path+"?cached&stale", "", "Cache-Control", "max-age=2").Body, after)
			require.Equal(w, []string{after}, a.fresh("web.service.consul", dns.TypeA))
		})
	}
}

// sendsWithin reports whether a response or a stream has a text.
func (a *Agent) sendsWithin(limit time.Duration, path, text string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, "GET", a.URL(path), nil)
	resp, err := a.HTTP.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), text) {
			return true
		}
	}
	return false
}

func TestCachedAnswersAgeOnlyWithoutServers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 2})
		for i, path := range []string{"/v1/catalog/datacenters?cached", "/v1/catalog/services?cached"} {
			a := c.Clients[i] // The other one's connections may still be recovering from their cut.
			age := func(limit time.Duration, control string) string {
				return a.Do(limit, "GET", path, "", "Cache-Control", control).Header.Get("Age")
			}
			a.Get(path)
			for range 200 {
				time.Sleep(130 * time.Millisecond)
				require.Contains(w, []string{"0", "1", "2", "3", "4"}, age(time.Second, ""), path)
			}
			for pause := 50 * time.Millisecond; pause < 10*time.Second; pause += pause / 2 {
				time.Sleep(pause)
				require.Equal(w, "0", age(time.Second, "max-age=1"), "%s after %v", path, pause)
			}
			waited := a.Must("GET", "/v1/catalog/nodes?max_stale=2s&index=99999&wait=8s", "")
			require.Equal(w, "stale", waited.Header.Get("X-Consul-Effective-Consistency"))
			age(time.Second, "max-age=1")
			heal := a.CutFrom(c.Servers...)
			time.Sleep(2 * time.Second)
			require.Contains(w, []string{"2", "3"}, age(150*time.Millisecond, ""), path)
			heal()
			w.Within(10*time.Second, "the answer is confirmed", func() bool {
				return age(time.Second, "") == "0"
			})
		}
	})
}

func TestAProxyGetsAnEntryThatChangedWhileReadsWereRefused(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, Config: `connect { enabled = true }`})
		s, a := c.Servers[0], c.Clients[0]
		a.Put("/v1/agent/service/register",
			`{"Name": "db", "Port": 80, "Connect": {"SidecarService": {"Check": {"TTL": "1h"}}}}`)
		time.Sleep(5 * time.Second)
		s.Put("/v1/config", `{"Kind": "rate-limit", "Name": "global", "Config": {"Priority": true, "ReadRate": 0}}`)
		time.Sleep(time.Second)
		s.Put("/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "grpc"}`)
		time.Sleep(time.Second)
		s.Must("DELETE", "/v1/config/rate-limit/global", "")
		w.Within(10*time.Second, "the proxy has the protocol", func() bool {
			return strings.Contains(a.Get("/v1/agent/service/db-sidecar-proxy"), "grpc")
		})
	})
}
