package daemon

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	httpapi "concord/agent/api/http"
	"concord/agent/wire"
	"concord/catalog"
)

func errorsTo(out *bytes.Buffer) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Output: out, Level: hclog.Error})
}

func TestPanicEndsOneRequest(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	a := &Agent{limits: newLimits(Config{Log: errorsTo(&log)})} // it has no runner, so each request panics
	resp := a.Do(t.Context(), &wire.Request{Read: &wire.Read{Query: &catalog.RootsQuery{}}})
	require.Equal(t, wire.Panicked(), resp)
	require.Contains(t, log.String(), "agent: panic in a request")
}

// A watch calls the API without net/http, which would otherwise recover.
func TestPanicEndsOneRequestOfAWatch(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	var buggy struct{ endpoint.Backend } // each of its methods panics
	server := httpapi.New(httpapi.Config{Debug: true}, buggy, errorsTo(&log))
	w := &watches{agent: &Agent{http: &httpAPI{server: server}}}
	answer, err := w.ask(t.Context(), "/v1/kv/a", nil, "")
	require.NoError(t, err)
	require.Equal(t, 500, answer.Status)
	_, err = w.ask(t.Context(), "/debug/pprof/", nil, "") // no route's handler serves this path
	require.ErrorContains(t, err, "did not complete its response")
	require.Equal(t, 2, bytes.Count(log.Bytes(), []byte("http: panic in a handler")))
}
