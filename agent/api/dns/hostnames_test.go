package dnsapi

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// outside is a recursor that takes its response from the name: "2-5.test." has two CNAMEs, and then five addresses.
func outside(r *dns.Msg) *dns.Msg {
	m, name := new(dns.Msg).SetReply(r), r.Question[0].Name
	m.Compress = true
	switch name {
	case "failing.test.":
		return failing(r)
	case "missing.test.":
		m.Rcode = dns.RcodeNameError
	}
	var aliases, addresses int
	_, _ = fmt.Sscanf(name, "%d-%d", &aliases, &addresses) // other names have neither
	for i := range aliases {
		next := fmt.Sprintf("%s%d.test.", strings.Repeat("x", 50), i)
		m.Answer = append(m.Answer, &dns.CNAME{Hdr: new(query).header(name, dns.TypeCNAME, 0), Target: next})
		name = next
	}
	for i := range addresses {
		m.Answer = append(m.Answer, &dns.A{Hdr: new(query).header(name, dns.TypeA, 0), A: net.IPv4(192, 0, 2, byte(i))})
	}
	return m
}

func hosted(addresses ...string) (list []*catalog.CheckServiceNode) {
	for i, addr := range addresses {
		list = append(list, on(fmt.Sprint("n", i+1), addr))
	}
	return list
}

func numbered(format string, n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf(format, i))
	}
	return list
}

// summary has the code of a response, its TC bit, and how many records of each type it has in all sections.
func summary(m *dns.Msg) string {
	text, count := dns.RcodeToString[m.Rcode], map[uint16]int{}
	if m.Truncated {
		text += " TC"
	}
	for _, rr := range append(m.Answer, m.Extra...) {
		count[rr.Header().Rrtype]++
	}
	for _, kind := range []uint16{dns.TypeSRV, dns.TypeCNAME, dns.TypeA} {
		if count[kind] > 0 {
			text += fmt.Sprintf(" %d %s", count[kind], dns.TypeToString[kind])
		}
	}
	return text
}

func TestChains(t *testing.T) {
	t.Parallel()
	upstream, _ := recursor(t, outside)
	all := map[string][]*catalog.CheckServiceNode{"many": services()["many"], "db": {on("db", "2-1.test")},
		"pool": hosted("2-5.test"), "long": hosted("6-4.test"), "wide": hosted("0-30.test"),
		"via": hosted("db.service.consul"), "to-many": hosted("many.service.consul"),
		"failing": {on("failing", "failing.test")}, "to-failing": hosted("failing.service.consul"),
		"missing": hosted("missing.test"), "hundred": hosted(numbered("0-1.h%d.test", 100)...),
		"partly": hosted("10.0.0.1", "n.node.cut-off.consul", "failing.test", "0-1.test"),
		"bulky":  hosted("10.0.0.1", "0-30.test", "10.0.0.2")}
	for _, c := range []struct {
		cfg        Config
		name       string
		kind, edns uint16
		want       string
	}{
		{name: "db.service", kind: dns.TypeA, want: "NOERROR 3 CNAME 1 A"},
		{name: "db.node", kind: dns.TypeA, want: "NOERROR 3 CNAME 1 A"},
		{name: "via.service", kind: dns.TypeANY, want: "NOERROR 4 CNAME 1 A"},
		{Config{UDPAnswerLimit: 1, ARecordLimit: 1, EnableTruncate: true}, "pool.service", dns.TypeA, 0, "NOERROR 3 CNAME 5 A"},
		{name: "to-many.service", kind: dns.TypeA, want: "NOERROR 1 CNAME 3 A"},
		{Config{UDPAnswerLimit: 1, EnableTruncate: true}, "to-many.service", dns.TypeA, 0, "NOERROR TC 1 CNAME 1 A"},
		{name: "long.service", kind: dns.TypeA, want: "NOERROR TC 7 CNAME 3 A"},
		{Config{DisableCompression: true}, "long.service", dns.TypeA, 600, "NOERROR TC 5 CNAME"},

		{name: "failing.service", kind: dns.TypeA, want: "SERVFAIL"},
		{name: "failing.node", kind: dns.TypeAAAA, want: "SERVFAIL"},
		{name: "to-failing.service", kind: dns.TypeANY, want: "SERVFAIL"},
		{name: "failing.service", kind: dns.TypeCNAME, want: "NOERROR 1 CNAME"},
		{name: "missing.service", kind: dns.TypeA, want: "NOERROR 1 CNAME"},

		{name: "partly.service", kind: dns.TypeSRV, edns: 1232, want: "NOERROR 4 SRV 2 A"},
		{name: "hundred.service", kind: dns.TypeSRV, edns: 16000, want: "NOERROR 100 SRV 100 A"},
		{name: "hundred.service", kind: dns.TypeSRV, want: "NOERROR 3 SRV 3 A"},
		{name: "wide.service", kind: dns.TypeSRV, want: "NOERROR 1 SRV"},
		{name: "bulky.service", kind: dns.TypeSRV, want: "NOERROR 3 SRV 2 A"},
	} {
		c.cfg.Datacenter, c.cfg.Recursors = "dc1", []string{upstream}
		c.cfg.QueryTimeout, c.cfg.RecursorTimeout = time.Minute, time.Minute
		t.Run(c.name+" "+dns.TypeToString[c.kind], func(t *testing.T) {
			require.Equal(t, c.want, summary(lookUp(t, New(c.cfg, &fake{services: all}, nil), c.name, c.kind, c.edns)))
		})
	}
}

// lookUp asks from the address of the node n3.
func lookUp(t *testing.T, s *Server, name string, kind, edns uint16) *dns.Msg {
	t.Helper()
	m := new(dns.Msg).SetQuestion(name+".consul.", kind)
	if edns > 0 {
		m.SetEdns0(edns, false)
	}
	data, err := s.query(s.backend, m, "10.0.0.3", false).respond()
	require.NoError(t, err)
	require.NoError(t, m.Unpack(data))
	return m
}

func TestTheNearestHostNameIsTheAlias(t *testing.T) {
	t.Parallel()
	for nearest, want := range map[string]string{"near.test": "near.test.", `in\valid`: "far.test."} {
		all := map[string][]*catalog.CheckServiceNode{"rows": hosted("far.test", "far.test", nearest, "farthest.test")}
		r := lookUp(t, New(Config{Datacenter: "dc1"}, &fake{services: all}, nil), "rows.query", dns.TypeA, 0)
		require.Equal(t, []string{"rows.query.consul. 0 IN CNAME " + want}, shown(r.Answer))
	}
}

// silentAbroad is a backend at which each read in another datacenter times out.
type silentAbroad struct{ fake }

func (s *silentAbroad) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Datacenter == "" {
		return s.fake.Do(ctx, req)
	}
	time.Sleep(req.Timeout)
	return &wire.Response{Code: wire.Failed}
}

func TestTimeoutsOfTargetsDoNotAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		all := map[string][]*catalog.CheckServiceNode{"web": hosted(numbered("n%d.node.dc2.consul", 10)...)}
		s, began := New(Config{Datacenter: "dc1"}, &silentAbroad{fake{services: all}}, nil), time.Now()
		require.Equal(t, "NOERROR 10 SRV", summary(lookUp(t, s, "web.service", dns.TypeSRV, 1232)))
		require.Equal(t, s.cfg.Load().QueryTimeout, time.Since(began))
	})
}

func TestLookupsOfTargetsEndWhenNoMessageHoldsMore(t *testing.T) {
	t.Parallel()
	var pool []string
	for i := range 1500 {
		pool = append(pool, fmt.Sprintf("10.0.%d.%d", i/256, i%256))
	}
	web := hosted(slices.Repeat([]string{"pool.service.consul"}, 100)...)
	for i, instance := range web {
		instance.Service.Port += i
	}
	f := &fake{services: map[string][]*catalog.CheckServiceNode{"web": web, "pool": hosted(pool...)}}
	r := lookUp(t, New(Config{Datacenter: "dc1", QueryTimeout: time.Hour}, f, nil), "web.service", dns.TypeSRV, 65000)
	require.Equal(t, "NOERROR 100 SRV 3000 A", summary(r))
	require.EqualValues(t, 1+3, f.reads.Load())
}

func TestOneTargetWithSeveralWeights(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"db.test", "10.0.0.9"} {
		weighted := func(node string, weight int) *catalog.CheckServiceNode {
			i := on(node, "10.0.0.1")
			i.Service.Address, i.Service.Weights = addr, &catalog.Weights{Passing: weight}
			return i
		}
		s := New(Config{Datacenter: "dc1"}, &fake{services: map[string][]*catalog.CheckServiceNode{
			"apart": {weighted("a", 1), weighted("b", 5)}, "equal": {weighted("a", 5), weighted("b", 5)},
			"together": {weighted("a", 1), weighted("a", 5)}}}, nil)
		for name, want := range map[string]int{"apart": 2, "equal": 1, "together": 1} {
			require.Len(t, lookUp(t, s, name+".service", dns.TypeSRV, 0).Answer, want, "%s at %s", name, addr)
		}
	}
}

// A recursor that refuses a host name does not serve it, and the client's resolver may. Any other failure may pass.
func TestRecursorsThatRefuseAHostName(t *testing.T) {
	t.Parallel()
	refuses, _ := recursor(t, func(r *dns.Msg) *dns.Msg { return new(dns.Msg).SetRcode(r, dns.RcodeRefused) })
	fails, _ := recursor(t, failing)
	knows, _ := recursor(t, answering)
	all := map[string][]*catalog.CheckServiceNode{"db": {on("db", "db.test")}, "via": hosted("db.service.consul")}
	for _, c := range []struct {
		recursors  []string
		name, want string
	}{
		{[]string{refuses}, "db.service", "NOERROR 1 CNAME"},
		{[]string{refuses}, "db.node", "NOERROR 1 CNAME"},
		{[]string{refuses, refuses}, "via.service", "NOERROR 2 CNAME"},
		{[]string{refuses, knows}, "db.service", "NOERROR 1 CNAME 1 A"},
		{[]string{refuses, fails}, "db.service", "SERVFAIL"},
		{[]string{fails, refuses}, "db.service", "SERVFAIL"},
	} {
		cfg := Config{Datacenter: "dc1", Recursors: c.recursors, QueryTimeout: time.Minute, RecursorTimeout: time.Minute}
		require.Equal(t, c.want, summary(lookUp(t, New(cfg, &fake{services: all}, nil), c.name, dns.TypeA, 0)), c)
	}
}
