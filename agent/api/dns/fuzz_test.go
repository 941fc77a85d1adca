package dnsapi

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/test/cost"
)

// FuzzPacket gives packets to the whole handler, as questions of clients and as answers of a recursor. The client must
// get a DNS message that it can take. The number of reads and the time are bounded.
func FuzzPacket(f *testing.F) {
	for _, name := range []string{"web.service.consul.", "_web._tcp.service.consul.", "odd.service.consul.", "loop.service.consul.", "node1.node.dc1.dc.consul.",
		"7f000001.addr.consul.", "1.0.0.10.in-addr.arpa.", "consul.", "example.com."} {
		m := new(dns.Msg).SetQuestion(name, dns.TypeANY)
		m.SetEdns0(1232, true)
		m.IsEdns0().Option = append(m.IsEdns0().Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(10, 0, 0, 0)})
		m.Answer = append(m.Answer, &dns.CNAME{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeCNAME, Class: dns.ClassINET}, Target: "x.example."})
		data, err := m.Pack()
		require.NoError(f, err)
		f.Add(data, false)
	}
	all := services()
	all["loop"] = []*catalog.CheckServiceNode{instance("a", "loop2.service.consul", 1, catalog.HealthPassing)}
	all["loop2"] = []*catalog.CheckServiceNode{instance("a", "loop.service.consul", 1, catalog.HealthPassing)}
	for i := range 1000 {
		odd := on(strings.Repeat("n.", i%200)+fmt.Sprint(i), strings.Repeat("x", i%80)+".service.consul")
		odd.Node.Meta = map[string]string{strings.Repeat("k", i%20): strings.Repeat(string(rune(i)), i)}
		all["odd"] = append(all["odd"], odd)
	}
	back := &fake{services: all}
	var log bytes.Buffer
	s := New(Config{Datacenter: "dc1"}, back, hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Error}))
	f.Fuzz(func(t *testing.T, packet []byte, tcp bool) {
		req := new(dns.Msg)
		if req.Unpack(packet) != nil {
			return
		}
		checkAnswer(t, req, tcp, func() ([]byte, error) {
			before := back.reads.Load()
			data, err := s.query(s.backend, req, "127.0.0.1", tcp).respond()
			require.NotContains(t, log.String(), panicked)
			require.LessOrEqual(t, back.reads.Load()-before, int64(maxLinks+2))
			return data, err
		})
		checkAnswer(t, req, tcp, func() ([]byte, error) {
			q := &query{s: s, cfg: s.cfg.Load(), req: req, m: new(dns.Msg).SetReply(req), tcp: tcp}
			q.pass(req)
			return q.encode()
		})
	})
}

func checkAnswer(t *testing.T, req *dns.Msg, tcp bool, respond func() ([]byte, error)) {
	t.Helper()
	var data []byte
	cost.Below(t, func() {
		var err error
		data, err = respond()
		require.NoError(t, err)
	})
	m := new(dns.Msg)
	require.NoError(t, m.Unpack(data))
	require.True(t, m.Response)
	require.Equal(t, req.Id, m.Id)
	size, _ := (&query{req: req, tcp: tcp, cfg: &Config{}}).room()
	require.LessOrEqual(t, len(data), size)
}
