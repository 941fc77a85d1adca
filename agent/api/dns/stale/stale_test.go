package stale

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/text/checksum"
)

// world is a store with servers, which know every service whose name does not begin with "no".
type world struct {
	*testing.T
	*Store

	mu       sync.Mutex
	log      strings.Builder
	requests int
	delay    time.Duration
	nodes    []string
	epoch    catalog.Epoch
	respond  func(*wire.Request) *wire.Response // in place of the answer, unless it returns nil
}

func (w *world) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(p)
}

func (w *world) logged() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.String()
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) always(resp *wire.Response) {
	w.set(func() { w.respond = func(*wire.Request) *wire.Response { return resp } })
}

var noServers = &wire.Response{Code: wire.Failed, Err: "No known Consul servers"}

func (w *world) Do(ctx context.Context, req *wire.Request) *wire.Response {
	w.mu.Lock()
	w.requests++
	delay, nodes, epoch, respond := w.delay, w.nodes, w.epoch, w.respond
	w.mu.Unlock()
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return &wire.Response{Code: wire.Unknown}
		}
	}
	if resp := respond(req); resp != nil {
		return resp
	}
	list := []*catalog.CheckServiceNode{}
	if name := req.Read.Query.(*catalog.HealthServiceQuery).Service; !strings.HasPrefix(name, "no") {
		for _, node := range nodes {
			list = append(list, &catalog.CheckServiceNode{Node: &catalog.Node{Node: node},
				Service: &catalog.NodeService{ID: name, Meta: map[string]string{"password": "a secret"}},
				Checks:  []*catalog.HealthCheck{{Output: "a secret"}}})
		}
	}
	return &wire.Response{From: "server", Answer: &catalog.Answer{Value: list, Index: 7, Epoch: epoch}}
}

// open returns a world whose answers last for an hour.
func open(t *testing.T, path string, change ...func(*Options)) *world {
	w := &world{T: t, nodes: []string{"a"}, epoch: catalog.Epoch{Cluster: 1}}
	w.always(nil)
	opts := Options{Path: path, Datacenter: "dc1", Token: func() string { return "secret" },
		Cluster: func() (string, catalog.Epoch, bool) { return "A", catalog.Epoch{}, true },
		Log:     hclog.New(&hclog.LoggerOptions{Output: w})}
	for _, f := range change {
		f(&opts)
	}
	w.Store = Open(opts, time.Hour)
	t.Cleanup(func() {
		w.Close()
		time.Sleep(time.Minute) // for the requests under way
	})
	return w
}

func bubble(t *testing.T, f func(*world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { f(open(t, "")) })
}

func request(service string) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: &catalog.HealthServiceQuery{Service: service}, Consistency: wire.Stale}}
}

// ask returns the nodes of an answer, after "stale" if it is; or "failed".
func (w *world) ask(req *wire.Request) string {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	context.AfterFunc(ctx, cancel)
	l := w.Lookup(w, 0)
	resp := l.Do(ctx, req)
	if resp.Code != wire.OK {
		return "failed"
	}
	var words []string
	if l.Stale() {
		words = append(words, "stale")
	}
	list := resp.Answer.Value.([]*catalog.CheckServiceNode)
	for _, i := range list {
		words = append(words, i.Node.Node)
	}
	l.End(len(list) > 0)
	return strings.Join(words, " ")
}

func (w *world) expect(want, service string) {
	w.Helper()
	require.Equal(w, want, w.ask(request(service)))
}

func TestEqualReadsShareARequest(t *testing.T) {
	bubble(t, func(w *world) {
		w.delay = time.Millisecond
		for _, limit := range []time.Duration{time.Hour, 0} {
			w.Reload(limit)
			for service, want := range map[string]string{"web": "a", "nothing": ""} {
				w.requests = 0
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() { w.expect(want, service) })
				}
				all.Wait()
				require.Equal(t, 1, w.requests)
			}
		}
	})
}

func TestAReadOfTheLeaderSeesEarlierWrites(t *testing.T) {
	bubble(t, func(w *world) {
		w.delay = time.Millisecond
		req := request("web")
		req.Read.Consistency = wire.Default
		var all sync.WaitGroup
		all.Go(func() { require.Equal(t, "a", w.ask(req)) })
		synctest.Wait()
		w.set(func() { w.nodes = []string{"b"} })
		for range 50 {
			all.Go(func() { require.Equal(t, "b", w.ask(req)) })
		}
		all.Wait()
		require.Equal(t, 2, w.requests)
	})
}

func TestTheLimitOfOneClientDoesNotRefuseAnother(t *testing.T) {
	bubble(t, func(w *world) {
		w.delay = time.Millisecond
		w.respond = func(req *wire.Request) *wire.Response {
			if req.Origin.Address == "192.0.2.1" {
				return &wire.Response{Code: wire.Busy, From: "server"}
			}
			return nil
		}
		flood := request("web")
		flood.Origin.Address = "192.0.2.1"
		go w.ask(flood)
		synctest.Wait()
		w.expect("a", "web")
	})
}

// The short keys leave out the fields that DNS does not set. A new field needs a decision.
func TestKeysTellQueriesApart(t *testing.T) {
	require.Equal(t, 8, reflect.TypeFor[catalog.HealthServiceQuery]().NumField())
	require.Equal(t, 3, reflect.TypeFor[catalog.NodeServicesQuery]().NumField())
	seen := map[string]bool{}
	for _, q := range []catalog.Query{&catalog.NodeServicesQuery{Node: "a"}, &catalog.HealthServiceQuery{Service: "a"},
		&catalog.HealthServiceQuery{Service: "a", PassingOnly: true}, &catalog.HealthServiceQuery{Service: "a", Mesh: true},
		&catalog.HealthServiceQuery{Service: "a", Ingress: true}, &catalog.HealthServiceQuery{Service: "ab"},
		&catalog.HealthServiceQuery{Service: "a", Tags: []string{"b"}},
		&catalog.PeerQuery{Peer: "p", Query: &catalog.HealthServiceQuery{Service: "a"}}} {
		for _, prepared := range []string{"", "a"} {
			key := readOf(&wire.Request{Read: &wire.Read{Query: q}, Prepared: prepared}).key
			require.False(t, seen[key], "%+v", q)
			seen[key] = true
		}
	}
}

func TestARefusalEndsAnAnswerButARateLimitDoesNot(t *testing.T) {
	bubble(t, func(w *world) {
		w.expect("a", "web")
		w.always(&wire.Response{Code: wire.Busy}) // by this agent
		w.expect("stale a", "web")
		w.expect("failed", "db")
		require.Empty(t, w.logged())
		w.always(noServers)
		w.expect("stale a", "web")
		w.always(&wire.Response{Code: wire.Busy})
		w.expect("stale a", "web")
		w.always(&wire.Response{Code: wire.Busy, From: "server"})
		w.expect("stale a", "web")
		require.Equal(t, 1, strings.Count(w.logged(), "no server responds"))
		require.Equal(t, 1, strings.Count(w.logged(), "stopped serving"))
		w.always(noServers)
		w.expect("stale a", "web")
		w.always(&wire.Response{Code: wire.Denied, From: "server"})
		w.expect("failed", "web")
		w.always(noServers)
		w.expect("failed", "web")
	})
}

// At servers of earlier releases, ACLs change what a client sees, and not the index.
func TestTheLastAnswerCountsAtAnEqualIndex(t *testing.T) {
	bubble(t, func(w *world) {
		w.expect("a", "web")
		w.nodes = []string{"b"}
		w.expect("b", "web")
		w.always(noServers)
		w.expect("stale b", "web")
	})
}

func TestASlowResponseRefreshesTheAnswer(t *testing.T) {
	bubble(t, func(w *world) {
		w.expect("a", "web")
		w.set(func() { w.delay, w.nodes = 2*time.Second, []string{"b"} })
		for _, wait := range []time.Duration{patience, briefly} {
			begun := time.Now()
			w.expect("stale a", "web")
			require.Equal(t, wait, time.Since(begun))
		}
		time.Sleep(2 * time.Second)
		w.expect("stale b", "web")
	})
}

func TestARestoreDropsTheAnswers(t *testing.T) {
	bubble(t, func(w *world) {
		w.expect("a", "web")
		w.epoch.Restore = 9
		w.expect("a", "db")
		w.always(noServers)
		w.expect("failed", "web")
		w.expect("stale a", "db")
	})
}

func TestADatacenterThatIsGoneHasNoAnswers(t *testing.T) {
	bubble(t, func(w *world) {
		req, known := request("web"), []string{"dc1", "dc2"}
		req.Datacenter = "dc2"
		require.Equal(t, "a", w.ask(req))
		w.respond = func(req *wire.Request) *wire.Response {
			if req.Procedure != nil {
				return &wire.Response{From: "server", Reply: &wire.Reply{Datacenters: known}}
			}
			return &wire.Response{From: "server", Code: wire.NoPath}
		}
		require.Equal(t, "stale a", w.ask(req))
		known = known[:1]
		require.Equal(t, "failed", w.ask(req))
	})
}

func TestMissingNamesEvictOnlyEachOther(t *testing.T) {
	bubble(t, func(w *world) {
		w.proven.most, w.unproven.most = 20*entrySize, 10*entrySize
		w.expect("a", "web")
		for i := range 100 {
			w.expect("", fmt.Sprint("no", i))
		}
		require.LessOrEqual(t, len(w.datacenters[""].entries), 11)
		w.always(noServers)
		w.expect("stale a", "web")
		w.expect("stale", "no99")
		w.expect("failed", "no0")

		w.always(nil)
		for i := range 100 {
			w.expect("a", fmt.Sprint("web", i))
			w.expect("a", "web")
		}
		require.LessOrEqual(t, len(w.datacenters[""].entries), 30)
		w.always(noServers)
		w.expect("stale a", "web")
		w.expect("failed", "web0")
	})
}

func TestAFloodDuringAnOutageDoesNotPileUp(t *testing.T) {
	bubble(t, func(w *world) {
		w.expect("a", "web")
		w.set(func() { w.delay = time.Hour })
		w.expect("stale a", "web")
		for i := range 2 * maxWaiting {
			go w.ask(request(fmt.Sprint("no", i)))
		}
		synctest.Wait()
		w.expect("stale a", "web")
		w.set(func() { require.Less(t, w.requests, maxWaiting+5) })
	})
}

// crashed returns a copy of the file, as kill -9 would leave it.
func (w *world) crashed() string {
	text, err := os.ReadFile(w.opts.Path)
	require.NoError(w, err)
	path := filepath.Join(w.TempDir(), "copy")
	require.NoError(w, os.WriteFile(path, text, 0o600))
	return path
}

func TestTheFile(t *testing.T) {
	t.Parallel()
	late := filepath.Join(t.TempDir(), "late")
	synctest.Test(t, func(t *testing.T) {
		w := open(t, late)
		synctest.Wait()
		w.expect("a", "web")
		time.Sleep(2 * settle)
		after := func(want, log string, damage func([]byte) []byte, change ...func(*Options)) {
			t.Helper()
			path := w.crashed()
			text, _ := os.ReadFile(path)
			require.NotContains(t, string(text), "secret")
			require.NoError(t, os.WriteFile(path, damage(text), 0o600))
			again := open(t, path, change...)
			again.always(noServers)
			again.expect(want, "web")
			require.Contains(t, again.logged(), log)
		}
		whole := func(p []byte) []byte { return p }
		after("stale a", "serving stale", whole)
		after("failed", "damaged", func(p []byte) []byte { return p[:len(p)/2] })
		after("failed", "damaged", func(p []byte) []byte { return nil })
		after("failed", "damaged", func(p []byte) []byte { p[len(p)/2]++; return p })
		after("failed", "format 2", func([]byte) []byte { return checksum.Append([]byte(`{"Version": 2}`)) })
		after("failed", "another", whole, func(o *Options) { o.Datacenter = "dc2" })
		after("failed", "another", whole, func(o *Options) { o.Token = func() string { return "" } })
		after("failed", "another", whole, func(o *Options) {
			o.Cluster = func() (string, catalog.Epoch, bool) { return "B", catalog.Epoch{}, true }
		})
		for _, e := range w.datacenters[""].entries {
			require.NotContains(t, string(e.data), "secret", "neither the output of checks nor Meta is kept")
		}

		time.Sleep(50 * time.Minute)
		w.expect("a", "web") // the same answer, confirmed again
		time.Sleep(50 * time.Minute)
		after("stale a", "serving stale", whole)
		require.NoError(t, os.Rename(w.crashed(), late+"r"))
		time.Sleep(10*time.Minute + 2*refresh)
		require.NoFileExists(t, late)
	})
	synctest.Test(t, func(t *testing.T) { // whose clock begins anew
		time.Sleep(90 * time.Minute)
		w := open(t, late+"r")
		w.always(noServers)
		w.expect("failed", "web")
		require.Contains(t, w.logged(), "the clock has gone back")
	})
}

func TestACrashBringsNoDroppedAnswerBack(t *testing.T) {
	t.Parallel()
	for name, takeBack := range map[string]func(*world){
		"token":   func(w *world) { w.always(&wire.Response{Code: wire.Denied, Err: catalog.ErrNoToken.Error()}) },
		"denial":  func(w *world) { w.always(&wire.Response{Code: wire.Denied, From: "server"}) },
		"restore": func(w *world) { w.set(func() { w.epoch.Cluster++ }) },
		"hidden":  func(w *world) { w.always(answerOf(catalog.Answer{Index: 8, Filtered: true})) },
		"partly":  func(w *world) { w.always(answerOf(catalog.Answer{Index: 8, Filtered: true}, "b")) },
		"unsaid":  func(w *world) { w.always(answerOf(catalog.Answer{Index: 7}, "b")) },
	} {
		path := filepath.Join(t.TempDir(), name)
		synctest.Test(t, func(t *testing.T) {
			w := open(t, path)
			w.expect("a", "web")
			time.Sleep(2 * settle)
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			_, _, revocations := w.snapshot()
			takeBack(w)
			w.ask(request("web"))
			require.NoFileExists(t, path)
			require.NoError(t, w.replaceFile(text, revocations))
			require.NoFileExists(t, path, "after a write that was under way")
			w.always(nil)
			w.expect("a", "db")
			time.Sleep(2 * pause)
			require.FileExists(t, path)
		})
	}
}

// answerOf completes an answer with an instance of web on each node.
func answerOf(a catalog.Answer, nodes ...string) *wire.Response {
	list := []*catalog.CheckServiceNode{}
	for _, node := range nodes {
		list = append(list, &catalog.CheckServiceNode{Node: &catalog.Node{Node: node},
			Service: &catalog.NodeService{ID: "web"}})
	}
	a.Value, a.Epoch = list, catalog.Epoch{Cluster: 1}
	return &wire.Response{From: "server", Answer: &a}
}

func TestOnlyWhatACLsMayHaveHiddenRemovesTheFile(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		token, tag string
		next       *wire.Response
		removed    bool
	}{
		"deregistered":        {"secret", "", answerOf(catalog.Answer{Index: 8}), false},
		"one more is hidden":  {"secret", "", answerOf(catalog.Answer{Index: 8, Filtered: true}, "b", "a"), false},
		"a tag's service":     {"secret", "blue", answerOf(catalog.Answer{Index: 7, Filtered: true}), true},
		"anonymous, moved":    {"", "", answerOf(catalog.Answer{Index: 8}, "b"), false},
		"anonymous, hidden":   {"", "", answerOf(catalog.Answer{Index: 8, IndexFromACLs: true}, "b"), true},
		"anonymous, all gone": {"", "", answerOf(catalog.Answer{Index: 8}), true},
	} {
		path := filepath.Join(t.TempDir(), "file")
		synctest.Test(t, func(t *testing.T) {
			w := open(t, path, func(o *Options) { o.Token = func() string { return tt.token } })
			first := request("web")
			first.Read.Query.(*catalog.HealthServiceQuery).Tags = strings.Fields(tt.tag)
			w.ask(first)
			time.Sleep(2 * settle)
			require.FileExists(t, path, name)
			w.always(tt.next)
			w.ask(request("web"))
			_, err := os.Stat(path)
			require.Equal(t, tt.removed, err != nil, name)
		})
	}
}

func TestAnswersEndWithTheirToken(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		w := open(t, path)
		sent, err := wire.DecodeResponse(wire.AppendResponse(nil,
			answerOf(catalog.Answer{Index: 7, Ends: time.Now().Add(time.Minute)}, "a")))
		require.NoError(t, err)
		w.always(&sent)
		w.expect("a", "web")
		time.Sleep(2 * settle)
		both := []*world{w, open(t, w.crashed())}
		for _, want := range []string{"stale a", "failed"} {
			for _, w := range both {
				w.always(noServers)
				w.expect(want, "web")
			}
			time.Sleep(time.Minute)
		}
		require.NoFileExists(t, path)
	})
}

// What a question costs beside its request.
func BenchmarkLookup(b *testing.B) {
	w := &world{nodes: []string{"a", "b", "c"}}
	w.always(nil)
	req := request("web")
	w.always(w.Do(b.Context(), req))
	s := Open(Options{Token: func() string { return "" },
		Cluster: func() (string, catalog.Epoch, bool) { return "A", catalog.Epoch{}, true }}, time.Hour)
	b.ReportAllocs()
	for b.Loop() {
		l := s.Lookup(w, 0)
		l.Do(b.Context(), req)
		l.End(true)
	}
}

func TestIncompleteAnswerStaysIncomplete(t *testing.T) {
	bubble(t, func(w *world) {
		for _, reason := range []wire.Reason{0, wire.ReasonIncomplete, 0} {
			w.always(&wire.Response{From: "server", Reason: reason,
				Answer: &catalog.Answer{Value: []*catalog.CheckServiceNode{}, Index: 7}})
			w.expect("", "new")
			w.always(noServers)
			l := w.Lookup(w, 0)
			require.Equal(w, reason, l.Do(w.Context(), request("new")).Reason)
			require.True(w, l.Stale())
		}
	})
}
