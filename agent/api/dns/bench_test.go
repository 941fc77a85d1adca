package dnsapi

import (
	"fmt"
	"net"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// discard is a client that is not there.
type discard struct{ dns.ResponseWriter }

func (discard) LocalAddr() net.Addr         { return &net.UDPAddr{} }
func (discard) RemoteAddr() net.Addr        { return &net.UDPAddr{} }
func (discard) Write(p []byte) (int, error) { return len(p), nil }
func (discard) WriteMsg(m *dns.Msg) error {
	_, err := m.Pack()
	return err
}

func BenchmarkServe(b *testing.B) {
	f := &fake{services: map[string][]*catalog.CheckServiceNode{}}
	for _, n := range []int{3, 30} {
		for i := range n {
			c := on(fmt.Sprint("node", i), fmt.Sprint("10.0.0.", i))
			c.Node.Meta = map[string]string{"consul-network-segment": ""}
			c.Checks = []*catalog.HealthCheck{{Status: catalog.HealthPassing}}
			f.services[fmt.Sprint("web", n)] = append(f.services[fmt.Sprint("web", n)], c)
		}
		for _, kind := range []uint16{dns.TypeA, dns.TypeSRV} {
			s := New(Config{Datacenter: "dc1"}, f, hclog.NewNullLogger())
			m := new(dns.Msg).SetQuestion(fmt.Sprintf("web%d.service.consul.", n), kind)
			b.Run(fmt.Sprintf("%s/%d", dns.TypeToString[kind], n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					s.serve(discard{}, m)
				}
			})
		}
	}
}

// Clients that ask the same over UDP, one question at a time each.
func BenchmarkDatagrams(b *testing.B) {
	f := new(server)
	f.has(on("a", "10.0.0.1"), on("b", "10.0.0.2"), on("c", "10.0.0.3"))
	s := New(Config{Datacenter: "dc1", AllowStale: true}, f, hclog.NewNullLogger())
	require.NoError(b, s.Listen("127.0.0.1:0"))
	defer s.Close(b.Context())
	question, err := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
	require.NoError(b, err)
	b.SetParallelism(16)
	b.RunParallel(func(pb *testing.PB) {
		c, err := net.Dial("udp", s.Addr().String())
		require.NoError(b, err)
		defer c.Close()
		answer := make([]byte, dns.MinMsgSize)
		for pb.Next() {
			_, err := c.Write(question)
			require.NoError(b, err)
			_, err = c.Read(answer)
			require.NoError(b, err)
		}
	})
}
