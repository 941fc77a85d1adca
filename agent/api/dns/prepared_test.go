package dnsapi

import (
	"net"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// preparedQueries are those of the fake.
func preparedQueries(name string) []*catalog.PreparedQuery {
	q := &catalog.PreparedQuery{Name: name}
	switch name {
	case "web", "a.b":
		q.Service = catalog.ServiceQuery{Service: "web", OnlyPassing: true}
	case "late":
		q.Service, q.DNS.TTL = catalog.ServiceQuery{Service: "abroad"}, "9s"
		q.Service.Failover.NearestN = 1
	case "rows":
		q.Service = catalog.ServiceQuery{Service: "rows", Near: "_ip"}
	case "none":
		q.Service = catalog.ServiceQuery{Service: "dead"}
	case "home", "abroad", "dead":
		q.Service = catalog.ServiceQuery{Service: name}
		q.Service.Failover.Datacenters = []string{"cut-off", "dc1", "dc2"}
	case "nowhere":
		q.Service = catalog.ServiceQuery{Service: "dead"}
		q.Service.Failover.Datacenters = []string{"dc9", "dc2"}
	default:
		return []*catalog.PreparedQuery{}
	}
	return []*catalog.PreparedQuery{q}
}

func TestPreparedQueries(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{ServiceTTL: map[string]time.Duration{"web": 5 * time.Second}})
	for _, c := range []struct {
		name   string
		kind   uint16
		rcode  int
		answer []string
	}{
		{"web.query.consul.", dns.TypeA, 0, []string{"web.query.consul. 5 IN A 10.0.0.1"}},
		{"web.query.dc2.consul.", dns.TypeSRV, 0, []string{"web.query.dc2.consul. 5 IN SRV 1 5 80 Node1.node.dc2.consul."}},
		{"a.b.query.consul.", dns.TypeA, 0, []string{"a.b.query.consul. 5 IN A 10.0.0.1"}},
		{"_a.b._tcp.query.consul.", dns.TypeSRV, 0,
			[]string{"_a.b._tcp.query.consul. 5 IN SRV 1 5 80 Node1.node.dc1.consul."}},
		{"late.query.consul.", dns.TypeSRV, 0, []string{"late.query.consul. 9 IN SRV 1 1 80 far.node.dc2.consul."}},
		{"home.query.dc2.consul.", dns.TypeSRV, 0, []string{"home.query.dc2.consul. 0 IN SRV 1 1 80 near.node.dc1.consul."}},
		{"abroad.query.consul.", dns.TypeA, 0, []string{"abroad.query.consul. 0 IN A 10.2.0.1"}},
		{"dead.query.consul.", dns.TypeA, dns.RcodeServerFailure, []string{}},
		{"nowhere.query.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"none.query.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"unknown.query.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"web.query.dc9.consul.", dns.TypeA, dns.RcodeNameError, []string{}},
		{"web.query.cut-off.consul.", dns.TypeA, dns.RcodeServerFailure, []string{}},
	} {
		r := ask(t, addr, "udp", c.name, c.kind, 0)
		require.Equal(t, dns.RcodeToString[c.rcode], dns.RcodeToString[r.Rcode], c.name)
		require.Equal(t, c.answer, shown(r.Answer), c.name)
	}
}

// A resolver names its client (RFC 7871), and the nearest instance stays the first.
func TestPreparedQueryNearTheClient(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{})
	for range 10 {
		m := new(dns.Msg).SetQuestion("rows.query.consul.", dns.TypeA)
		m.SetEdns0(1232, false)
		m.IsEdns0().Option = append(m.IsEdns0().Option,
			&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 32, Address: net.IPv4(10, 0, 0, 3).To4()})
		r, _, err := new(dns.Client).Exchange(m, addr)
		require.NoError(t, err)
		require.Len(t, r.Answer, 4)
		require.Equal(t, "10.0.0.3", r.Answer[0].(*dns.A).A.String())
		require.Equal(t, uint8(32), subnet(r.IsEdns0()).SourceScope)
	}
}
