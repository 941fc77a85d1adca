package dnsapi

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// server is a node that answers at once, and keeps its answer as long as the instances are the same.
type server struct {
	mu     sync.Mutex
	answer catalog.Answer
	full   atomic.Int64 // reads that took the long way
}

// form is the one copy of an answer.
type form struct {
	value *catalog.CheckServiceNode // the first of the answer
	once  sync.Once
	copy  []byte
}

func (f *form) Of(value any, _ string, encode func() []byte) []byte {
	if value.([]*catalog.CheckServiceNode)[0] != f.value {
		return nil
	}
	f.once.Do(func() { f.copy = encode() })
	return f.copy
}

func (s *server) has(instances ...*catalog.CheckServiceNode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = catalog.Answer{Value: instances, Copies: &form{value: instances[0]}}
}

func (s *server) Quick(*wire.Request) *wire.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.answer
	return &wire.Response{Answer: &a}
}

func (s *server) Do(_ context.Context, req *wire.Request) *wire.Response {
	s.full.Add(1)
	return s.Quick(req)
}

func listen(t *testing.T, b Backend) string {
	s := New(Config{Datacenter: "dc1", AllowStale: true}, b, hclog.NewNullLogger())
	require.NoError(t, s.Listen("127.0.0.1:0"))
	t.Cleanup(func() { s.Close(context.Background()) })
	return s.Addr().String()
}

// An answer is used again while the state is the same, and never after it.
func TestRecentAnswers(t *testing.T) {
	t.Parallel()
	b := new(server)
	addr := listen(t, b)
	firsts := map[string]int{}
	for round := range 30 {
		a, c := fmt.Sprint("10.0.0.", round), fmt.Sprint("10.0.1.", round)
		b.has(on("a", a), on("c", c))
		for range 20 {
			found := ask(t, addr, "udp", "web.service.consul.", dns.TypeA, 0)
			require.ElementsMatch(t, []string{"web.service.consul. 0 IN A " + a, "web.service.consul. 0 IN A " + c},
				shown(found.Answer))
			firsts[found.Answer[0].(*dns.A).A.String()]++
		}
	}
	require.Less(t, b.full.Load(), int64(30*20-30), "most answers take the short way")
	require.Greater(t, len(firsts), 50, "nearly always, each instance is the first one for some clients")
	require.Equal(t, "WEB.service.consul.", ask(t, addr, "udp", "WEB.service.consul.", dns.TypeA, 0).Answer[0].Header().Name)
}

// In a burst of equal questions, each instance comes first for some clients.
func TestBurstsSpreadOverAllInstances(t *testing.T) {
	t.Parallel()
	b := new(server)
	addr := listen(t, b)
	instances := services()["many"][:40]
	b.has(instances...)
	firsts := map[string]bool{}
	for range 1000 { // the odds of missing one by chance are below 1e-9
		firsts[shown(ask(t, addr, "udp", "web.service.consul.", dns.TypeA, 0).Answer)[0]] = true
	}
	require.Len(t, firsts, len(instances))
}

// An answer that depends on more than the question and the state is made for one client.
func TestAnswersForOne(t *testing.T) {
	t.Parallel()
	b := new(server)
	addr := listen(t, b)
	b.has(on("a", "10.0.0.1"))
	options := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
	options.SetEdns0(1232, false)
	options.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Family: 1, SourceNetmask: 24, Address: net.IPv4(10, 1, 1, 0)}}
	for range 20 {
		r, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(options, addr)
		require.NoError(t, err)
		require.Len(t, r.Answer, 1)
	}
	require.EqualValues(t, 20, b.full.Load())
}
