package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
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
type buggy struct{ endpoint.Agent }

func (b buggy) As(string) endpoint.Agent                       { return b }
func (buggy) Token() string                                    { return "" }
func (buggy) PermissionsKey(context.Context) (string, error)   { return "", nil }
func (buggy) Do(context.Context, *wire.Request) *wire.Response { panic("a planted bug") }

// newBuggy returns a server with that bug, and the errors that it logs.
func newBuggy(t *testing.T) (*lot, *lockedBuffer) {
	log := &lockedBuffer{}
	return newLot(t, Config{Config: inDC1}, false, func(s *Server) {
		s.api = endpoint.New(s.ctx, s.cfg.Config, buggy{}, hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Error}))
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
			require.Equal(t, endpoint.ErrPanic.Text, body)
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
	require.Equal(t, endpoint.ErrPanic.Text, e.Error)
	require.NotZero(t, log.count("a planted bug"))
}

// The text of an error must not pass for the end of a response.
func TestPanicAfterTheResponseHasBegun(t *testing.T) {
	t.Parallel()
	l, log := newBuggy(t)
	x := exchangeOf(l.Server, httptest.NewRecorder(), "/v1/snapshot")
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		defer l.abortOnPanic(x.r)
		_ = x.sendDownload(endpoint.Download{Write: func(w io.Writer) error {
			_, _ = io.WriteString(w, "a part")
			panic("a planted bug")
		}})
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

func TestAFailedDownloadDoesNotLookComplete(t *testing.T) {
	t.Parallel()
	x := exchangeOf(New(Config{}, &fake{}, unforgiving()), httptest.NewRecorder(), "/v1/snapshot")
	require.Equal(t, errGone, x.sendDownload(endpoint.Download{Write: func(io.Writer) error { return errGone }}))
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		_ = x.sendDownload(endpoint.Download{Write: func(w io.Writer) error {
			_, _ = io.WriteString(w, "a part")
			return errGone
		}})
	})
}
