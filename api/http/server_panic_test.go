package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/internal/loglimit"
	"concord/wire"
)

// unforgiving returns a log that panics again when a panic is logged, so that no test overlooks one.
func unforgiving() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Output: repanic{}, Level: hclog.Error})
}

type repanic struct{}

func (repanic) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("http: panic in")) {
		os.Stderr.Write(line) // the server may replace the value of the next panic
		panic(string(line))
	}
	return len(line), nil
}

// buggy has a bug below every handler that asks the servers.
type buggy struct{ Agent }

func (b buggy) As(string) Agent                                { return b }
func (buggy) Token() string                                    { return "" }
func (buggy) Sees(context.Context) (string, error)             { return "", nil }
func (buggy) Do(context.Context, *wire.Request) *wire.Response { panic("a planted bug") }

// newBuggy returns a server with that bug, and the errors that it logs.
func newBuggy(t *testing.T) (*lot, *lockedBuffer) {
	log := &lockedBuffer{}
	return newLot(t, Config{Datacenter: "dc1"}, false, func(s *Server) {
		s.backend, s.conns.log = buggy{}, loglimit.New(hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Error}))
	}), log
}

func TestPanicEndsOneRequest(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]string{
		"plain":    "/v1/kv/a?token=secret",
		"parked":   watchKey,
		"cached":   "/v1/health/service/web?cached",
		"combined": "/v1/internal/ui/service-topology/web?kind=&index=9",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, log := newBuggy(t)
			a := l.ask(getting(path))
			resp, body := a.response()
			require.Equal(t, http.StatusInternalServerError, resp.StatusCode)
			require.Equal(t, errPanic.text, body)
			require.NotZero(t, log.count("a planted bug"))
			require.NotZero(t, log.count("buggy.Do"), "the stack shows the place")
			require.Zero(t, log.count("secret"))
			a.send(getting("/robots.txt"))
			require.Equal(t, robots, a.body())
		})
	}
}

func TestPanicInAStream(t *testing.T) {
	t.Parallel()
	l, log := newBuggy(t)
	c, err := l.dial()
	require.NoError(t, err)
	defer c.Close()
	e := subscribe(t, c.RemoteAddr().String(), "", "/v1/kv/a").next(t)
	require.Equal(t, http.StatusInternalServerError, e.Status)
	require.Equal(t, errPanic.text, e.Error)
	require.NotZero(t, log.count("a planted bug"))
}

// The text of an error must not pass for the end of a response.
func TestPanicAfterTheResponseHasBegun(t *testing.T) {
	t.Parallel()
	l, log := newBuggy(t)
	r := httptest.NewRequest("GET", "/v1/snapshot", nil)
	q := &request{s: l.Server, w: httptest.NewRecorder(), r: r}
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		defer l.abortOnPanic(r)
		_, _ = q.invoke(func(q *request) (any, error) {
			q.w.Header().Set("Content-Type", "application/x-gzip")
			panic("a planted bug")
		})
	})
	require.Equal(t, 1, log.count("a planted bug"))
}

// panickyWriter has a bug outside the handler, where its result is sent.
type panickyWriter struct{ http.ResponseWriter }

func (panickyWriter) Write([]byte) (int, error) { panic("a planted bug") }

func TestPanicOutsideTheHandler(t *testing.T) {
	t.Parallel()
	l, log := newBuggy(t)
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		l.ServeHTTP(panickyWriter{httptest.NewRecorder()}, httptest.NewRequest("GET", "/robots.txt", nil))
	})
	require.Equal(t, 1, log.count("a planted bug"))
}
