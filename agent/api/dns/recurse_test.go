package dnsapi

import (
	"bytes"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/loglimit"
	"concord/transport/network"
)

// recursor listens and answers with f, and counts the questions.
func recursor(t *testing.T, f func(*dns.Msg) *dns.Msg) (addr string, asked *atomic.Int64) {
	t.Helper()
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	asked = new(atomic.Int64)
	s := &dns.Server{PacketConn: p, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		asked.Add(1)
		if m := f(r); m != nil {
			w.WriteMsg(m)
		}
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.ActivateAndServe()
	}()
	t.Cleanup(func() {
		p.Close()
		<-done
	})
	return p.LocalAddr().String(), asked
}

func answering(r *dns.Msg) *dns.Msg {
	m := new(dns.Msg).SetReply(r)
	rr, _ := dns.NewRR(r.Question[0].Name + " 9 IN A 192.0.2.9")
	m.Answer = append(m.Answer, rr)
	return m
}

func failing(r *dns.Msg) *dns.Msg { return new(dns.Msg).SetRcode(r, dns.RcodeServerFailure) }

func TestRecursors(t *testing.T) {
	t.Parallel()
	upstream, _ := recursor(t, answering)
	addr := start(t, Config{Recursors: []string{upstream}})
	r := ask(t, addr, "udp", "example.com.", dns.TypeA, 0)
	require.Equal(t, []string{"example.com. 9 IN A 192.0.2.9"}, shown(r.Answer))
	require.True(t, r.RecursionAvailable)
	r = ask(t, addr, "udp", "name.service.consul.", dns.TypeA, 0)
	require.Equal(t, []string{"name.service.consul. 0 IN CNAME elsewhere.example.com.", "elsewhere.example.com. 9 IN A 192.0.2.9"}, shown(r.Answer))
	r = ask(t, addr, "udp", "name.service.consul.", dns.TypeSRV, 0)
	require.Contains(t, shown(r.Extra), "elsewhere.example.com. 9 IN A 192.0.2.9")
}

// If a recursor fails to find out, the next one is asked, not only if it is silent.
func TestNextRecursor(t *testing.T) {
	t.Parallel()
	broken, refused := recursor(t, failing)
	works, _ := recursor(t, answering)
	addr := start(t, Config{Recursors: []string{broken, works}})
	require.Equal(t, []string{"example.com. 9 IN A 192.0.2.9"}, shown(ask(t, addr, "udp", "example.com.", dns.TypeA, 0).Answer))
	require.EqualValues(t, 1, refused.Load())
	require.Equal(t, dns.RcodeServerFailure, ask(t, start(t, Config{Recursors: []string{broken}}), "udp", "example.com.", dns.TypeA, 0).Rcode)
}

// Some addresses are names of ours. They are looked up here, wherever they lead. The recursor would send them back, so
// it never gets them.
func TestOwnNamesStayInside(t *testing.T) {
	t.Parallel()
	var self atomic.Value
	upstream, asked := recursor(t, func(r *dns.Msg) *dns.Msg {
		m, _, err := new(dns.Client).Exchange(r, self.Load().(string))
		if err != nil {
			return nil
		}
		return m
	})
	named := func(addr string) []*catalog.CheckServiceNode {
		return []*catalog.CheckServiceNode{instance("a", addr, 80, catalog.HealthPassing)}
	}
	all := map[string][]*catalog.CheckServiceNode{"self": named("SELF.service.consul"), "far": named("far.service.dc2.consul"), "a": named("b.service.consul."),
		"b": named("a.service.alt"), "node": {on("n", "n.node.consul")}, "gone": named("x.nothing.consul")}
	for i := range 40 {
		all[fmt.Sprint("chain", i)] = named(fmt.Sprintf("chain%d.service.consul", i+1))
		all["fan"] = append(all["fan"], instance(fmt.Sprint(i), fmt.Sprintf("chain%d.service.consul", i), i, catalog.HealthPassing))
	}
	addr, f := startWith(t, Config{Recursors: []string{upstream}, AltDomain: "alt"}, all)
	self.Store(addr)
	for name := range all {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeANY} {
			before := f.reads.Load()
			r := ask(t, addr, "udp", name+".service.consul.", kind, 4096)
			require.Equal(t, dns.RcodeSuccess, r.Rcode, name)
			require.LessOrEqual(t, f.reads.Load()-before, int64(maxLinks+1), name)
		}
	}
	require.Zero(t, asked.Load())
	require.Equal(t, []string{"self.service.consul. 0 IN A 10.0.0.1"}, shown(ask(t, addr, "udp", "self.service.consul.", dns.TypeA, 0).Answer))
	require.Equal(t, []string{"a.service.consul. 0 IN CNAME b.service.consul.", "b.service.consul. 0 IN CNAME a.service.alt.",
		"a.service.alt. 0 IN A 10.0.0.1"}, shown(ask(t, addr, "udp", "a.service.consul.", dns.TypeA, 0).Answer))
}

// A recursor sends everything back here, in any case of letters. The questions do not multiply.
func TestRecursorsThatSendQuestionsBack(t *testing.T) {
	t.Parallel()
	var self atomic.Value
	upstream, asked := recursor(t, func(r *dns.Msg) *dns.Msg {
		r.Question[0].Name = strings.ToUpper(r.Question[0].Name)
		m, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(r, self.Load().(string))
		if err != nil {
			return nil
		}
		return m
	})
	addr, _ := startWith(t, Config{Recursors: []string{upstream}, RecursorTimeout: 300 * time.Millisecond}, services())
	self.Store(addr)
	require.Equal(t, dns.RcodeServerFailure, ask(t, addr, "udp", "example.com.", dns.TypeA, 0).Rcode)
	require.EqualValues(t, 1, asked.Load())
	r := ask(t, addr, "udp", "name.service.consul.", dns.TypeA, 0)
	require.Equal(t, dns.RcodeServerFailure, r.Rcode)
	require.EqualValues(t, 2, asked.Load())
}

// Too many questions fail at once. Questions that wait for recursors do not delay those about our own names.
func TestBusy(t *testing.T) {
	t.Parallel()
	s := New(Config{Datacenter: "dc1", Recursors: []string{"127.0.0.1:1"}}, &fake{services: services()}, nil)
	rcode := func(name string) int {
		data, err := s.query(s.backend, new(dns.Msg).SetQuestion(name, dns.TypeA), "127.0.0.1", false).respond()
		require.NoError(t, err)
		m := new(dns.Msg)
		require.NoError(t, m.Unpack(data))
		return m.Rcode
	}
	for range s.cfg.Load().MaxRecursions {
		s.recursions <- struct{}{}
	}
	require.Equal(t, dns.RcodeServerFailure, rcode("example.com."))
	require.Equal(t, dns.RcodeSuccess, rcode("web.service.consul."))
	s.running.Store(maxQueries)
	require.Equal(t, dns.RcodeServerFailure, rcode("web.service.consul."))
	s.running.Store(0)
	require.Equal(t, dns.RcodeSuccess, rcode("web.service.consul."))
}

// A recursor gets a question only once at a time, and all clients get the same answer.
func TestQuestionsShareAnAnswer(t *testing.T) {
	t.Parallel()
	waiting := make(chan struct{})
	upstream, asked := recursor(t, func(r *dns.Msg) *dns.Msg {
		<-waiting
		return answering(r)
	})
	s := New(Config{Recursors: []string{upstream}, RecursorTimeout: 10 * time.Second}, &fake{}, nil)
	const clients = 50
	answers := make(chan []string, clients)
	for range clients {
		go func() {
			data, err := s.query(s.backend, new(dns.Msg).SetQuestion("Example.com.", dns.TypeA), "127.0.0.1", false).respond()
			m := new(dns.Msg)
			if err == nil && m.Unpack(data) == nil {
				answers <- shown(m.Answer)
			} else {
				answers <- []string{"none"}
			}
		}()
	}
	for len(s.recursions) < clients {
		runtime.Gosched()
	}
	close(waiting)
	for range clients {
		require.Equal(t, "example.com. 9 IN A 192.0.2.9", (<-answers)[0])
	}
	require.Less(t, asked.Load(), int64(clients))
}

// What a recursor cuts off over UDP, it tells over TCP. Otherwise a name with many addresses would have none.
func TestCutAnswersOfRecursors(t *testing.T) {
	t.Parallel()
	var overTCP atomic.Bool
	overTCP.Store(true)
	many := func(w dns.ResponseWriter, r *dns.Msg) {
		m := new(dns.Msg).SetReply(r)
		for range 41 {
			m.Answer = append(m.Answer, answering(r).Answer...)
		}
		if w.LocalAddr().Network() == "udp" {
			m.Truncated, m.Answer = true, nil
		} else if !overTCP.Load() {
			m = failing(r)
		}
		w.WriteMsg(m)
	}
	l, p, err := listenBoth(network.Or(nil), "127.0.0.1:0")
	require.NoError(t, err)
	for _, s := range []*dns.Server{{Listener: l, Handler: dns.HandlerFunc(many)}, {PacketConn: forLibrary(p),
		Handler: dns.HandlerFunc(many)}} {
		started, ended := make(chan struct{}), make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		go func() {
			defer close(ended)
			s.ActivateAndServe()
		}()
		<-started
		t.Cleanup(func() {
			s.Shutdown()
			<-ended
		})
	}
	addr, _ := startWith(t, Config{Recursors: []string{l.Addr().String()}}, services())
	require.Len(t, ask(t, addr, "udp", "name.service.consul.", dns.TypeA, 4096).Answer, 1+41)
	require.Equal(t, "NOERROR TC 1 CNAME 27 A", summary(ask(t, addr, "udp", "name.service.consul.", dns.TypeA, 0)))
	overTCP.Store(false)
	require.Equal(t, "SERVFAIL", summary(ask(t, addr, "udp", "name.service.consul.", dns.TypeA, 0)))
}

// The log names each recursor that did not help, in one line.
func TestRecursorsThatAllFail(t *testing.T) {
	t.Parallel()
	first, _ := recursor(t, failing)
	second, _ := recursor(t, failing)
	cfg := Config{Recursors: []string{first, second}, RecursorTimeout: time.Minute}
	_, err := askRecursors(&cfg, "udp", new(dns.Msg).SetQuestion("example.com.", dns.TypeA))
	require.EqualError(t, err, first+" responded with SERVFAIL; "+second+" responded with SERVFAIL")
}

// Clients cannot fill the log with questions that no recursor answers.
func TestFailedRecursionsAreLoggedRarely(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	s := New(Config{Recursors: []string{"127.0.0.1:1"}}, &fake{}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	for range cap(s.recursions) {
		s.recursions <- struct{}{} // so the others fail at once
	}
	for range 2 * loglimit.Few {
		_, err := s.query(s.backend, new(dns.Msg).SetQuestion("example.com.", dns.TypeA), "127.0.0.1", false).respond()
		require.NoError(t, err)
	}
	require.Equal(t, loglimit.Few, strings.Count(log.String(), "\n"), log.String())
}

// The recursors resolve addresses that the catalog does not have, or cannot be asked for. They do not know which
// networks have addresses of ours.
func TestReverseLookupsWithRecursors(t *testing.T) {
	t.Parallel()
	upstream, _ := recursor(t, func(r *dns.Msg) *dns.Msg {
		if r.Question[0].Name == "9.9.9.10.in-addr.arpa." {
			return answering(r)
		}
		return new(dns.Msg).SetRcode(r, dns.RcodeNameError)
	})
	addr := start(t, Config{Recursors: []string{upstream}})
	require.Len(t, ask(t, addr, "udp", "9.9.9.10.in-addr.arpa.", dns.TypePTR, 0).Answer, 1, "the servers are away")
	require.Equal(t, dns.RcodeNameError, ask(t, addr, "udp", "9.0.0.10.in-addr.arpa.", dns.TypePTR, 0).Rcode)
	require.Equal(t, dns.RcodeSuccess, ask(t, addr, "udp", "0.0.10.in-addr.arpa.", dns.TypeNS, 0).Rcode)
}
