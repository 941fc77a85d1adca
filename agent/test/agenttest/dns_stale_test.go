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
