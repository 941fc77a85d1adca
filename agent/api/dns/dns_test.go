package dnsapi

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/loopback/loopbacktest"
	"concord/transport/network"
)

// fake answers from fixed records, which are the same in dc1 and dc2.
type fake struct {
	services map[string][]*catalog.CheckServiceNode
	reads    atomic.Int64
	silent   time.Duration // for how long the server that answers stale reads has not heard from the leader, and knows no service
}

var testNode = &catalog.Node{Node: "Node1", Address: "10.0.0.1", Meta: map[string]string{"rack": "1"}}

func instance(id, addr string, port int, status string, tags ...string) *catalog.CheckServiceNode {
	return &catalog.CheckServiceNode{Node: testNode, Service: &catalog.NodeService{ID: id, Service: "web", Address: addr, Port: port, Tags: tags, Weights: &catalog.Weights{Passing: 5, Warning: 2}},
		Checks: []*catalog.HealthCheck{{Status: status}}}
}

// on is an instance without an address on a node that has one.
func on(node, addr string) *catalog.CheckServiceNode {
	return &catalog.CheckServiceNode{Node: &catalog.Node{Node: node, Address: addr}, Service: &catalog.NodeService{ID: "a", Port: 80}}
}

func (f *fake) Do(_ context.Context, req *wire.Request) *wire.Response {
	f.reads.Add(1)
	if req.Procedure != nil {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "dc2", "cut-off"}}}
	}
	if f.silent > 0 && req.Read.Consistency == wire.Stale {
		return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.CheckServiceNode{}, Index: 1}, LastContact: f.silent}
	}
	if req.Datacenter != "" && req.Datacenter != "dc1" && req.Datacenter != "dc2" {
		return &wire.Response{Code: wire.NoPath, Err: "No path to datacenter"}
	}
	answer := func(v any) *wire.Response { return &wire.Response{Answer: &catalog.Answer{Value: v, Index: 1}} }
	switch q := req.Read.Query.(type) {
	case *catalog.NodeServicesQuery:
		for _, list := range f.services {
			for _, i := range list {
				if strings.EqualFold(q.Node, i.Node.Node) {
					return answer(&catalog.NodeServices{Node: i.Node})
				}
			}
		}
		return answer((*catalog.NodeServices)(nil))
	case *catalog.AddressQuery:
		for _, i := range f.services["web"] {
			if catalog.IsBelow(i.Node.Node, q.Below) {
				return answer(&catalog.NodeServices{Node: i.Node})
			}
		}
		switch q.Address {
		case "10.9.9.9":
			return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
		case "10.0.0.3":
			return answer(&catalog.NodeServices{Node: &catalog.Node{Node: "n3"}})
		case "10.0.0.1":
			return answer(&catalog.NodeServices{Node: testNode})
		case "10.0.0.2":
			return answer(&catalog.NodeServices{Node: testNode, Services: map[string]*catalog.NodeService{"b": {ID: "b", Service: "web"}}})
		}
		return answer((*catalog.NodeServices)(nil))
	case *catalog.ServiceNodesQuery:
		return answer([]*catalog.ServiceNode{{Node: "Node1", Address: "10.0.0.1"}})
	case *catalog.ChainQuery:
		return answer(&catalog.CompiledChain{Text: `{"AutoVirtualIPs":["240.0.0.1"],"PortVirtualIPs":{"a":"240.0.0.2"}}`})
	case *catalog.FindQuery:
		if q.Below != "" {
			return answer(catalog.FirstBelow(q, catalog.Answer{Value: preparedQueries("a.b")}).Value)
		}
		return answer(preparedQueries(q.Name))
	case *catalog.PeerQuery:
		return f.Do(context.Background(), &wire.Request{Read: &wire.Read{Query: q.Query}})
	case *catalog.NearQuery:
		return f.Do(context.Background(), &wire.Request{Read: &wire.Read{Query: q.Query}, Datacenter: req.Datacenter})
	case *catalog.HealthServiceQuery:
		if q.Service == "abroad" && req.Datacenter != "dc2" || q.Service == "home" && req.Datacenter == "dc2" {
			return answer([]*catalog.CheckServiceNode{})
		}
		if q.Service == "broken" {
			return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
		}
		var out []*catalog.CheckServiceNode
		for _, i := range f.services[q.Service] {
			ok := len(q.Tags) == 0
			for _, t := range i.Service.Tags {
				ok = ok || t == q.Tags[0]
			}
			if ok && (!q.PassingOnly || i.Checks[0].Status == catalog.HealthPassing) {
				out = append(out, i)
			}
		}
		return answer(out)
	}
	return &wire.Response{Code: wire.Failed, Err: "not asked for here"}
}

// Quick never answers, as at a client agent.
func (f *fake) Quick(*wire.Request) *wire.Response { return nil }

var failedServer = &catalog.CheckServiceNode{Node: &catalog.Node{Node: "failed", Address: "10.0.0.8"},
	Service: &catalog.NodeService{ID: "consul"}, Checks: []*catalog.HealthCheck{{Status: catalog.HealthCritical}}}

func services() map[string][]*catalog.CheckServiceNode {
	many := []*catalog.CheckServiceNode{}
	for i := range 60 {
		many = append(many, instance(fmt.Sprint("m", i), fmt.Sprintf("10.0.1.%d", i), 80, catalog.HealthPassing))
	}
	return map[string][]*catalog.CheckServiceNode{
		"web": {instance("a", "", 80, catalog.HealthPassing, "v1"), instance("b", "10.0.0.2", 81, catalog.HealthWarning, "v2"),
			instance("c", "10.0.0.3", 82, catalog.HealthCritical, "v1")},
		"consul": {instance("s", "", 8300, catalog.HealthPassing), failedServer},
		"_jobs":  {instance("j", "", 80, catalog.HealthPassing, "A.b.c")},
		"dead":   {instance("d", "", 80, catalog.HealthCritical)},
		"many":   many,
		"home":   {on("near", "10.1.0.1")},
		"abroad": {on("far", "10.2.0.1")},
		"twice":  {on("n7", "10.0.0.7"), on("n7", "10.0.0.7")},
		"rows":   {on("n1", "10.0.0.1"), on("n2", "10.0.0.2"), on("n3", "10.0.0.3"), on("n4", "10.0.0.4")},
		"name":   {instance("n", "elsewhere.example.com", 80, catalog.HealthPassing)},
	}
}

func start(t *testing.T, cfg Config) string {
	t.Helper()
	addr, _ := startWith(t, cfg, services())
	return addr
}

func startWith(t *testing.T, cfg Config, services map[string][]*catalog.CheckServiceNode) (string, *fake) {
	t.Helper()
	if cfg.Datacenter == "" {
		cfg.Datacenter = "dc1"
	}
	f := &fake{services: services}
	s := New(cfg, f, hclog.NewNullLogger())
	require.NoError(t, s.Listen("127.0.0.1:0"))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		s.Close(ctx)
	})
	return s.Addr().String(), f
}

func ask(t *testing.T, addr, network, name string, kind uint16, edns uint16) *dns.Msg {
	t.Helper()
	m := new(dns.Msg)
	m.SetQuestion(name, kind)
	if edns > 0 {
		m.SetEdns0(edns, false)
	}
	r, _, err := (&dns.Client{Net: network, Timeout: 10 * time.Second, UDPSize: 65535}).Exchange(m, addr)
	require.NoError(t, err)
	return r
}

func shown(rrs []dns.RR) []string {
	out := []string{}
	for _, rr := range rrs {
		if rr.Header().Rrtype != dns.TypeOPT {
			out = append(out, strings.Join(strings.Fields(rr.String()), " "))
		}
	}
	return out
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	for _, c := range []struct {
		name   string
		kind   uint16
		rcode  int
		answer []string
	}{
		{"node1.node.consul.", dns.TypeA, 0, []string{"node1.node.consul. 0 IN A 10.0.0.1"}},
		{"NODE1.node.dc1.Consul.", dns.TypeA, 0, []string{"NODE1.node.dc1.Consul. 0 IN A 10.0.0.1"}},
		{"node1.node.dc1.dc.consul.", dns.TypeA, 0, []string{"node1.node.dc1.dc.consul. 0 IN A 10.0.0.1"}},
		{"node1.node.consul.", dns.TypeAAAA, 0, []string{}},
		{"node1.node.consul.", dns.TypeTXT, 0, []string{`node1.node.consul. 0 IN TXT "rack=1"`}},
		{"node1.node.dc9.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"web.service.dc9.consul.", dns.TypeSRV, dns.RcodeNameError, []string{}},
		{"web.service.cut-off.consul.", dns.TypeSRV, dns.RcodeServerFailure, []string{}},
		{"node1.node.DC2.consul.", dns.TypeA, 0, []string{"node1.node.DC2.consul. 0 IN A 10.0.0.1"}},
		{"v1.web.service.dc2.consul.", dns.TypeSRV, 0, []string{"v1.web.service.dc2.consul. 0 IN SRV 1 5 80 Node1.node.dc2.consul."}},
		{"_web._v2.service.dc2.consul.", dns.TypeSRV, 0, []string{"_web._v2.service.dc2.consul. 0 IN SRV 1 2 81 0a000002.addr.dc2.consul."}},
		{"nobody.node.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"nobody.node.consul.", dns.TypeSRV, 0, []string{}},
		{"v1.web.service.consul.", dns.TypeA, 0, []string{"v1.web.service.consul. 0 IN A 10.0.0.1"}},
		{"v1.web.service.consul.", dns.TypeANY, 0, []string{"v1.web.service.consul. 0 IN A 10.0.0.1"}},
		{"_web._v1.service.consul.", dns.TypeSRV, 0, []string{"_web._v1.service.consul. 0 IN SRV 1 5 80 Node1.node.dc1.consul."}},
		{"_web._v1.consul.", dns.TypeSRV, 0, []string{"_web._v1.consul. 0 IN SRV 1 5 80 Node1.node.dc1.consul."}},
		{"_web._v1.dc1.consul.", dns.TypeSRV, 0, []string{"_web._v1.dc1.consul. 0 IN SRV 1 5 80 Node1.node.dc1.consul."}},
		{"_web._v1.dc2.dc.consul.", dns.TypeSRV, 0, []string{"_web._v1.dc2.dc.consul. 0 IN SRV 1 5 80 Node1.node.dc2.consul."}},
		{"v2.web.service.dc1.consul.", dns.TypeSRV, 0, []string{"v2.web.service.dc1.consul. 0 IN SRV 1 2 81 0a000002.addr.dc1.consul."}},
		{"v9.web.service.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"dead.service.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"web.service.consul.", dns.TypeAAAA, 0, []string{}},
		{"web.service.dc1.ns.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"name.service.consul.", dns.TypeA, 0, []string{"name.service.consul. 0 IN CNAME elsewhere.example.com."}},
		{"broken.service.consul.", dns.TypeA, dns.RcodeServerFailure, []string{}},
		{"0a000002.addr.dc1.consul.", dns.TypeA, 0, []string{"0a000002.addr.dc1.consul. 0 IN A 10.0.0.2"}},
		{"zz.addr.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"1.0.0.10.in-addr.arpa.", dns.TypePTR, 0, []string{"1.0.0.10.in-addr.arpa. 0 IN PTR Node1.node.dc1.consul."}},
		{"2.0.0.10.in-addr.arpa.", dns.TypePTR, 0, []string{"2.0.0.10.in-addr.arpa. 0 IN PTR web.service.dc1.consul."}},
		{"9.0.0.10.in-addr.arpa.", dns.TypePTR, dns.RcodeNameError, []string{}},
		{"web.virtual.consul.", dns.TypeA, 0, []string{"web.virtual.consul. 0 IN A 240.0.0.1"}},
		{"web.virtual.dc1.dc.consul.", dns.TypeA, 0, []string{"web.virtual.dc1.dc.consul. 0 IN A 240.0.0.1"}},
		{"A.web.virtual.consul.", dns.TypeA, 0, []string{"A.web.virtual.consul. 0 IN A 240.0.0.2"}},
		{"b.web.virtual.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"web.virtual.other.consul.", dns.TypeA, 0, []string{}},
		{"web.virtual.other.peer.consul.", dns.TypeA, 0, []string{}},
		{"v1.web.connect.consul.", dns.TypeA, 0, []string{"v1.web.connect.consul. 0 IN A 10.0.0.1"}},
		{"_web.connect.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"_web._tcp.connect.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"_jobs.service.consul.", dns.TypeA, 0, []string{"_jobs.service.consul. 0 IN A 10.0.0.1"}},
		{"_jobs.connect.consul.", dns.TypeA, 0, []string{"_jobs.connect.consul. 0 IN A 10.0.0.1"}},
		{"_jobs.consul.", dns.TypeA, 0, []string{}},
		{"b._jobs.service.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"_web._v9.service.consul.", dns.TypeSRV, dns.RcodeNameError, []string{}},
		{"1.0.0.10.in-addr.arpa.", dns.TypeA, 0, []string{}},
		{"9.9.9.10.in-addr.arpa.", dns.TypePTR, dns.RcodeServerFailure, []string{}},
		{"0.0.10.in-addr.arpa.", dns.TypeNS, 0, []string{}},
		{"in-addr.arpa.", dns.TypeNS, 0, []string{}},
		{"1.0.0.2.ip6.arpa.", dns.TypeNS, 0, []string{}},
		{"x.0.10.in-addr.arpa.", dns.TypeNS, dns.RcodeNameError, []string{}},
		{"home.arpa.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"twice.service.consul.", dns.TypeA, 0, []string{"twice.service.consul. 0 IN A 10.0.0.7"}},
		{"consul.", dns.TypeNS, 0, []string{"consul. 0 IN NS Node1.node.dc1.consul."}},
		{"nonsense.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"example.com.", dns.TypeA, dns.RcodeRefused, []string{}},
		{"notconsul.", dns.TypeA, dns.RcodeRefused, []string{}},
	} {
		r := ask(t, addr, "udp", c.name, c.kind, 0)
		require.Equal(t, dns.RcodeToString[c.rcode], dns.RcodeToString[r.Rcode], c.name)
		require.Equal(t, c.answer, shown(r.Answer), c.name)
		if c.rcode == dns.RcodeNameError && !strings.HasSuffix(c.name, ".arpa.") {
			require.Len(t, r.Ns, 1, "%s: a negative answer needs the SOA", c.name)
			require.IsType(t, &dns.SOA{}, r.Ns[0])
		}
	}
}

// Resolvers that minimise their questions take NXDOMAIN for the end of all names below, and drop records of other
// names.
func TestNamesAboveOthersExist(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	for _, name := range []string{"consul.", "service.consul.", "node.consul.", "dc1.consul.", "dc2.consul.", "service.dc2.consul.", "dc.consul.",
		"dc1.dc.consul.", "service.dc1.dc.consul.", "_tcp.service.consul.", "_tcp.consul.", "_tcp.service.dc2.consul.",
		"_tcp.ingress.consul.", "c._jobs.service.consul.", "b.c._jobs.service.consul."} {
		for _, kind := range []uint16{dns.TypeA, dns.TypeNS} {
			if name == "consul." && kind == dns.TypeNS {
				continue
			}
			r := ask(t, addr, "udp", name, kind, 0)
			require.Equal(t, dns.RcodeSuccess, r.Rcode, name)
			require.Empty(t, r.Answer, name)
			require.Len(t, r.Ns, 1, name)
		}
	}
}

// A node's name with a dot has a name above it, too.
func TestNameAboveADottedNodeExists(t *testing.T) {
	t.Parallel()
	addr, _ := startWith(t, Config{}, map[string][]*catalog.CheckServiceNode{"web": {on("a.b", "10.0.0.5")}})
	require.Len(t, ask(t, addr, "udp", "a.b.node.consul.", dns.TypeA, 0).Answer, 1)
	for name, rcode := range map[string]int{"b.node": 0, "B.node.dc1": 0, "a.node": dns.RcodeNameError, "b.query": 0,
		"_tcp.query": 0, "b._tcp.query": 0, "a.query": dns.RcodeNameError} {
		r := ask(t, addr, "udp", name+".consul.", dns.TypeA, 0)
		require.Equal(t, rcode, r.Rcode, name)
		require.Empty(t, r.Answer, name)
		require.Len(t, r.Ns, 1, name)
	}
}

// Resolvers with a stub zone send their questions to the servers that the domain names.
func TestNameServers(t *testing.T) {
	t.Parallel()
	r := ask(t, start(t, Config{}), "udp", "consul.", dns.TypeSOA, 0)
	require.Equal(t, []string{"consul. 0 IN NS Node1.node.dc1.consul."}, shown(r.Ns))
	require.Equal(t, []string{"Node1.node.dc1.consul. 0 IN A 10.0.0.1"}, shown(r.Extra))
	addr, _ := startWith(t, Config{}, map[string][]*catalog.CheckServiceNode{"consul": services()["rows"]})
	r = ask(t, addr, "tcp", "consul.", dns.TypeNS, 0)
	require.Len(t, r.Answer, maxNameServers)
	require.Len(t, r.Extra, maxNameServers)
}

func TestOnlyHealthyInstances(t *testing.T) {
	t.Parallel()
	r := ask(t, start(t, Config{}), "udp", "web.service.consul.", dns.TypeA, 0)
	require.ElementsMatch(t, []string{"web.service.consul. 0 IN A 10.0.0.1", "web.service.consul. 0 IN A 10.0.0.2"}, shown(r.Answer))
	r = ask(t, start(t, Config{OnlyPassing: true}), "udp", "web.service.consul.", dns.TypeA, 0)
	require.Equal(t, []string{"web.service.consul. 0 IN A 10.0.0.1"}, shown(r.Answer))
}

func TestTargetsComeWithTheirAddresses(t *testing.T) {
	t.Parallel()
	addresses := []string{"Node1.node.dc1.consul. 0 IN A 10.0.0.1", "0a000002.addr.dc1.consul. 0 IN A 10.0.0.2"}
	r := ask(t, start(t, Config{DisableNodeMetaTXT: true}), "udp", "web.service.consul.", dns.TypeSRV, 0)
	require.Len(t, r.Answer, 2)
	require.ElementsMatch(t, addresses, shown(r.Extra))
	r = ask(t, start(t, Config{}), "udp", "web.service.consul.", dns.TypeSRV, 0)
	rack := `Node1.node.dc1.consul. 0 IN TXT "rack=1"`
	require.ElementsMatch(t, append(addresses, rack, rack), shown(r.Extra))
}

func TestOrderIsRandom(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	first := map[string]bool{}
	for range 40 {
		first[shown(ask(t, addr, "udp", "many.service.consul.", dns.TypeA, 0).Answer)[0]] = true
	}
	require.Greater(t, len(first), 5)
}

func TestTTLs(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{NodeTTL: 7 * time.Second, ServiceTTL: map[string]time.Duration{"*": time.Second, "we*": 2 * time.Second, "many": 3 * time.Second}})
	for name, ttl := range map[string]uint32{"node1.node.consul.": 7, "web.service.consul.": 2, "many.service.consul.": 3, "name.service.consul.": 1} {
		require.Equal(t, ttl, ask(t, addr, "udp", name, dns.TypeA, 0).Answer[0].Header().Ttl, name)
	}
}

func TestReload(t *testing.T) {
	t.Parallel()
	f := &fake{services: services()}
	s := New(Config{Datacenter: "dc1"}, f, hclog.NewNullLogger())
	question, err := new(dns.Msg).SetQuestion("node1.node.consul.", dns.TypeA).Pack()
	require.NoError(t, err)
	for _, ttl := range []uint32{0, 7} {
		s.Reload(Config{Datacenter: "dc1", NodeTTL: time.Duration(ttl) * time.Second})
		text, err := s.Answer(f, question, "127.0.0.1", false)
		require.NoError(t, err)
		answer := new(dns.Msg)
		require.NoError(t, answer.Unpack(text))
		require.Equal(t, ttl, answer.Answer[0].Header().Ttl)
	}
}

// Addresses that are names: one CNAME at most, and nothing beside it.
func TestHostNames(t *testing.T) {
	t.Parallel()
	addr, _ := startWith(t, Config{}, map[string][]*catalog.CheckServiceNode{
		"two":   {on("n1", "one.example"), on("n2", "one.example")},
		"mixed": {on("n3", "10.0.0.3"), on("n4", "other.example")},
		"link":  {instance("a", "Mixed.Service.DC1.consul", 80, catalog.HealthPassing)},
		"node":  {on("n5", "N3.node.consul")},
		"gone":  {instance("a", "nobody.service.consul", 80, catalog.HealthPassing)},
		"sick":  {instance("a", "broken.service.consul", 80, catalog.HealthPassing)},
	})
	for name, want := range map[string][]string{
		"two":   {"two.service.consul. 0 IN CNAME one.example."},
		"mixed": {"mixed.service.consul. 0 IN A 10.0.0.3"},
		"link":  {"link.service.consul. 0 IN CNAME Mixed.Service.DC1.consul.", "Mixed.Service.DC1.consul. 0 IN A 10.0.0.3"},
		"node":  {"node.service.consul. 0 IN CNAME N3.node.consul.", "N3.node.consul. 0 IN A 10.0.0.3"},
		"gone":  {"gone.service.consul. 0 IN CNAME nobody.service.consul."},
		"sick":  {},
	} {
		require.Equal(t, want, shown(ask(t, addr, "udp", name+".service.consul.", dns.TypeA, 0).Answer), name)
	}
	require.Equal(t, dns.RcodeServerFailure, ask(t, addr, "udp", "sick.service.consul.", dns.TypeA, 0).Rcode, "that it cannot be read does not mean that there is nothing")
	r := ask(t, addr, "udp", "link.service.consul.", dns.TypeSRV, 0)
	require.Equal(t, []string{"link.service.consul. 0 IN SRV 1 5 80 Mixed.Service.DC1.consul."}, shown(r.Answer))
	require.Equal(t, []string{"Mixed.Service.DC1.consul. 0 IN A 10.0.0.3", `Node1.node.dc1.consul. 0 IN TXT "rack=1"`}, shown(r.Extra))
}

// A record that DNS cannot carry does not hide the others, and clients still reach the instance.
func TestNamesThatDNSCannotCarry(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 70)
	node := on("good", "10.0.0.2")
	node.Node.Meta = map[string]string{"path": `C:\new`, "long": strings.Repeat("x", 500)}
	addr, _ := startWith(t, Config{}, map[string][]*catalog.CheckServiceNode{"web": {on(long, "10.0.0.1"), node, on(`a\b`, "10.0.0.3")},
		"bad": {instance("a", long+".example", 80, catalog.HealthPassing)}})
	r := ask(t, addr, "tcp", "web.service.consul.", dns.TypeSRV, 0)
	require.ElementsMatch(t, []string{"web.service.consul. 0 IN SRV 1 1 80 0a000001.addr.dc1.consul.", "web.service.consul. 0 IN SRV 1 1 80 good.node.dc1.consul.",
		"web.service.consul. 0 IN SRV 1 1 80 0a000003.addr.dc1.consul."}, shown(r.Answer))
	r = ask(t, addr, "tcp", "good.node.consul.", dns.TypeTXT, 0)
	require.Len(t, r.Answer, 2)
	require.Equal(t, []string{`path=C:\\new`}, r.Answer[1].(*dns.TXT).Txt, "as the library shows a backslash")
	require.Len(t, strings.Join(r.Answer[0].(*dns.TXT).Txt, ""), 505)
	require.Equal(t, []string{"bad.service.consul. 0 IN SRV 1 5 80 Node1.node.dc1.consul."}, shown(ask(t, addr, "udp", "bad.service.consul.", dns.TypeSRV, 0).Answer))
	require.Equal(t, []string{"bad.service.consul. 0 IN A 10.0.0.1"}, shown(ask(t, addr, "udp", "bad.service.consul.", dns.TypeA, 0).Answer))
}

func TestReverseAddresses(t *testing.T) {
	t.Parallel()
	ip, ok := reverseAddress("1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa.")
	require.True(t, ok)
	require.Equal(t, "2001:db8::1", ip.String())
	ip, ok = reverseAddress("4.3.2.1.in-addr.arpa.")
	require.True(t, ok)
	require.Equal(t, "1.2.3.4", ip.String())
	for _, bad := range []string{"x.in-addr.arpa.", "1.2.3.in-addr.arpa.", "1.ip6.arpa.", "example.com.",
		"::1.in-addr.arpa.",
		strings.Repeat("0.", 31) + "0"} {
		_, ok := reverseAddress(bad)
		require.False(t, ok, bad)
	}
}

// manyHosts is a network whose latest listener can have clients at any address.
type manyHosts struct {
	network.Network
	t        *testing.T
	listener *loopbacktest.Listener
}

func (m *manyHosts) Listen(string, network.Options) (net.Listener, error) {
	m.listener = loopbacktest.Listen(m.t)
	return m.listener, nil
}

// A client has a limited number of connections. One more closes the one whose last answer is oldest.
func TestConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	hosts := &manyHosts{Network: network.Or(nil), t: t}
	addr := start(t, Config{MaxConns: 8, Network: hosts})
	other := hosts.listener.DialFrom(net.IPv4(127, 0, 0, 2))
	var first, last net.Conn
	for i := range 4 + 1 {
		c, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		defer c.Close()
		if i == 0 {
			first = c
		}
		last = c
	}
	require.NoError(t, first.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err := first.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	for _, c := range []net.Conn{other, last} {
		m, _, err := new(dns.Client).ExchangeWithConn(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), &dns.Conn{Conn: c})
		require.NoError(t, err)
		require.NotEmpty(t, m.Answer)
	}
}

func TestMaxStale(t *testing.T) {
	t.Parallel()
	for limit, rcode := range map[time.Duration]int{0: dns.RcodeNameError, time.Hour: dns.RcodeNameError, time.Second: dns.RcodeSuccess} {
		s := New(Config{AllowStale: true, MaxStale: limit}, &fake{services: services(), silent: time.Minute}, nil)
		require.Equal(t, rcode, answers(t, s, "web.service.consul.", dns.TypeA).Rcode, limit)
	}
}

type incomplete struct{ Backend }

func (b incomplete) Do(ctx context.Context, req *wire.Request) *wire.Response {
	resp := *b.Backend.Do(ctx, req)
	resp.Reason = wire.ReasonIncomplete
	return &resp
}

func TestIncompleteStateDeniesNoName(t *testing.T) {
	t.Parallel()
	s := New(Config{AllowStale: true}, incomplete{&fake{services: services()}}, nil)
	require.NotEmpty(t, answers(t, s, "web.service.consul.", dns.TypeA).Answer)
	for _, name := range []string{"new.service.consul.", "new.node.consul.", "9.9.9.10.in-addr.arpa."} {
		require.Equal(t, dns.RcodeServerFailure, answers(t, s, name, dns.TypeANY).Rcode, name)
	}
}

// With translate_wan_addrs, what is in another datacenter or at a peer has its WAN addresses.
func TestAddressesAbroad(t *testing.T) {
	t.Parallel()
	node := &catalog.Node{Node: "n", Address: "10.0.0.1", TaggedAddresses: map[string]string{"wan": "192.0.2.1", "lan_ipv4": "10.0.0.1", "wan_ipv4": "192.0.2.1"}}
	web := &catalog.CheckServiceNode{Node: node, Service: &catalog.NodeService{ID: "w", Service: "web", Address: "10.0.0.2", Port: 80,
		TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.2", Port: 8080}, "lan_ipv4": {Address: "10.0.0.2", Port: 80}}}}
	db := &catalog.CheckServiceNode{Node: node, Service: &catalog.NodeService{ID: "d", Service: "db", Port: 81}}
	backend := &fake{services: map[string][]*catalog.CheckServiceNode{"web": {web}, "db": {db}}}
	s := New(Config{Datacenter: "dc1", TranslateWAN: true}, backend, nil)
	for name, want := range map[string]string{"n.node.dc2.consul.": "192.0.2.1", "web.service.dc2.consul.": "192.0.2.2",
		"n.node.east.peer.consul.": "192.0.2.1", "web.service.east.peer.consul.": "192.0.2.2",
		"c0000202.addr.consul.": "192.0.2.2", "n.node.consul.": "10.0.0.1", "web.service.dc1.consul.": "10.0.0.2"} {
		m := answers(t, s, name, dns.TypeA)
		require.Len(t, m.Answer, 1, name)
		require.Equal(t, want, m.Answer[0].(*dns.A).A.String(), name)
	}
	for name, want := range map[string]string{
		"web.service.consul.":           "80 0a000002.addr.dc1.consul.",
		"web.service.dc2.consul.":       "8080 c0000202.addr.dc2.consul.",
		"web.service.east.peer.consul.": "8080 c0000202.addr.consul.",
		"db.service.consul.":            "81 n.node.dc1.consul.",
		"db.service.dc2.consul.":        "81 c0000201.addr.dc2.consul.",
		"db.service.east.peer.consul.":  "81 c0000201.addr.consul.",
	} {
		require.Equal(t, []string{name + " 0 IN SRV 1 1 " + want}, shown(answers(t, s, name, dns.TypeSRV).Answer))
	}
	untranslated := answers(t, New(Config{Datacenter: "dc1"}, backend, nil), "db.service.east.peer.consul.", dns.TypeSRV)
	require.Equal(t, []string{"n.node.east.peer.consul. 0 IN A 10.0.0.1"}, shown(untranslated.Extra))
}

// On Windows such a datagram is an error of the read.
func TestAnOversizedDatagramDoesNotStopTheServer(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	c, err := net.Dial("udp", addr)
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Write(make([]byte, dns.DefaultMsgSize+1))
	require.NoError(t, err)
	require.NotEmpty(t, ask(t, addr, "udp", "web.service.consul.", dns.TypeA, 0).Answer)
}
