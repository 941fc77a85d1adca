//go:build system

package agenttest

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// printedEntry is the config entry in the output of the doctor; empty: there is none.
func printedEntry(out string) string {
	_, printed, _ := strings.Cut(out, "<<'EOF'\n")
	printed, _, _ = strings.Cut(printed, "\nEOF")
	return printed
}

// With default settings, the doctor's entry slows a flood down, and an ordinary program on the same host sees no error.
// If no entry could do that, the doctor prints none.
func TestTheDoctorsLimitSparesTheHost(t *testing.T) {
	t.Parallel()
	const library = "Go-http-client/1.1" // the ordinary program has it, too
	large := strings.Repeat("x", 400_000)
	for name, flood := range map[string]struct {
		userAgent, method, path, body string
		perSecond                     int
		atServer, noEntry             bool
	}{
		"a large key":                  {userAgent: "price-sync", method: "GET", path: "/v1/kv/big?raw", perSecond: 4},
		"with the same user agent":     {userAgent: library, method: "GET", path: "/v1/kv/big?raw", perSecond: 4},
		"in the same folder":           {userAgent: library, method: "GET", path: "/v1/kv/shop/big?raw", perSecond: 4},
		"at a server":                  {library, "GET", "/v1/kv/shop/big?raw", "", 4, true, false},
		"large writes":                 {library, "PUT", "/v1/kv/shop/big", large, 4, false, false},
		"a service":                    {userAgent: "poller", method: "GET", path: "/v1/health/service/db", perSecond: 250},
		"a service, without a name":    {library, "GET", "/v1/health/service/db", "", 250, false, true},
		"a small key, in their folder": {library, "GET", "/v1/kv/shop/other", "", 250, false, true},
		"DNS":                          {perSecond: 250, noEntry: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 1, Clients: 1})
				a := c.Clients[0]
				if flood.atServer {
					a = c.Servers[0]
				}
				a.Put("/v1/agent/service/register", `{"Name": "db"}`)
				a.Put("/v1/kv/big", large)
				a.Put("/v1/kv/shop/big", large)
				var sent, refused atomic.Int64
				go func() {
					for tick := time.Tick(time.Second / time.Duration(flood.perSecond)); w.Context().Err() == nil; <-tick {
						if sent.Add(1); flood.path == "" {
							_, _ = a.DNS("udp", "db.service.consul", dns.TypeA) // only the load matters
						} else if a.Do(time.Second, flood.method, flood.path, flood.body, "User-Agent", flood.userAgent).Status ==
							http.StatusTooManyRequests {
							refused.Add(1)
						}
					}
				}()
				ordinary := func() {
					for range 36 {
						require.Len(w, a.lookup("db.service.consul", dns.TypeA).Answer, 1)
						a.Get("/v1/health/service/db")
						a.Put("/v1/kv/shop/small", "1")
						a.Get("/v1/kv/shop/small")
						time.Sleep(300 * time.Millisecond)
					}
				}
				a.awaitText("/v1/catalog/services", "db", true)
				ordinary()
				out, _ := c.Servers[0].CLI("doctor")
				if flood.noEntry {
					require.Contains(w, out, "(client-floods-unnamed)")
					require.Empty(w, printedEntry(out))
					return
				}
				c.Servers[0].Put("/v1/config", printedEntry(out))
				before := sent.Load()
				ordinary()
				require.Greater(w, 3*refused.Load(), 2*(sent.Load()-before), "most of the flood is refused")
				require.Less(w, refused.Load(), sent.Load()-before-3, "it keeps a fair rate")
				out, _ = c.Servers[0].CLI("doctor")
				require.NotContains(w, out, "(client-floods")
			})
		})
	}
}

// The doctor reports servers that refuse most writes, whatever the reason, until the cause is gone.
func TestTheDoctorReportsRefusedWrites(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]struct{ entry, config, token string }{
		"rate-limit": {entry: `{"Kind":"rate-limit","Name":"global","Config":{"WriteRate":1,"Priority":true}}`},
		"control-plane-request-limit": {
			entry: `{"Kind":"control-plane-request-limit","Name":"global","Mode":"enforcing","WriteRate":1}`},
		"configuration": {config: `limits { request_limits { mode = "enforcing", write_rate = 1 } }`},
		"ACLs":          {token: "anonymous"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: cause.token != ""})
				server, client := c.Servers[0], c.Clients[0]
				writeAndAsk := func(token string, seconds int) string {
					for range 25 * seconds {
						client.as(token, "PUT /v1/kv/k", "v")
						time.Sleep(40 * time.Millisecond)
					}
					out, _ := client.CLI("doctor", "-token="+client.Token)
					return out
				}
				server.Config = append(server.Config, cause.config)
				if server.run("reload"); cause.entry != "" {
					server.Put("/v1/config", cause.entry)
				}
				require.Regexp(w, `NOTE: The servers have refused \d+ of \d+ writes`, writeAndAsk(cause.token, 13))
				server.Config = server.Config[:len(server.Config)-1]
				if server.run("reload"); cause.entry != "" {
					server.run("config", "delete", "-kind", name, "-name", "global")
				}
				require.NotContains(w, writeAndAsk(client.Token, 15), "writes-refused")
			})
		})
	}
}
