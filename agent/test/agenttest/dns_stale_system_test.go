//go:build system

package agenttest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

func stopAll(agents []*Agent) {
	for _, a := range agents {
		a.Stop()
	}
}

func TestStaleAnswersComeInTimeInEveryKindOfOutage(t *testing.T) {
	t.Parallel()
	hang := func(c *Cluster) (end func()) {
		return c.w.Net.Cut(c.Clients[0].Host, nil)
	}
	noQuorum := func(c *Cluster) (end func()) {
		stopAll(c.Followers())
		time.Sleep(10 * time.Second)
		return func() { c.Start() }
	}
	for name, tt := range map[string]struct {
		config string
		outage func(*Cluster) (end func())
	}{
		"servers hang":                  {"", hang},
		"servers hang, with use_cache":  {`use_cache = true, cache_max_age = "1s"`, hang},
		"no quorum, reads of a leader":  {"allow_stale = false", noQuorum},
		"no quorum, beyond a max_stale": {`max_stale = "2s"`, noQuorum},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true,
					ClientConfig: fmt.Sprintf(`dns_config { stale_if_error = "10m", %s }`, tt.config)})
				a := c.Clients[0]
				a.external("n1", "192.0.2.1", "web", "")
				a.Must("POST", "/v1/query", `{"Name": "web", "Service": {"Service": "web", "Near": "_agent"}}`)
				time.Sleep(time.Second)
				want := a.fresh("web.query.consul", dns.TypeA)
				end := tt.outage(c)
				if !strings.Contains(tt.config, "use_cache") { // which has the answer in memory
					require.Equal(w, want, a.stale("web.query.consul", dns.TypeA))
				}
				a.Restart()
				require.Equal(w, want, a.stale("web.query.consul", dns.TypeA))
				end()
				w.await("a fresh answer", func() bool {
					m, _ := a.lookupEDNS("web.query.consul", dns.TypeA)
					return m.Rcode == dns.RcodeSuccess && len(m.IsEdns0().Option) == 0
				})
				require.Contains(w, a.Log(), staleEnds)
			})
		})
	}
}

func TestOneHangingServerCausesNoStaleAnswer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ClientConfig: staleFor10m})
		a := c.Clients[0]
		for _, s := range c.Servers {
			require.NotEmpty(w, a.fresh("consul.service.consul", dns.TypeA))
			heal := w.Net.Cut(a.Host, s.Host)
			require.NotEmpty(w, a.fresh("consul.service.consul", dns.TypeA))
			heal()
			time.Sleep(10 * time.Second)
		}
	})
}

func TestWhatServersTookBackIsNotServedStale(t *testing.T) {
	t.Parallel()
	const secret = "7d0e1f52-3a0d-4f3e-9c11-5d2f8a6b9e71"
	for name, tt := range map[string]struct {
		config string
		change func(s, a *Agent)
	}{
		"deregistered": {"", func(s, _ *Agent) { s.Put("/v1/catalog/deregister", `{"Node": "n1"}`) }},
		"hidden by ACLs": {"", func(s, _ *Agent) {
			s.Put("/v1/acl/token/"+secret[:35]+"2", `{"Policies": []}`)
		}},
		"token deleted": {"", func(s, _ *Agent) { s.Must("DELETE", "/v1/acl/token/"+secret[:35]+"2", "") }},
		"token deleted, with use_cache": {"dns_config { use_cache = true }", func(s, _ *Agent) {
			s.Must("DELETE", "/v1/acl/token/"+secret[:35]+"2", "")
			time.Sleep(time.Minute)
		}},
		"token changed": {"", func(s, a *Agent) {
			s.Stop()
			a.Config = append(a.Config, `acl { tokens { dns = "another" } }`)
			require.NoError(a.w, a.Process().Reload(context.Background()))
		}},
		"token changed during a restart": {"", func(s, a *Agent) {
			s.Stop()
			a.Config = append(a.Config, `acl { tokens { dns = "another" } }`)
			a.Restart()
		}},
		"turned off": {"", func(s, a *Agent) {
			s.Stop()
			a.Config = append(a.Config, `dns_config { stale_if_error = "0s" }`)
			require.NoError(a.w, a.Process().Reload(context.Background()))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, ClientConfig: staleFor10m + "\n" +
					fmt.Sprintf("acl { tokens { dns = %q } }", secret)})
				s, a := c.Servers[0], c.Clients[0]
				s.external("n1", "192.0.2.1", "web", "blue")
				s.Put("/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q,
					"Policies": [{"Name": "builtin/global-read-only"}]}`, secret[:35]+"2", secret))
				a.Config = append(a.Config, tt.config)
				a.Restart()
				names := []string{"web.service.consul", "blue.web.service.consul"}
				for _, name := range names {
					require.NotEmpty(w, a.fresh(name, dns.TypeA))
				}
				time.Sleep(10 * time.Second)
				tt.change(s, a)
				require.NotEqual(w, dns.RcodeSuccess, a.rcode(names[0]))
				s.Stop()
				for range 2 {
					for _, name := range names {
						require.NotEqual(w, dns.RcodeSuccess, a.rcode(name), name)
					}
					a.Restart()
				}
			})
		})
	}
}

func TestStaleAnswersEndWhenTheirTokenExpires(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, ClientConfig: staleFor10m})
		s, a := c.Servers[0], c.Clients[0]
		s.external("n1", "192.0.2.1", "web", "")
		s.Put("/v1/config", `{"Kind": "service-resolver", "Name": "web"}`)
		token := s.create("/v1/acl/token", `{"ExpirationTTL": "2m", "Policies": [{"Name": "builtin/global-read-only"}]}`)
		a.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token": %q}`, token.SecretID))
		want, virtual := a.fresh("web.service.consul", dns.TypeA), a.fresh("web.virtual.consul", dns.TypeA)
		require.NotEmpty(w, virtual)
		s.Put("/v1/config", `{"Kind": "rate-limit", "Name": "global", "Config": {"Priority": true, "ReadRate": 0}}`)
		time.Sleep(time.Second)
		require.Equal(w, want, a.stale("web.service.consul", dns.TypeA))
		s.Stop()
		require.Equal(w, virtual, a.stale("web.virtual.consul", dns.TypeA))
		time.Sleep(2 * time.Minute)
		require.Equal(w, dns.RcodeServerFailure, a.rcode("web.service.consul"))
	})
}

func TestStaleAnswersAreOnInANewCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 2, ACL: true})
		a, off := c.Clients[0], c.Clients[1]
		off.Config = append(off.Config, `dns_config { stale_if_error = "0s" }`)
		off.Restart()
		time.Sleep(5 * time.Second)
		want := a.fresh("consul.service.consul", dns.TypeA)
		require.Equal(w, want, off.fresh("consul.service.consul", dns.TypeA))
		c.Servers[0].Stop()
		a.Restart()
		require.Equal(w, want, a.stale("consul.service.consul", dns.TypeA))
		require.Equal(w, dns.RcodeServerFailure, off.rcode("consul.service.consul"))
	})
}

func TestStaleAnswersStayInTheirCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ClientConfig: staleFor10m})
		other := w.Cluster(Spec{Servers: 1, Prefix: "other-"})
		a := c.Clients[0]
		a.external("n1", "192.0.2.1", "web", "")
		want := a.fresh("web.service.consul", dns.TypeA)
		a.leave()
		c.Servers[0].Stop()
		a.Start()
		require.Equal(w, want, a.stale("web.service.consul", dns.TypeA), "an agent that left is still in its cluster")
		require.NoError(w, a.Process().SwitchCluster(context.Background(), other.Servers[0].lanAddr()))
		a.awaitLeader()
		other.Servers[0].Stop()
		require.Equal(w, dns.RcodeServerFailure, a.rcode("web.service.consul"))
	})
}

func TestAQueryFailsOverRatherThanServeStale(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ClientConfig: staleFor10m})
		a := c.Clients[0]
		var far []*Agent
		for _, n := range []string{"2", "3"} {
			s := w.Cluster(Spec{Datacenter: "dc" + n, Prefix: "dc" + n, Servers: 1, Primary: c}).Servers[0]
			s.external("n", "192.0.2."+n, "db", "")
			w.await("the way", func() bool { return a.rcode("db.service.dc"+n+".consul") == dns.RcodeSuccess })
			far = append(far, s)
		}
		a.Must("POST", "/v1/query", `{"Name": "db", "Service": {"Service": "db",
			"Failover": {"Datacenters": ["dc2", "dc3"]}}}`)
		require.Equal(w, []string{"192.0.2.2"}, a.fresh("db.query.consul", dns.TypeA))
		far[0].Stop()
		require.Equal(w, []string{"192.0.2.2"}, a.stale("db.service.dc2.consul", dns.TypeA))
		require.Equal(w, []string{"192.0.2.3"}, a.fresh("db.query.consul", dns.TypeA))
		c.Servers[0].Stop()
		require.Equal(w, []string{"192.0.2.3"}, a.stale("db.query.consul", dns.TypeA))
	})
}
