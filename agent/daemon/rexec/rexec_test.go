package rexec

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/test/cost"
)

// jobSession holds the jobs in the store.
const jobSession = "s"

// store is the part of a cluster's KV store that jobs use.
type store struct {
	mu      sync.Mutex
	keys    map[string]string
	changed chan struct{}
}

func newStore() *store { return &store{keys: map[string]string{}, changed: make(chan struct{})} }

func (s *store) Do(_ context.Context, req *wire.Request) *wire.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	if req.Read != nil {
		key := req.Read.Query.(*catalog.KVGetQuery).Key
		value, ok := s.keys[key]
		if !ok {
			return &wire.Response{Answer: &catalog.Answer{Value: (*catalog.DirEntry)(nil)}}
		}
		return &wire.Response{Answer: &catalog.Answer{Value: &catalog.DirEntry{Key: key, Value: []byte(value),
			Session: jobSession}}}
	}
	c, err := wire.DecodeCommand(req.Command)
	if err != nil {
		return &wire.Response{Code: wire.Refused, Err: err.Error()}
	}
	ops := c.(*catalog.TxnWrite).Ops
	if _, ok := s.keys[ops[0].KV.Key]; !ok {
		return &wire.Response{Result: &catalog.Result{Txn: &catalog.TxnAnswer{Errors: []catalog.TxnError{{What: "key not found"}}}}}
	}
	if ops[1].Verb != catalog.TxnLock || ops[1].KV.Session != jobSession {
		return &wire.Response{Code: wire.Refused, Err: "a key that does not vanish with the operator's session"}
	}
	s.set(ops[1].KV.Key, string(ops[1].KV.Value))
	return &wire.Response{Result: &catalog.Result{Txn: &catalog.TxnAnswer{}}}
}

func (s *store) set(key, value string) {
	s.keys[key] = value
	close(s.changed)
	s.changed = make(chan struct{})
}

// await waits until a key is there.
func (s *store) await(t *testing.T, key string) string {
	t.Helper()
	timeout := time.After(time.Minute)
	for {
		s.mu.Lock()
		value, ok := s.keys[key]
		changed := s.changed
		s.mu.Unlock()
		if ok {
			return value
		}
		select {
		case <-changed:
		case <-timeout:
			t.Fatalf("%s does not come", key)
		}
	}
}

func (s *store) output(session string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b strings.Builder
	for i := 0; ; i++ {
		piece, ok := s.keys[fmt.Sprintf("_rexec/%s/n1/out/%05x", session, i)]
		if !ok {
			return b.String()
		}
		b.WriteString(piece)
	}
}

// begin stores a job and starts it.
func begin(t *testing.T, x *Executor, s *store, session string, spec Spec) {
	t.Helper()
	text, err := json.Marshal(spec)
	require.NoError(t, err)
	s.mu.Lock()
	s.set("_rexec/"+session+"/job", string(text))
	s.mu.Unlock()
	payload, err := json.Marshal(Event{Prefix: "_rexec", Session: session})
	require.NoError(t, err)
	x.Start(payload)
}

func start(t *testing.T) (*Executor, *store) {
	s := newStore()
	x := New("n1", s, hclog.NewNullLogger())
	t.Cleanup(x.Close)
	return x, s
}

// A job asks for a sign of life every nanosecond. That must not make the cluster write without a pause.
func TestSignsOfLifeAreBounded(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]time.Duration{-1: time.Second, 0: time.Second, 1: leastWait, time.Minute: time.Minute, 1 << 62: MaxTime} {
		text, err := json.Marshal(Spec{Command: "true", Wait: wait})
		require.NoError(t, err)
		s, err := readSpec(text)
		require.NoError(t, err)
		require.Equal(t, want, s.Wait)
	}
}

// Any client that may fire events and write keys can send events and jobs. Reading one costs little, and a job that was
// read can be carried out.
func FuzzJob(f *testing.F) {
	f.Add([]byte(`{"Prefix":"_rexec","Session":"a"}`))
	f.Add([]byte(`{"Command":"true","Wait":1}`))
	f.Add([]byte(`{"Args":["a"],"Script":"AAAA","Wait":-1}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		cost.Below(t, func() {
			if e, err := readEvent(text); err == nil {
				require.LessOrEqual(t, len(e.Prefix)+len(e.Session), 2*maxName)
				require.NotContains(t, e.Prefix+e.Session, "\n")
			}
			if s, err := readSpec(text); err == nil {
				require.GreaterOrEqual(t, s.Wait, leastWait)
				require.NotEmpty(t, s.what())
			}
		})
	})
}

func TestJobsHaveAName(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxName)
	for session, ok := range map[string]bool{"a": true, long: true, long + "x": false, "": false, "a\tb": false} {
		payload, err := json.Marshal(Event{Prefix: "_rexec", Session: session})
		require.NoError(t, err)
		_, err = readEvent(payload)
		require.Equal(t, ok, err == nil, "%q", session)
	}
}

func TestBadJobs(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	x.Start([]byte("{"))
	x.Start([]byte(`{"Prefix":"_rexec"}`))
	x.Start([]byte(`{"Prefix":"_rexec","Session":"a\nb"}`))
	x.Start([]byte(`{"Prefix":"_rexec","Session":"none"}`))
	begin(t, x, s, "empty", Spec{})
	x.wg.Wait()
	require.Len(t, s.keys, 1)
}

func TestOutputIsBounded(t *testing.T) {
	t.Parallel()
	var o output
	for _, size := range []int{MaxOutput - 1, 2, MaxOutput} {
		n, err := o.Write(make([]byte, size))
		require.NoError(t, err)
		require.Equal(t, size, n)
	}
	require.Equal(t, "\x00\noutput beyond 1048576 bytes is dropped; the command keeps running\n", string(o.take()[MaxOutput-1:]))
}

// servers give the same answer to everything.
type servers struct {
	answer *wire.Response
	asked  int
}

func (s *servers) Do(context.Context, *wire.Request) *wire.Response {
	s.asked++
	return s.answer
}

// A result that cannot be written is retried for a bounded time, unless its job is gone.
func TestAnswersToResults(t *testing.T) {
	t.Parallel()
	txn := func(a *catalog.TxnAnswer) *wire.Response { return &wire.Response{Result: &catalog.Result{Txn: a}} }
	for want, answer := range map[string]*wire.Response{
		"":                                      txn(&catalog.TxnAnswer{}),
		errGone.Error():                         txn(&catalog.TxnAnswer{Errors: []catalog.TxnError{{What: "key not found"}}}),
		"No cluster leader":                     {Code: wire.NoLeader, Err: "No cluster leader"},
		"the servers run a different version":   {},
		"the servers run a different version ":  txn(nil),
		"the servers run a different version  ": {Result: &catalog.Result{Err: "unknown verb", Txn: &catalog.TxnAnswer{}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &servers{answer: answer}
			j := &job{x: New("n1", s, hclog.NewNullLogger()), base: "_rexec/a"}
			defer j.x.Close()
			err := j.deliver(t.Context(), "exit", nil)
			if want == "" {
				require.NoError(t, err)
			} else {
				require.EqualError(t, err, strings.TrimSpace(want))
			}
			require.Equal(t, want == "" || want == errGone.Error(), s.asked == 1)
		})
	}
}

// leaderless is a store that has no leader before a certain time.
type leaderless struct {
	*store
	until time.Time
}

func (l leaderless) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if time.Now().Before(l.until) {
		return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
	}
	return l.store.Do(ctx, req)
}

func TestOutputSurvivesAFailover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := leaderless{newStore(), time.Now().Add(20 * time.Second)}
		s.set("_rexec/a/job", "")
		j := &job{x: New("n1", s, hclog.NewNullLogger()), base: "_rexec/a", session: jobSession}
		defer j.x.Close()
		out, exited := new(output), make(chan struct{})
		fmt.Fprint(out, "before ")
		time.AfterFunc(5*time.Second, func() {
			fmt.Fprint(out, "during")
			close(exited)
		})
		require.NoError(t, j.report(t.Context(), out, time.Second, exited))
		require.Equal(t, "before during", s.output("a"))
	})
}
