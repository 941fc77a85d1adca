package httpapi

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/audit"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
)

// script is a backend whose reads the test answers one by one.
type script struct {
	endpoint.Agent
	secret string
	reads  chan scripted
}

type scripted struct {
	ctx    context.Context
	secret string
	read   *wire.Read
	reply  chan *wire.Response
}

func (f script) As(secret string) endpoint.Agent { return script{secret: secret, reads: f.reads} }
func (f script) Accessor(context.Context) string { return "someone" }

func (f script) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r := scripted{ctx, f.secret, req.Read, make(chan *wire.Response, 1)}
	f.reads <- r
	select {
	case resp := <-r.reply:
		return resp
	case <-ctx.Done():
		return &wire.Response{Code: wire.Unknown, Err: "gone"}
	}
}

// lot is a server that parks every blocking query.
type lot struct {
	*Server
	t     *testing.T
	reads chan scripted
	dial  func() (net.Conn, error)
}

func newLot(t *testing.T, cfg Config, secure bool, changes ...func(*Server)) *lot {
	l := &lot{t: t, reads: make(chan scripted, 100)}
	l.Server = New(cfg, script{reads: l.reads}, hclog.NewNullLogger())
	l.cohorts.from, l.cohorts.gathering = 0, time.Hour
	l.conns.clientTimeout = time.Hour // the clients take turns in one goroutine, so the last one waits for all others
	for _, change := range changes {
		change(l.Server)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l.dial = func() (net.Conn, error) { return net.Dial("tcp", tcp.Addr().String()) }
	var certificate *tls.Config
	if secure {
		model := httptest.NewTLSServer(nil)
		model.Close()
		certificate = &tls.Config{Certificates: model.TLS.Certificates}
		trust := model.Client().Transport.(*http.Transport).TLSClientConfig
		l.dial = func() (net.Conn, error) { return tls.Dial("tcp", tcp.Addr().String(), trust) }
	}
	go func() { _ = l.Serve(tcp, certificate) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = l.Close(ctx)
	})
	return l
}

// asker is a client with one connection.
type asker struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

const (
	watchKey  = "/v1/kv/a?index=9&wait=10m"
	watchList = "/v1/kv/a?recurse&index=9&wait=10m"
)

func getting(path string, headers ...string) string {
	return strings.Join(append([]string{"GET " + path + " HTTP/1.1", "Host: x"}, headers...), "\r\n") + "\r\n\r\n"
}

func (l *lot) ask(text string) *asker {
	c, err := l.dial()
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	a := &asker{c, l.t, bufio.NewReader(c)}
	a.send(text)
	return a
}

func (a *asker) send(text string) {
	_, err := io.WriteString(a, text)
	require.NoError(a.t, err)
}

func (a *asker) response() (*http.Response, string) {
	resp, err := http.ReadResponse(a.r, nil)
	require.NoError(a.t, err)
	body := io.Reader(resp.Body)
	if resp.Header.Get("Content-Encoding") == "gzip" {
		body, err = gzip.NewReader(body)
		require.NoError(a.t, err)
	}
	text, err := io.ReadAll(body)
	require.NoError(a.t, err)
	return resp, string(text)
}

func (a *asker) body() string {
	_, text := a.response()
	return text
}

// gather lets n clients ask behind one that asks the same, and returns them with their read.
func (l *lot) gather(n int, text string) (all []*asker, read scripted) {
	first := l.ask(text)
	ahead := <-l.reads
	for range n {
		all = append(all, l.ask(text))
	}
	require.Eventually(l.t, func() bool {
		l.cohorts.mu.Lock()
		defer l.cohorts.mu.Unlock()
		for _, g := range l.cohorts.newest {
			if !g.begun && len(g.members) == n {
				return true
			}
		}
		return false
	}, time.Minute, time.Millisecond)
	ahead.reply <- &wire.Response{Code: wire.Failed, Err: "older"}
	require.Equal(l.t, "older", first.body())
	return all, <-l.reads
}

// settled waits until nothing is left of any request.
func (l *lot) settled() {
	require.Eventually(l.t, func() bool {
		l.cohorts.mu.Lock()
		defer l.cohorts.mu.Unlock()
		l.conns.mu.Lock()
		defer l.conns.mu.Unlock()
		return len(l.cohorts.newest)+len(l.conns.waiting)+l.limits.Responses.Used()+l.limits.Encoders.Used() == 0
	}, time.Minute, time.Millisecond)
}

func keyWith(value string) *wire.Response {
	return answer(&catalog.DirEntry{Key: "a", Value: []byte(value)})
}

func manyEntries(n int) (list []*catalog.DirEntry) {
	for i := range n {
		list = append(list, &catalog.DirEntry{Key: fmt.Sprint("a", i), Value: make([]byte, 3000)})
	}
	return list
}

// Equal queries share a read, but never one that began before they came: it may lack a write that their client has
// made. Their connections serve further requests, also pipelined ones.
func TestCohortSharesALaterRead(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		l := newLot(t, Config{}, secure)
		all, read := l.gather(5, getting(watchKey+"&raw"))
		require.InDelta(t, 10*time.Minute+5*time.Minute/32, read.read.Wait, float64(5*time.Minute/32))
		all[0].send(getting("/robots.txt"))
		read.reply <- keyWith("new")
		for _, a := range all {
			require.Equal(t, "new", a.body())
		}
		require.Equal(t, robots, all[0].body())
		long := getting(watchKey+"&raw", "X-Long: "+strings.Repeat("x", 5000))
		all[1].send(long + long + long + getting("/robots.txt"))
		for _, value := range []string{"1", "2", "3"} {
			(<-l.reads).reply <- keyWith(value)
			require.Equal(t, value, all[1].body())
		}
		require.Equal(t, robots, all[1].body())
		l.settled()
		require.Empty(t, l.reads)
	}
}

func TestCohortsDiffer(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{}, false)
	l.gather(1, getting(watchKey))
	l.ask(getting(watchKey)) // it gathers, and none of these may join it
	for _, c := range []struct{ text, secret string }{
		{getting(watchKey, "X-Consul-Token: a"), "a"}, {getting(watchKey, "Authorization: Bearer b"), "b"},
		{getting(watchKey + "&token=c"), "c"}, {getting(watchKey, "Accept-Encoding: gzip"), ""},
		{getting(watchKey, "Cache-Control: max-age=1"), ""}, {getting(watchKey + "&stale"), ""},
		{getting(watchKey, "Connection: close"), ""}, {strings.Replace(getting(watchKey), "GET", "HEAD", 1), ""},
		{strings.Replace(getting(watchKey), "1.1", "1.0", 1), ""},
	} {
		l.ask(c.text)
		require.Equal(t, c.secret, (<-l.reads).secret)
	}
}

// A parked query gets what net/http would have sent.
func TestParkedResponsesAreTheSame(t *testing.T) {
	t.Parallel()
	cfg := Config{Headers: map[string]string{"X-Own": "1"}}
	l, plain := newLot(t, cfg, false), newLot(t, cfg, false, func(s *Server) { s.cohorts.from = 1000 })
	for _, c := range []struct {
		path string
		resp *wire.Response
	}{{watchKey, keyWith("x")}, {watchKey + "&raw", keyWith("")}, {watchKey + "&raw", keyWith(strings.Repeat("x", 400<<10))},
		{watchKey, answer((*catalog.DirEntry)(nil))}, {watchKey, &wire.Response{Code: wire.Denied, Err: "no"}},
		{watchList + "&pretty", answer(manyEntries(2))}, {watchList, answer(manyEntries(400))}} {
		for _, encoding := range []string{"X-None: 1", "Accept-Encoding: gzip"} {
			text := getting(c.path, encoding)
			model := plain.ask(text)
			(<-plain.reads).reply <- c.resp
			want, body := model.response()
			for members := 1; members <= 2; members++ {
				all, read := l.gather(members, text)
				read.reply <- c.resp
				for _, a := range all {
					got, same := a.response()
					require.True(t, body == same, text)
					require.NotEmpty(t, got.Header.Get("Date"))
					for _, h := range []http.Header{want.Header, got.Header} {
						h.Del("Date")
						h.Del("Content-Length")
					}
					require.Equal(t, []any{want.Status, want.Header}, []any{got.Status, got.Header}, text)
					a.send(getting("/robots.txt"))
					require.Equal(t, robots, a.body())
				}
			}
		}
	}
	l.settled()
}

// A member that does not read holds up no other. It keeps the room for the response until somebody needs it.
func TestMemberThatDoesNotRead(t *testing.T) {
	t.Parallel()
	list := manyEntries(3000)
	l := newLot(t, Config{}, false)
	all, read := l.gather(2, getting(watchList))
	read.reply <- answer(list)
	all[0].readsList(len(list))
	require.Eventually(t, func() bool {
		var r admission.Request
		defer r.Release()
		return l.limits.Hold(&r, admission.Caller{}, t, admission.ResponseMemory)
	}, time.Minute, superviseInterval)
	l.settled()
	resp, err := http.ReadResponse(all[1].r, nil)
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, resp.Body)
	require.Error(t, err)
}

// Without room for the whole response, each member reads one of its own at its own pace, and none waits again.
func TestMembersOfAHugeResponseAreSeparated(t *testing.T) {
	t.Parallel()
	list := manyEntries(3000)
	l := newLot(t, Config{}, false, func(s *Server) { s.limits.Responses.SetLimit(32 << 20) })
	all, read := l.gather(3, getting(watchList))
	read.reply <- answer(list)
	for range all[1:] {
		read = <-l.reads
		require.Zero(t, read.read.MinIndex)
		read.reply <- answer(list)
	}
	for _, a := range all {
		a.readsList(len(list))
	}
	l.settled()
}

// readsList expects a list, and that the connection serves another request.
func (a *asker) readsList(entries int) {
	var got []json.RawMessage
	require.NoError(a.t, json.Unmarshal([]byte(a.body()), &got))
	require.Len(a.t, got, entries)
	a.send(getting("/robots.txt"))
	require.Equal(a.t, robots, a.body())
}

// lockedBuffer is an output that the test reads while others write.
type lockedBuffer struct {
	sync.Mutex
	b bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) count(text string) int {
	b.Lock()
	defer b.Unlock()
	return strings.Count(b.b.String(), text)
}

// Each member has its own audit record, which ends with its request. The read ends with the last member.
func TestMembersLeave(t *testing.T) {
	t.Parallel()
	var records lockedBuffer
	log, err := audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &records)
	require.NoError(t, err)
	l := newLot(t, Config{Audit: log}, false)
	all, read := l.gather(3, getting(watchKey))
	require.Equal(t, 1, records.count("OperationComplete"))
	all[0].Close()
	require.Eventually(t, func() bool { return records.count("OperationComplete") == 2 }, time.Minute, time.Millisecond)
	require.NoError(t, read.ctx.Err())
	read.reply <- answer((*catalog.DirEntry)(nil))
	all[1].response()
	all[2].response()
	require.Equal(t, 2, records.count(`"status":404`))

	all, read = l.gather(2, getting(watchKey))
	all[0].Close()
	all[1].Close()
	<-read.ctx.Done()
	l.settled()
}

// Parked clients get the present state when the agent ends, and idle ones lose their connections.
func TestParkedAtShutdown(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{}, true)
	idle, read := l.gather(1, getting(watchKey))
	read.reply <- keyWith("")
	idle[0].response()
	all, _ := l.gather(2, getting(watchKey+"&raw"))
	closed := make(chan error)
	go func() { closed <- l.Close(context.Background()) }()
	read = <-l.reads
	require.Zero(t, read.read.MinIndex)
	read.reply <- keyWith("now")
	require.NoError(t, <-closed)
	for _, a := range all {
		require.Equal(t, "now", a.body())
	}
	for _, a := range append(all, idle...) {
		_, err := a.r.ReadByte()
		require.Error(t, err)
	}
}

func TestParkedConnectionIdlesOut(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{IdleTimeout: time.Millisecond}, false)
	a := l.ask(getting(watchKey + "&raw"))
	read := <-l.reads
	l.conns.endSilent()
	read.reply <- keyWith("waited")
	require.Equal(t, "waited", a.body())
	_, err := a.r.ReadByte()
	require.ErrorIs(t, err, io.EOF)
}

// A parked query keeps none of the 10 KiB of buffers that net/http has for a connection. It counts the whole heap, and
// so runs alone.
func TestParkedQueriesAreSmall(t *testing.T) {
	const clients = 200
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // for pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	l := newLot(t, Config{}, false)
	before := heap()
	all, _ := l.gather(clients, getting(watchKey))
	for _, a := range all {
		a.r = nil
	}
	require.Less(t, (heap()-before)/clients, int64(6<<10), "with the client's side")
}
