package httpapi

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
)

// poolFake is an agent with one member, and with servers that are all that changes.
type poolFake struct {
	fake
	mu      sync.Mutex
	suspect bool
	leader  string
	changed chan struct{}
}

func newPool() *poolFake { return &poolFake{leader: "10.0.0.1:8300", changed: make(chan struct{})} }

func (f *poolFake) As(string) endpoint.Agent { return f }

func (f *poolFake) MembersChanged() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *poolFake) Members(context.Context, bool) ([]endpoint.Member, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return []endpoint.Member{{Name: "n1", Addr: "10.0.0.1", Port: 8301, Status: endpoint.MemberAlive, Suspect: f.suspect}}, false, nil
}

func (f *poolFake) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	close(f.changed)
	f.changed = make(chan struct{})
}

// Do waits as a server does, until the reply is another one.
func (f *poolFake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	for {
		more := f.MembersChanged()
		f.mu.Lock()
		r := &wire.Reply{Servers: []wire.RaftServer{{Address: f.leader, Leader: true}}}
		f.mu.Unlock()
		if r.Version = r.Digest(); r.Version != req.Seen {
			return &wire.Response{Reply: r}
		}
		select {
		case <-more:
		case <-ctx.Done():
			return &wire.Response{Code: wire.Unknown, Err: "gone"}
		}
	}
}

// A client that sends the hash of its answer gets the next one, and a stream each.
func TestAnswersWithHashes(t *testing.T) {
	t.Parallel()
	for path, want := range map[string][2]string{
		"/v1/internal/ui/members": {
			`{"LAN": [{"Name": "n1", "Address": "10.0.0.1:8301", "State": "alive", "Role": "client", "Version": ""}],
				"WAN": [{"Name": "n1", "Address": "10.0.0.1:8301", "State": "alive", "Role": "client", "Version": ""}]}`,
			`{"LAN": [{"Name": "n1", "Address": "10.0.0.1:8301", "State": "suspect", "Role": "client", "Version": ""}],
				"WAN": [{"Name": "n1", "Address": "10.0.0.1:8301", "State": "suspect", "Role": "client", "Version": ""}]}`},
		"/v1/status/leader": {`"10.0.0.1:8300"`, `"10.0.0.2:8300"`},
	} {
		f := newPool()
		_, addr := listen(t, Config{Config: inDC1}, f, nil)
		stream := subscribe(t, addr, "", path)
		read := func() string {
			for stream.lines.Scan() {
				if data, ok := strings.CutPrefix(stream.lines.Text(), "data: "); ok {
					var e struct{ Body json.RawMessage }
					require.NoError(t, json.Unmarshal([]byte(data), &e))
					return string(e.Body)
				}
			}
			return ""
		}
		require.JSONEq(t, want[0], read())
		first := serve(t, f, "GET", path, "")
		require.JSONEq(t, want[0], first.Body.String())
		hash := first.Header().Get("X-Consul-Contenthash")
		require.NotEmpty(t, hash)
		waiting := make(chan *httptest.ResponseRecorder)
		go func() { waiting <- serve(t, f, "GET", path+"?hash="+hash, "") }()
		f.change(func() { f.suspect, f.leader = true, "10.0.0.2:8300" })
		require.JSONEq(t, want[1], read())
		require.JSONEq(t, want[1], (<-waiting).Body.String())
	}
}

// A client that waits for changes cannot ask faster than it could read.
func TestChangesWithoutEnd(t *testing.T) {
	t.Parallel()
	began := time.Now()
	for range 3 {
		require.Equal(t, 200, serve(t, newPool(), "GET", "/v1/status/leader?hash=other", "").Code)
	}
	require.GreaterOrEqual(t, time.Since(began), 3*endpoint.MinInterval)
}
