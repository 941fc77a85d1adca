package httpapi

import (
	"bufio"
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// busy answers reads that wait for a change when they are ended, and writes when it may.
type busy struct {
	*fake
	asks, may chan struct{}
}

func (b *busy) Do(ctx context.Context, req *wire.Request) *wire.Response {
	switch {
	case req.Command != nil:
		b.asks <- struct{}{}
		select {
		case <-b.may:
			return &wire.Response{Result: &catalog.Result{OK: true}}
		case <-ctx.Done():
			return &wire.Response{Code: wire.Unknown, Err: "gone"}
		}
	case req.Read.MinIndex > 0:
		b.asks <- struct{}{}
		<-ctx.Done()
		return &wire.Response{Code: wire.Unknown, Err: "gone"}
	}
	return b.fake.Do(ctx, req)
}

func (b *busy) As(string) endpoint.Agent { return b }

// When the agent ends, clients that wait for a change get the present state, and a write under way is answered.
func TestClientsGetAnAnswerAtTheEnd(t *testing.T) {
	t.Parallel()
	b := &busy{&fake{resp: &wire.Response{Answer: &catalog.Answer{Index: 7, Value: &catalog.DirEntry{Key: "a"}}}},
		make(chan struct{}), make(chan struct{})}
	s, addr := listen(t, Config{}, b, nil)
	answer := func(text string) func() int {
		c := client(t, addr, text)
		<-b.asks
		return func() int {
			r, err := http.ReadResponse(bufio.NewReader(c), nil)
			require.NoError(t, err)
			return r.StatusCode
		}
	}
	waits := answer("GET /v1/kv/a?index=7 HTTP/1.1\r\nHost: x\r\n\r\n")
	writes := answer("PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nv")
	closed := make(chan error)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		closed <- s.Close(ctx)
	}()
	require.Equal(t, http.StatusOK, waits())
	close(b.may)
	require.Equal(t, http.StatusOK, writes())
	require.NoError(t, <-closed)
}

// Browsers and pools of connections open spare ones. net/http would wait five seconds for their first requests.
func TestAnUnusedConnectionDoesNotDelayClose(t *testing.T) {
	t.Parallel()
	s, addr := listen(t, Config{}, &lockFake{}, unhurried)
	client(t, addr, "")
	require.Equal(t, http.StatusOK, status1(t, client(t, addr, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")), "both are accepted")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	require.NoError(t, s.Close(ctx))
}
