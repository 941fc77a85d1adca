package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/test/cost"
)

// keysFake has keys whose readers wait for a change.
type keysFake struct {
	endpoint.Agent
	mu      sync.Mutex
	index   uint64
	keys    map[string]*catalog.DirEntry
	denied  bool
	changed chan struct{}
}

func newKeys() *keysFake {
	return &keysFake{index: 1, keys: map[string]*catalog.DirEntry{}, changed: make(chan struct{})}
}

func (f *keysFake) As(string) endpoint.Agent                       { return f }
func (f *keysFake) Token() string                                  { return "" }
func (f *keysFake) MayTrace(context.Context) error                 { return nil }
func (f *keysFake) Accessor(context.Context) string                { return "" }
func (f *keysFake) PermissionsKey(context.Context) (string, error) { return "", nil }

func (f *keysFake) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.index++
	do()
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *keysFake) put(key, value string) {
	f.change(func() {
		f.keys[key] = &catalog.DirEntry{Key: key, Value: []byte(value),
			RaftIndex: catalog.RaftIndex{ModifyIndex: f.index}}
	})
}

// look answers a read, if it need not wait. more is closed at the next change.
func (f *keysFake) look(r *wire.Read) (resp *wire.Response, more chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.denied {
		return &wire.Response{Code: wire.Denied, Err: "Permission denied"}, nil
	}
	e, index := f.keys[r.Query.(*catalog.KVGetQuery).Key], uint64(1)
	if e != nil {
		index = e.ModifyIndex
	}
	if index <= r.MinIndex {
		return nil, f.changed
	}
	return &wire.Response{Answer: &catalog.Answer{Value: e, Index: index}, Applied: f.index}, nil
}

func (f *keysFake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	for {
		resp, more := f.look(req.Read)
		if resp != nil {
			return resp
		}
		select {
		case <-more:
		case <-ctx.Done():
			return &wire.Response{Code: wire.Unknown, Err: "gone"}
		}
	}
}

// event is an event of a stream.
type event struct {
	Name   string
	Index  uint64
	Status int
	Error  string
	Body   []struct{ Value []byte }
}

func (e *event) value() string {
	if len(e.Body) == 0 {
		return ""
	}
	return string(e.Body[0].Value)
}

// subscriber is the client of a stream.
type subscriber struct {
	conn  net.Conn
	lines *bufio.Scanner
	id    string
}

func subscribe(t *testing.T, addr, id string, reads ...string) *subscriber {
	t.Helper()
	c := client(t, addr, fmt.Sprintf("GET /v1/stream?%s HTTP/1.1\r\nHost: x\r\nLast-Event-ID: %s\r\n\r\n",
		url.Values{"read": reads}.Encode(), id))
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Equal(t, "text/event-stream", resp.Header.Get("Content-Type"))
	return &subscriber{conn: c, lines: bufio.NewScanner(resp.Body), id: id}
}

// next returns the next event; nil: the stream has ended.
func (s *subscriber) next(t *testing.T) *event {
	t.Helper()
	for s.lines.Scan() {
		field, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch field {
		case "id":
			s.id = value
		case "data":
			e := &event{}
			require.NoError(t, json.Unmarshal([]byte(value), e))
			return e
		}
	}
	return nil
}

func TestStream(t *testing.T) {
	t.Parallel()
	f := newKeys()
	f.put("a", "1")
	server, addr := listen(t, Config{Config: inDC1}, f, nil)
	s := subscribe(t, addr, "", "first:/v1/kv/a", "/v1/kv/b")
	require.ElementsMatch(t, []string{"first", "/v1/kv/b"}, []string{s.next(t).Name, s.next(t).Name})
	f.put("a", "2")
	require.Equal(t, &event{Name: "first", Index: 3, Body: []struct{ Value []byte }{{[]byte("2")}}}, s.next(t))
	f.put("b", "3")
	require.Equal(t, "3", s.next(t).value())
	f.change(func() { f.denied = true })
	require.Equal(t, "403 Permission denied", fmt.Sprint(s.next(t).Status, " ", s.next(t).Error))

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.NoError(t, server.Close(ctx))
	require.Nil(t, s.next(t), "the stream ends with the server")
	require.Empty(t, server.feeds.all)
	require.Empty(t, server.feeds.byHost)
	require.Zero(t, server.feeds.size)
	require.Empty(t, server.conns.byHost)
}

// Some keys change all the time. The clients read slowly, lose their connections and come back. None ever gets an older
// value than it has, and all get the last ones.
func TestStreamsLoseNothing(t *testing.T) {
	t.Parallel()
	f := newKeys()
	_, addr := listen(t, Config{Config: inDC1}, f, nil)
	const writes = 500
	keys := []string{"a", "b", "c"}
	var all sync.WaitGroup
	for client := range 8 {
		all.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(client)))
			has, id := map[string]int{}, ""
			for has["a"]+has["b"]+has["c"] < len(keys)*writes {
				s := subscribe(t, addr, id, "a:/v1/kv/a", "b:/v1/kv/b", "c:/v1/kv/c")
				for range 1 + random.IntN(20) {
					e, value := s.next(t), 0
					_, _ = fmt.Sscan(e.value(), &value)
					if value < has[e.Name] {
						t.Errorf("%s went back from %d to %d", e.Name, has[e.Name], value)
						return
					}
					if has[e.Name] = value; has["a"]+has["b"]+has["c"] == len(keys)*writes {
						break
					}
				}
				id = s.id
				_ = s.conn.Close()
			}
		})
	}
	for i := range writes {
		for _, key := range keys {
			f.put(key, fmt.Sprint(i+1))
		}
	}
	all.Wait()
}

// hastyFake answers at once, although nothing has changed.
type hastyFake struct {
	*keysFake
	asked chan time.Time
}

func (f *hastyFake) As(string) endpoint.Agent { return f }

func (f *hastyFake) Do(ctx context.Context, _ *wire.Request) *wire.Response {
	select {
	case f.asked <- time.Now():
	case <-ctx.Done():
	}
	return answer(&catalog.DirEntry{Key: "a"})
}

// A feed does not ask without end if the answer comes before there is a change.
func TestFeedsPause(t *testing.T) {
	t.Parallel()
	f := &hastyFake{newKeys(), make(chan time.Time)}
	_, addr := listen(t, Config{Config: inDC1}, f, nil)
	client(t, addr, "GET /v1/stream?read=/v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n")
	<-f.asked // the first answer has to come at once
	second := <-f.asked
	require.GreaterOrEqual(t, (<-f.asked).Sub(second), call.FirstRetry)
}

// A client that does not read loses its connection. One that has nothing to read keeps it.
func TestStreamsHaveToBeRead(t *testing.T) {
	t.Parallel()
	f := newKeys()
	server, addr := listen(t, Config{Config: inDC1}, f, impatient)
	idle := subscribe(t, addr, "", "/v1/kv/idle")
	idle.next(t)
	subscribe(t, addr, "", "/v1/kv/large")
	large := strings.Repeat("x", 1<<20)
	require.Eventually(t, func() bool {
		f.put("large", large+fmt.Sprint(f.index))
		server.conns.mu.Lock()
		defer server.conns.mu.Unlock()
		return len(server.conns.byHost["127.0.0.1"].conns) == 1
	}, 30*time.Second, 10*time.Millisecond)
	f.put("idle", "1")
	require.Equal(t, "1", idle.next(t).value())
}

// The audit log has two records of the request, and two of each read. They do not have the token.
func TestStreamOverTLS(t *testing.T) {
	t.Parallel()
	var records bytes.Buffer
	log, err := audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &records)
	require.NoError(t, err)
	f := newKeys()
	server, addr, c := secure(t, Config{Config: inDC1, Audit: log}, f)
	server.feeds.heartbeat = 10 * time.Millisecond
	resp, err := c.Post("https://"+addr+"/v1/stream?token=secret", "application/json",
		strings.NewReader(`{"Reads":[{"Path":"/v1/kv/a"}]}`))
	require.NoError(t, err)
	defer resp.Body.Close()
	s := &subscriber{lines: bufio.NewScanner(resp.Body)}
	require.Equal(t, 404, s.next(t).Status)
	for comments := 0; comments < 3; {
		require.True(t, s.lines.Scan())
		if s.lines.Text() == ":" {
			comments++
		}
	}
	f.put("a", "1")
	require.Equal(t, "1", s.next(t).value())
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.NoError(t, server.Close(ctx))
	require.Nil(t, s.next(t))
	require.Equal(t, 4, strings.Count(records.String(), "\n"), records.String())
	require.Equal(t, 2, strings.Count(records.String(), `"/v1/kv/a"`))
	require.NotContains(t, records.String(), "secret")
}

func TestReadsThatNoStreamFollows(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(map[string]any{"Reads": make(endpoint.Subscription, 1025)})
	require.NoError(t, err)
	for _, c := range []struct{ method, read, want string }{
		{"GET", "", "Name what to follow, such as ?read=web:/v1/health/service/web"},
		{"GET", "a", `Cannot follow "a": it must be a path such as /v1/kv/a`},
		{"GET", "a:http://x/v1/kv/a", `Cannot follow "http://x/v1/kv/a": it must be a path such as /v1/kv/a`},
		{"GET", "/v1/agent/self", `Cannot follow "/v1/agent/self": the endpoint does not support blocking queries`},
		{"GET", "/v1/kv%2Fa", `Cannot follow "/v1/kv%2Fa": the endpoint does not support blocking queries`},
		{"GET", "/v1/kv//a", `Cannot follow "/v1/kv//a": the path is not in canonical form`},
		{"GET", "/v1/kv/a?pretty", `Cannot follow "/v1/kv/a?pretty": the parameter pretty is not allowed in a stream`},
		{"GET", "/v1/kv/a?index=x", `Cannot follow "/v1/kv/a?index=x": Invalid index`},
		{"GET", "/v1/kv/a?stale&consistent",
			`Cannot follow "/v1/kv/a?stale&consistent": Cannot specify ?stale with ?consistent, conflicting semantics.`},
		{"GET", "/v1/internal/federation-states",
			`Cannot follow "/v1/internal/federation-states": the endpoint does not support blocking queries`},
		{"POST", `{"Reads":[{"Path":"/v1/kv/a"},{"Path":"/v1/kv/a"}]}`, `Two reads have the name "/v1/kv/a"`},
		{"POST", string(text), "A stream follows at most 1024 reads"},
	} {
		target, body := "/v1/stream", c.read
		if c.method == http.MethodGet && c.read != "" {
			target, body = target+"?read="+url.QueryEscape(c.read), ""
		}
		w := serve(t, &fake{}, c.method, target, body)
		require.Equal(t, http.StatusBadRequest, w.Code)
		require.Equal(t, c.want, w.Body.String())
	}
}

func FuzzFollowedReads(f *testing.F) {
	for _, text := range []string{"web:/v1/health/service/web?passing&tag=a", "/v1/kv/a%2Fb?index=7",
		"a:b:/v1/kv/?recurse", ":/", "/v1/agent/service/x?dc=dc2"} {
		f.Add(text)
	}
	s := New(Config{Config: inDC1}, &fake{}, hclog.NewNullLogger())
	f.Fuzz(func(t *testing.T, text string) {
		cost.Below(t, func() {
			x := exchangeOf(s, nil, "/v1/stream")
			x.in.Params = url.Values{"read": {text}}
			result, err := s.api.Invoke(&x.call, &x.in)
			if err != nil {
				return
			}
			r, err := s.resolve(result.Body.(endpoint.Subscription)[0].Path)
			if err != nil {
				return
			}
			again, err := s.resolve(r.url.String())
			require.NoError(t, err)
			require.Equal(t, r.url.String(), again.url.String(), "equal reads must be one")
		})
	})
}

// The answers that feeds keep share a bound, of which the clients at one address get half.
func TestFeedsShareMemory(t *testing.T) {
	t.Parallel()
	all := &feeds{all: map[string]*feed{}, sizes: map[string]int{}}
	follow := func(key, host string) *feed {
		f := &feed{of: all, key: key, host: host}
		all.all[key] = f
		return f
	}
	greedy, second, other, third := follow("a", "h1"), follow("b", "h1"), follow("c", "h2"), follow("d", "h3")
	require.True(t, all.resize(greedy, maxFed/2))
	require.False(t, all.resize(second, 1), "one address has half of the room")
	require.True(t, all.resize(other, maxFed/2))
	require.False(t, all.resize(third, 1), "there is no room left")
	require.Equal(t, maxFed, all.size)
	require.True(t, all.resize(greedy, maxFed/4))
	require.True(t, all.resize(second, maxFed/4))
	delete(all.all, other.key)
	require.True(t, all.resize(other, maxFed/2), "a feed that nobody follows any more keeps no room")
	require.Equal(t, maxFed/2, all.size)
}
