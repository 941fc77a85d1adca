package dnsapi

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Without EDNS a client gets only a few records. With it, and over TCP, it gets all that fit.
func TestSizes(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{EnableTruncate: true})
	for _, c := range []struct {
		network string
		edns    uint16
		kind    uint16
		count   int // 0: as many as fit
		tc      bool
	}{
		{"udp", 0, dns.TypeA, 3, true},
		{"udp", 0, dns.TypeSRV, 3, true},
		{"udp", 512, dns.TypeA, 3, true},
		{"udp", 1232, dns.TypeA, 60, false},
		{"udp", 1232, dns.TypeSRV, 0, true},
		{"udp", 65535, dns.TypeSRV, 60, false},
		{"tcp", 0, dns.TypeA, 60, false},
		{"tcp", 0, dns.TypeSRV, 60, false},
	} {
		r := ask(t, addr, c.network, "many.service.consul.", c.kind, c.edns)
		require.Equal(t, c.tc, r.Truncated, "%v", c)
		if c.count > 0 {
			require.Len(t, r.Answer, c.count, "%v", c)
			continue
		}
		require.Greater(t, len(r.Answer), 10, "%v", c)
		require.Len(t, shown(r.Extra), len(r.Answer), "each target has its address, %v", c)
		r.Compress = true
		require.LessOrEqual(t, r.Len(), int(c.edns), "%v", c)
	}
	limited := start(t, Config{ARecordLimit: 2, EnableTruncate: true})
	require.Len(t, ask(t, limited, "tcp", "many.service.consul.", dns.TypeA, 0).Answer, 2)
	require.Len(t, ask(t, limited, "tcp", "many.service.consul.", dns.TypeSRV, 0).Answer, 60)
}

func TestEDNSIsEchoed(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	m := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
	m.SetEdns0(1400, true)
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0011223344556677"},
		&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(10, 1, 2, 0)}}
	r, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(m, addr)
	require.NoError(t, err)
	o := r.IsEdns0()
	require.NotNil(t, o)
	require.EqualValues(t, 1400, o.UDPSize())
	require.True(t, o.Do())
	require.Len(t, o.Option, 1)
	require.Equal(t, "10.1.2.0/24/0", o.Option[0].String())
	require.Nil(t, ask(t, addr, "udp", "web.service.consul.", dns.TypeA, 0).IsEdns0())
}

// A client that gets BADVERS asks again with the version in the answer. One that gets NOERROR believes that we have
// understood what a later version means.
func TestOptionsThatWeDoNotKnow(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	exchange := func(m *dns.Msg) *dns.Msg {
		r, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(m, addr)
		require.NoError(t, err)
		require.Empty(t, r.Answer)
		return r
	}
	for _, name := range []string{"web.service.consul.", "example.com."} {
		later := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1400, false)
		later.IsEdns0().SetVersion(1)
		r := exchange(later)
		require.Equal(t, dns.RcodeBadVers, r.Rcode)
		require.Zero(t, r.IsEdns0().Version())
		twice := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1400, false).SetEdns0(1400, false)
		require.Equal(t, dns.RcodeFormatError, exchange(twice).Rcode)
	}
}

// The TC bit sends the client to TCP. A cut answer of ours has it only if the configuration says so, because a few
// instances are enough for most clients.
func TestTruncated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		asked         string
		records, size int
		truncate, cut bool // by the configuration; by the recursor
		want          bool
	}{
		"all fit":                    {"web.consul.", 2, 10, true, false, false},
		"ours is cut":                {"web.consul.", 9, 10, true, false, true},
		"ours is cut and silent":     {"web.consul.", 9, 10, false, false, false},
		"ours is too large":          {"web.consul.", 1, 600, false, false, true},
		"a foreign answer is cut":    {"example.com.", 9, 100, false, false, true},
		"a foreign answer fits":      {"example.com.", 9, 10, true, false, false},
		"the recursor has cut it":    {"example.com.", 1, 10, false, true, true},
		"both have cut it":           {"example.com.", 9, 100, false, true, true},
		"the first of two fits only": {"web.consul.", 2, 255, true, false, true},
	} {
		s := New(Config{EnableTruncate: c.truncate}, nil, nil)
		req := new(dns.Msg).SetQuestion(c.asked, dns.TypeTXT)
		q := &query{s: s, backend: s.backend, cfg: s.cfg.Load(), req: req, m: new(dns.Msg).SetReply(req), name: c.asked, domain: s.cfg.Load().ours(c.asked)}
		q.m.Truncated = c.cut
		for range c.records {
			q.answer = append(q.answer, &dns.TXT{Hdr: q.header(c.asked, dns.TypeTXT, 0), Txt: texts(strings.Repeat("x", c.size))})
		}
		data, err := q.encode()
		require.NoError(t, err)
		require.LessOrEqual(t, len(data), dns.MinMsgSize, name)
		m := new(dns.Msg)
		require.NoError(t, m.Unpack(data))
		require.Equal(t, c.want, m.Truncated, name)
	}
}

// answers asks a server without a network.
func answers(t *testing.T, s *Server, name string, kind uint16) *dns.Msg {
	t.Helper()
	data, err := s.query(s.backend, new(dns.Msg).SetQuestion(name, kind), "127.0.0.1", false).respond()
	require.NoError(t, err)
	m := new(dns.Msg)
	require.NoError(t, m.Unpack(data))
	return m
}

// The answer has addresses of the kind in the question. If the question names no kind, it has all.
func TestKindsOfAddresses(t *testing.T) {
	t.Parallel()
	four, both := on("n1", "10.0.0.1"), on("n3", "10.0.0.3")
	four.Node.Meta = map[string]string{"rack": "1"}
	both.Node.TaggedAddresses = map[string]string{"lan_ipv4": "10.0.0.3", "lan_ipv6": "2001:db8::3"}
	s := New(Config{Datacenter: "dc1"}, &fake{services: map[string][]*catalog.CheckServiceNode{
		"four": {four}, "six": {on("n2", "2001:db8::2")}, "both": {both}}}, hclog.NewNullLogger())
	for name, want := range map[string]map[uint16]string{
		"four.service.consul.": {dns.TypeA: "10.0.0.1", dns.TypeAAAA: "", dns.TypeANY: "10.0.0.1", dns.TypeTXT: "",
			dns.TypeCNAME: ""},
		"six.service.consul.":  {dns.TypeA: "", dns.TypeAAAA: "2001:db8::2", dns.TypeANY: "2001:db8::2", dns.TypeTXT: ""},
		"both.service.consul.": {dns.TypeA: "10.0.0.3", dns.TypeAAAA: "2001:db8::3", dns.TypeANY: "10.0.0.3 2001:db8::3"},
		"n1.node.consul.":      {dns.TypeA: "10.0.0.1", dns.TypeAAAA: ""},
		"n2.node.consul.":      {dns.TypeA: "", dns.TypeAAAA: "2001:db8::2"},
	} {
		for kind, address := range want {
			m := answers(t, s, name, kind)
			require.Equal(t, dns.RcodeSuccess, m.Rcode)
			if address == "" {
				require.Empty(t, slices.Concat(m.Answer, m.Extra), "%s %s", name, dns.TypeToString[kind])
				require.Len(t, m.Ns, 1, "resolvers need the SOA to remember that there is nothing")
				continue
			}
			require.Len(t, m.Answer, len(strings.Fields(address)), "%s %s", name, dns.TypeToString[kind])
			for i, one := range strings.Fields(address) {
				require.Contains(t, m.Answer[i].String(), "\t"+one, name)
			}
		}
	}
}

func TestQueriesAreBounded(t *testing.T) {
	t.Parallel()
	s := New(Config{Datacenter: "dc1"}, &fake{services: services()}, hclog.NewNullLogger())
	s.running.Store(maxQueries - 1)
	require.Equal(t, dns.RcodeSuccess, answers(t, s, "web.service.consul.", dns.TypeA).Rcode)
	s.running.Store(maxQueries)
	require.Equal(t, dns.RcodeServerFailure, answers(t, s, "web.service.consul.", dns.TypeA).Rcode)
	require.EqualValues(t, maxQueries, s.running.Load())
}

// Hosts in an answer come with their addresses: the servers of the domain, and the host of an address of another kind.
func TestWhatStandsBesideAnswers(t *testing.T) {
	t.Parallel()
	s := New(Config{Datacenter: "dc1"}, &fake{services: services()}, hclog.NewNullLogger())
	server, address := "consul. 0 IN NS Node1.node.dc1.consul.", "Node1.node.dc1.consul. 0 IN A 10.0.0.1"
	m := answers(t, s, "consul.", dns.TypeNS)
	require.Equal(t, []string{server}, shown(m.Answer))
	require.Equal(t, []string{address}, shown(m.Extra))
	m = answers(t, s, "consul.", dns.TypeSOA)
	require.Len(t, m.Answer, 1)
	require.IsType(t, &dns.SOA{}, m.Answer[0])
	require.Equal(t, []string{server}, shown(m.Ns))
	require.Equal(t, []string{address}, shown(m.Extra))

	const name = "0a000002.addr.consul."
	own := []string{name + " 0 IN A 10.0.0.2"}
	for kind, answered := range map[uint16]bool{dns.TypeA: true, dns.TypeANY: true, dns.TypeAAAA: false} {
		m = answers(t, s, name, kind)
		if answered {
			require.Equal(t, own, shown(m.Answer))
			require.Empty(t, m.Extra)
			continue
		}
		require.Empty(t, m.Answer)
		require.Equal(t, own, shown(m.Extra))
	}
}

func TestRecursionIsToldOf(t *testing.T) {
	t.Parallel()
	for _, recursors := range [][]string{nil, {"127.0.0.1:1"}} {
		s := New(Config{Datacenter: "dc1", Recursors: recursors}, &fake{services: services()}, hclog.NewNullLogger())
		m := answers(t, s, "web.service.consul.", dns.TypeA)
		require.Equal(t, recursors != nil, m.RecursionAvailable)
		require.True(t, m.Authoritative)
	}
}

func TestNamesAsHosts(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"a.example": "a.example.", "a.": "a.", "": "", ".": "", `a\.b`: "", strings.Repeat("x", 64): "",
	} {
		got, ok := hostName(name)
		require.Equal(t, want != "", ok, "%q", name)
		if ok {
			require.Equal(t, want, got)
		}
	}
}

func TestServiceNames(t *testing.T) {
	t.Parallel()
	for labels, want := range map[string][2]string{
		"web": {"web", ""}, "v1.web": {"web", "v1"}, "a.b.web": {"web", "a.b"}, "_web._tcp": {"web", ""},
		"_web._v1": {"web", "v1"},
		"_v1.web":  {"web", "_v1"}, "v1._web": {"_web", "v1"},
	} {
		name, tag := serviceName(strings.Split(labels, "."))
		require.Equal(t, want, [2]string{name, tag}, labels)
	}
}

// Resolvers keep a negative answer for as long as the SOA says.
func TestSOA(t *testing.T) {
	t.Parallel()
	for have, want := range map[SOA]SOA{
		{}:                      {Refresh: 3600, Retry: 600, Expire: 86400},
		{MinTTL: 7}:             {MinTTL: 7},
		{Refresh: 1, Expire: 2}: {Refresh: 1, Expire: 2},
	} {
		soa := answers(t, New(Config{SOA: have}, &fake{}, nil), "nobody.node.consul.", dns.TypeA).Ns[0].(*dns.SOA)
		require.Equal(t, want, SOA{soa.Refresh, soa.Retry, soa.Expire, soa.Minttl})
		require.Equal(t, want.MinTTL, soa.Hdr.Ttl)
	}
}

// The metadata of a node stands beside its address, unless the configuration leaves it out. A client that asks for it
// gets it.
func TestMetadataOfNodes(t *testing.T) {
	t.Parallel()
	for _, without := range []bool{false, true} {
		s := New(Config{DisableNodeMetaTXT: without}, &fake{services: services()}, nil)
		require.Equal(t, without, len(answers(t, s, "node1.node.consul.", dns.TypeA).Extra) == 0)
		require.Len(t, answers(t, s, "node1.node.consul.", dns.TypeTXT).Answer, 1)
	}
}

func TestQuestionsThatAreNone(t *testing.T) {
	t.Parallel()
	s := New(Config{}, &fake{services: services()}, nil)
	none, two := new(dns.Msg), new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
	none.Id = dns.Id()
	two.Question = append(two.Question, two.Question[0])
	status := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
	status.Opcode = dns.OpcodeStatus
	chaos := new(dns.Msg).SetQuestion("version.bind.", dns.TypeTXT)
	chaos.Question[0].Qclass = dns.ClassCHAOS
	for m, rcode := range map[*dns.Msg]int{none: dns.RcodeFormatError, two: dns.RcodeFormatError,
		status: dns.RcodeNotImplemented, chaos: dns.RcodeRefused} {
		data, err := s.query(s.backend, m, "127.0.0.1", false).respond()
		require.NoError(t, err)
		r := new(dns.Msg)
		require.NoError(t, r.Unpack(data))
		require.Equal(t, dns.RcodeToString[rcode], dns.RcodeToString[r.Rcode], m)
	}
}
