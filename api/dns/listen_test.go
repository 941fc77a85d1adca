package dnsapi

import (
	"context"
	"net"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// Silent connections from many addresses make room for a client with a question.
func TestSilentConnectionsMakeRoom(t *testing.T) {
	t.Parallel()
	s := New(Config{Datacenter: "dc1", MaxConns: 4}, &fake{services: services()}, hclog.NewNullLogger())
	require.NoError(t, s.Listen("127.0.0.1:0"))
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	for i := range 50 {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 24, byte(i+1))}}
		c, err := d.Dial("tcp", s.Addr().String())
		require.NoError(t, err)
		defer c.Close()
	}
	client := &dns.Client{Net: "tcp"}
	m, _, err := client.Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), s.Addr().String())
	require.NoError(t, err)
	require.NotEmpty(t, m.Answer)
}

// Resolvers drop an answer that comes from another address than they asked, as the connected sockets of this test do.
func TestCachedAnswersComeFromTheAddressAsked(t *testing.T) {
	t.Parallel()
	for _, bind := range []string{"127.0.0.2", "0.0.0.0"} {
		b := new(server)
		b.has(on("a", "10.0.0.1"))
		s := New(Config{Datacenter: "dc1", AllowStale: true}, b, hclog.NewNullLogger())
		require.NoError(t, s.Listen(net.JoinHostPort(bind, "0")))
		t.Cleanup(func() { _ = s.Close(context.Background()) })
		_, port, err := net.SplitHostPort(s.Addr().String())
		require.NoError(t, err)
		const questions = 20
		for range questions {
			require.Len(t, ask(t, net.JoinHostPort("127.0.0.2", port), "udp", "web.service.consul.", dns.TypeA, 0).Answer, 1)
		}
		require.Less(t, b.full.Load(), int64(questions), "bound to %s, some answers come from the cache", bind)
	}
}
