package agenttest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// refusesSome tells whether an agent refuses one of twenty requests that come at once.
func refusesSome(method, path string) func(*Agent) bool {
	return func(a *Agent) bool {
		for range 20 {
			if status := a.Try(method, path, "").Status; status == 429 || status == 503 {
				return true
			}
		}
		return false
	}
}

func pageHas(path, text string) func(*Agent) bool {
	return func(a *Agent) bool { return strings.Contains(a.Try("GET", path, "").Body, text) }
}

func boundsConnections(a *Agent) bool {
	statuses := make(chan int)
	path := "/v1/kv/none?wait=1s&index=" + a.Try("GET", "/v1/kv/none", "").Index()
	for range 10 {
		go func() { statuses <- a.Try("GET", path, "").Status }()
	}
	bounded := false
	for range 10 {
		bounded = <-statuses != http.StatusNotFound || bounded
	}
	a.HTTP.CloseIdleConnections()
	time.Sleep(2 * time.Second) // until the next client has a place
	return bounded
}

// cacheLags tells whether the cache misses the last of some writes for a second.
func cacheLags(a *Agent) bool {
	const path = "/v1/catalog/services?cached"
	name := ""
	for range 4 {
		a.Get(path)
		name = fmt.Sprint("s", time.Now().UnixNano())
		a.Put("/v1/catalog/register", `{"Node": "far", "Address": "10.9.9.9", "Service": {"Service": "`+name+`"}}`)
		time.Sleep(time.Second)
	}
	return !strings.Contains(a.Get(path), name)
}

// closesOneOfFive opens five connections to a server's RPC port, and tells whether it closes the first.
func closesOneOfFive(server, from *Agent) bool {
	var conns []net.Conn
	for range 5 {
		c, err := network.Dialer{Network: from.Host}.DialContext(server.w.Context(), "tcp", server.rpcAddr())
		require.NoError(server.w, err)
		defer c.Close()
		conns = append(conns, c)
		time.Sleep(100 * time.Millisecond)
	}
	require.NoError(server.w, conns[0].SetReadDeadline(time.Now().Add(time.Second)))
	_, err := io.ReadAll(conns[0])
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// compactsSoon tells whether a server's log is short after some writes.
func compactsSoon(a *Agent) bool {
	for range 20 {
		a.Put("/v1/kv/w", "")
		time.Sleep(100 * time.Millisecond)
	}
	gauges := a.Process().Metrics().Summary().Gauges
	entries := slices.IndexFunc(gauges, func(g metrics.GaugeValue) bool { return strings.HasSuffix(g.Name, "log_entries") })
	return gauges[entries].Value < 10
}

// Each setting has its effect after a reload, and loses it at the next one.
func TestReloadAppliesSettings(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1,
			Config: `ui_config { enabled = true }, dns_config { stale_if_error = "0s" }`}) // that would look like use_cache
		server, client := c.Servers[0], c.Clients[0]
		metrics, err := client.Host.Listen("127.0.0.1:9090", network.Options{})
		require.NoError(w, err)
		defer metrics.Close()
		go http.Serve(metrics, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			out.Header().Set("Connection", "close")
			io.WriteString(out, "got "+r.Header.Get("Tenant"))
		}))
		const enforcing = `limits { request_limits { mode = "enforcing"  %s = 5 } }`
		for _, row := range []struct {
			at     *Agent
			config string
			holds  func(*Agent) bool
		}{
			{client, `limits { http_max_conns_per_client = 5 }`, boundsConnections},
			{client, `limits { rpc_rate = 1  rpc_max_burst = 5 }`, refusesSome("GET", "/v1/kv/k")},
			{server, fmt.Sprintf(enforcing, "read_rate"), refusesSome("GET", "/v1/kv/k")},
			{server, fmt.Sprintf(enforcing, "write_rate"), refusesSome("PUT", "/v1/kv/k")},
			{client, `enable_debug = true`, pageHas("/debug/pprof/", "goroutine")},
			{client, `ui_config { dashboard_url_templates { service = "http://boards.test" } }`, pageHas("/ui/", "boards.test")},
			{client, `ui_config { metrics_proxy { base_url = "http://127.0.0.1:9090"  path_allowlist = ["/q"]
				add_headers = [{ name = "Tenant", value = "shop" }] } }`, pageHas("/v1/internal/ui/metrics-proxy/q", "got shop")},
			{client, `cache { entry_fetch_rate = 0.1  entry_fetch_max_burst = 1 }`, cacheLags},
			{server, `telemetry { prefix_filter = ["-consul"] }`, func(a *Agent) bool {
				return !pageHas("/v1/agent/metrics", "raft.applied_index")(a)
			}},
			{server, `limits { rpc_max_conns_per_client = 3 }`, func(a *Agent) bool { return closesOneOfFive(a, w.NewAgent("far")) }},
			{server, `raft_trailing_logs = 2  raft_snapshot_threshold = 2  raft_snapshot_interval = "1ms"`, compactsSoon},
			{client, `limits { rpc_client_timeout = "500ms" }`, func(a *Agent) bool {
				defer w.Net.Cut(a.Host, server.Host)()
				began := time.Now()
				a.Try("GET", "/v1/kv/k", "")
				return time.Since(began) < time.Second
			}},
			{client, `dns_config { use_cache = true }`, func(a *Agent) bool {
				a.lookup("consul.service.consul.", dns.TypeA)
				defer w.Net.Cut(a.Host, server.Host)()
				time.Sleep(1500 * time.Millisecond) // equal questions share a response for a second
				answer, err := a.DNS("udp", "consul.service.consul.", dns.TypeA)
				return err == nil && len(answer.Answer) > 0
			}},
		} {
			usual := row.at.Config
			for _, set := range []bool{true, false} {
				if row.at.Config = usual; set {
					row.at.Config = append(usual, row.config)
				}
				require.Equal(w, "Configuration reload triggered\n", row.at.run("reload"))
				time.Sleep(11 * time.Second) // a refresh that waits for its turn keeps that
				require.Equal(w, set, row.holds(row.at), row.config)
			}
		}
	})
}

func TestReloadRetimesRaft(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Config: `performance { raft_multiplier = 1 }`})
		leader, followers := c.Leader(), c.Followers()
		for _, s := range c.Servers {
			s.Config = append(s.Config, `performance { raft_multiplier = 10 }`)
			require.Equal(w, "Configuration reload triggered\n", s.run("reload"))
		}
		time.Sleep(time.Second)
		for _, f := range followers {
			defer w.Net.Cut(leader.Host, f.Host)()
		}
		took := w.Within(time.Minute, "a new leader", func() bool {
			return slices.ContainsFunc(followers, func(f *Agent) bool {
				return strings.Contains(f.Try("GET", "/v1/agent/self", "").Body, `"leader":"true"`)
			})
		})
		require.Greater(w, took, 3*time.Second, "the election timeout is 6 s now, and a silent leader gets 3.5 s")
	})
}

// A check that is running, and that no file defines, follows the agent's TLS settings.
func TestReloadChangesTLSOfChecks(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a, service := w.Cluster(Spec{Servers: 1, TLS: true}).Servers[0], w.NewAgent("service")
		w.certify(service, "web.test")
		files := filepath.Join(w.dir, service.IP.String())
		cert, err := tls.LoadX509KeyPair(files+".pem", files+"-key.pem")
		require.NoError(w, err)
		l, err := service.Host.Listen(service.IP.String()+":443", network.Options{})
		require.NoError(w, err)
		defer l.Close()
		go (&http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
			ErrorLog: log.New(io.Discard, "", 0)}).Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{cert}}))
		a.Put("/v1/agent/check/register", `{"Name": "web", "Interval": "1s", "HTTP": "https://`+service.IP.String()+`"}`)
		for _, step := range [][2]string{{`enable_agent_tls_for_checks = true  server_name = "web.test"`, "200 OK"},
			{`server_name = "other.test"`, "certificate is valid for"}, {`server_name = "web.test"`, "200 OK"},
			{`enable_agent_tls_for_checks = false`, "failed to verify"}} {
			a.Config = append(a.Config, step[0])
			require.Equal(w, "Configuration reload triggered\n", a.run("reload"))
			w.await(step[0], func() bool { return pageHas("/v1/agent/checks", step[1])(a) })
		}
	})
}

func TestReloadNamesWhatNeedsARestart(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		usual := a.Config
		a.Config = append(usual, `session_ttl_min = "5s"  alt_domain = "test"  limits { http_max_conns_per_client = 500 }`)
		for range 2 { // until the restart
			require.Contains(w, a.run("reload"), "only after a restart: alt_domain, session_ttl_min\n")
		}
		require.Empty(w, a.Put("/v1/agent/reload", ""), "Consul's clients expect no body")
		shown := get[struct{ DebugConfig map[string]any }](a, "/v1/agent/self").DebugConfig
		require.Equal(w, "", shown["DNSAltDomain"])
		require.EqualValues(w, 500, shown["HTTPMaxConnsPerClient"])
		a.Config = usual
		require.NotContains(w, a.run("reload"), "restart")
	})
}

func TestReloadWritesMissingConfigEntries(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		a.Put("/v1/config", `{"Kind": "service-defaults", "Name": "old", "Protocol": "grpc"}`)
		a.Config = append(a.Config, `config_entries { bootstrap = [{ kind = "service-defaults", name = "old" },
			{ kind = "service-router", name = "tcp" }, { kind = "service-defaults", name = "new" }] }`)
		a.run("reload")
		a.Get("/v1/config/service-defaults/new")
		require.Contains(w, a.Get("/v1/config/service-defaults/old"), "grpc")
		require.Contains(w, a.Log(), "config_entries.bootstrap: kind=service-router name=tcp")
	})
}

func TestReloadEnablesTokenPersistence(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		a.Config = append(a.Config, `acl { enable_token_persistence = true }`)
		a.run("reload")
		a.Put("/v1/agent/token/dns", `{"Token": "for-dns"}`)
		text, err := os.ReadFile(filepath.Join(a.DataDir, "acl-tokens.json"))
		require.NoError(w, err)
		require.Contains(w, string(text), "for-dns")
	})
}
