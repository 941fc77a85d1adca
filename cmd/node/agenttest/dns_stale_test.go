package agenttest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

const (
	staleFor10m = `dns_config { stale_if_error = "10m" }`
	// clientResponseTimer is RFC 8767's.
	clientResponseTimer = 1800 * time.Millisecond
	staleBegins         = "dns: no server responds, serving stale answers"
	staleEnds           = "dns: stopped serving stale answers"
)

// lookupEDNS asks over UDP, as a client with EDNS.
func (a *Agent) lookupEDNS(name string, kind uint16) (*dns.Msg, time.Duration) {
	a.w.Helper()
	c, err := a.Host.Dial(context.Background(), "udp", "127.0.0.1:8600", network.Options{})
	require.NoError(a.w, err)
	defer c.Close()
	question := new(dns.Msg).SetQuestion(dns.Fqdn(name), kind).SetEdns0(4096, false)
	m, took, err := (&dns.Client{Timeout: 10 * time.Second}).ExchangeWithConn(question, &dns.Conn{Conn: c})
	require.NoError(a.w, err, name)
	return m, took
}

// recordsOf are the data of the answer section, sorted.
func recordsOf(m *dns.Msg) (out []string) {
	for _, rr := range m.Answer {
		out = append(out, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(out)
	return out
}

// fresh returns the records of a response that a server has confirmed.
func (a *Agent) fresh(name string, kind uint16) []string {
	a.w.Helper()
	m, _ := a.lookupEDNS(name, kind)
	require.NotEqual(a.w, dns.RcodeServerFailure, m.Rcode, name)
	require.Empty(a.w, m.IsEdns0().Option, name)
	return recordsOf(m)
}

// stale returns the records of a response that has to be a stale one.
func (a *Agent) stale(name string, kind uint16) []string {
	a.w.Helper()
	m, took := a.lookupEDNS(name, kind)
	require.Equal(a.w, dns.RcodeSuccess, m.Rcode, name)
	require.Less(a.w, took, clientResponseTimer, name)
	require.Equal(a.w, []dns.EDNS0{&dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeStaleAnswer}}, m.IsEdns0().Option)
	for _, rr := range slices.Concat(m.Answer, m.Extra[1:]) {
		require.EqualValues(a.w, 30, rr.Header().Ttl, name)
	}
	return recordsOf(m)
}

func (a *Agent) rcode(name string) int {
	a.w.Helper()
	m, _ := a.lookupEDNS(name, dns.TypeA)
	return m.Rcode
}

// external registers an instance on a node without an agent.
func (a *Agent) external(node, address, service, tag string) {
	a.w.Helper()
	a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": %q, "NodeMeta": {"rack": "r1"},
		"Service": {"Service": %q, "Port": 80, "Tags": [%q]}}`, node, address, service, tag))
}

func stopAll(agents []*Agent) {
	for _, a := range agents {
		a.Stop()
	}
}

func TestKnownNamesResolveWithoutServersUntilTheirTimeIsOver(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, TLS: true, ClientConfig: staleFor10m})
		far := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, TLS: true, Primary: c})
		s, a := c.Servers[0], c.Clients[0]
		s.external("n1", "192.0.2.1", "web", "blue")
		s.external("n2", "2001:db8::2", "web", "green")
		s.external("alias", "n1.node.consul", "www", "")
		for i := range 40 {
			s.external(fmt.Sprint("m", i), fmt.Sprint("192.0.2.", 100+i), "many", "")
		}
		far.Servers[0].external("n3", "192.0.2.3", "db", "")
		s.Must("POST", "/v1/query", `{"Name": "near", "Service": {"Service": "web", "Near": "_ip"}}`)
		s.Must("POST", "/v1/query", `{"Name": "db", "Service": {"Service": "db", "Failover": {"NearestN": 1}}}`)
		w.await("the way to dc2", func() bool { return a.rcode("db.service.dc2.consul") == dns.RcodeSuccess })

		type question struct {
			name string
			kind uint16
		}
		known := map[question][]string{}
		for _, q := range []question{{"web.service.consul", dns.TypeA}, {"web.service.consul", dns.TypeAAAA},
			{"web.service.consul", dns.TypeSRV}, {"web.service.consul", dns.TypeANY}, {"blue.web.service.consul", dns.TypeA},
			{"n1.node.consul", dns.TypeA}, {"n1.node.consul", dns.TypeTXT}, {"1.2.0.192.in-addr.arpa", dns.TypePTR},
			{"www.service.consul", dns.TypeA}, {"many.service.consul", dns.TypeA}, {"near.query.consul", dns.TypeSRV},
			{"db.query.consul", dns.TypeA}, {"db.service.dc2.consul", dns.TypeSRV}} {
			known[q] = a.fresh(q.name, q.kind)
			require.NotEmpty(w, known[q], q.name)
		}
		confirmed := time.Now()
		resolves := func() {
			w.Helper()
			for q, want := range known {
				require.Equal(w, want, a.stale(q.name, q.kind), q.name)
			}
			for _, name := range []string{"WEB.Service.dc1.consul", "_web._tcp.service.consul", "web.service.dc1.dc.consul"} {
				require.Equal(w, known[question{"web.service.consul", dns.TypeSRV}], lower(a.stale(name, dns.TypeSRV)))
			}
			require.Equal(w, []string{"2001:db8::2"}, a.stale("green.web.service.consul", dns.TypeAAAA))
			for protocol, want := range map[string]int{"udp": 3, "tcp": 40} {
				m, err := a.DNS(protocol, "many.service.consul", dns.TypeA)
				require.NoError(w, err)
				require.Len(w, m.Answer, want)
				require.Nil(w, m.IsEdns0())
			}
			require.Equal(w, dns.RcodeServerFailure, a.rcode("never.service.consul"))
		}

		s.Stop()
		far.Servers[0].Stop()
		a.stale("web.service.consul", dns.TypeA)
		resolves()
		require.Equal(w, 1, strings.Count(a.Log(), staleBegins))
		a.Restart()
		resolves()
		file, err := os.Stat(filepath.Join(a.DataDir, "dns-answers.json"))
		require.NoError(w, err)
		require.EqualValues(w, 0o600, file.Mode())

		time.Sleep(time.Until(confirmed.Add(9 * time.Minute)))
		a.Restart()
		resolves()
		time.Sleep(time.Until(confirmed.Add(10 * time.Minute)))
		require.Equal(w, dns.RcodeServerFailure, a.rcode("web.service.consul"))
		a.Restart()
		require.Equal(w, dns.RcodeServerFailure, a.rcode("web.service.consul"))
	})
}

func lower(list []string) []string {
	for i := range list {
		list[i] = strings.ToLower(list[i])
	}
	return list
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
