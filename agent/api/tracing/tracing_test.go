package tracing

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"concord/agent/wire"
)

// collect is a collector that keeps what it gets.
func collect(t *testing.T, path string) (url string, got chan *collectorpb.ExportTraceServiceRequest) {
	got = make(chan *collectorpb.ExportTraceServiceRequest, 8)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body io.Reader = r.Body
		if r.Header.Get("Content-Encoding") == "gzip" {
			body, _ = gzip.NewReader(r.Body)
		}
		p, err := io.ReadAll(body)
		q := &collectorpb.ExportTraceServiceRequest{}
		if r.URL.Path != path {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if err != nil || proto.Unmarshal(p, q) != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		got <- q
	}))
	t.Cleanup(s.Close)
	return s.URL, got
}

// A path becomes spans below that of the client.
func TestPath(t *testing.T) {
	t.Parallel()
	url, got := collect(t, "/v1/traces")
	tracer, err := Open(Config{Endpoint: url, Node: "n1"}, dial, hclog.NewNullLogger())
	require.NoError(t, err)
	require.Nil(t, tracer.Begin(http.Header{}, "GET", "/v1/kv/"), "nobody asked for it")
	of := http.Header{"Traceparent": {"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}}
	end := tracer.Begin(of, "PUT", "/v1/kv/")
	require.NotNil(t, end)
	end(500, []wire.Span{{Node: "n2", Stage: "apply", Start: time.Second, Took: time.Minute}})
	require.NoError(t, tracer.Close())
	spans := (<-got).ResourceSpans[0].ScopeSpans[0].Spans
	require.Len(t, spans, 2)
	apply, all := spans[0], spans[1]
	require.Equal(t, []byte("\x0a\xf7\x65\x19\x16\xcd\x43\xdd\x84\x48\xeb\x21\x1c\x80\x31\x9c"), all.TraceId)
	require.Equal(t, []byte("\xb7\xad\x6b\x71\x69\x20\x33\x31"), all.ParentSpanId)
	require.Equal(t, "PUT /v1/kv/", all.Name)
	require.Equal(t, tracepb.Status_STATUS_CODE_ERROR, all.Status.Code)
	require.Equal(t, all.SpanId, apply.ParentSpanId)
	require.Equal(t, "apply", apply.Name)
	require.EqualValues(t, time.Minute, apply.EndTimeUnixNano-apply.StartTimeUnixNano)
	require.EqualValues(t, time.Second, apply.StartTimeUnixNano-all.StartTimeUnixNano)
}

// Vendors name a base URL with a path. Others may have written the whole one.
func TestBaseURL(t *testing.T) {
	t.Parallel()
	for endpoint, path := range map[string]string{"": "/v1/traces", "/": "/v1/traces", "/otlp": "/otlp/v1/traces", "/otlp/": "/otlp/v1/traces",
		"/mine": "/mine", "/otlp/v1/traces": "/otlp/v1/traces"} {
		url, got := collect(t, path)
		tracer, err := Open(Config{Endpoint: url + endpoint, Ratio: 1}, dial, hclog.NewNullLogger())
		require.NoError(t, err)
		for range 2 {
			tracer.Begin(http.Header{}, "GET", "/v1/kv/")(200, nil)
			require.NoError(t, tracer.provider.ForceFlush(t.Context()))
			require.Len(t, got, 1, endpoint)
			<-got
		}
		require.NoError(t, tracer.Close())
	}
}

func TestRatio(t *testing.T) {
	t.Parallel()
	tracer, err := Open(Config{Endpoint: "http://127.0.0.1:1", Ratio: 1}, dial, hclog.NewNullLogger())
	require.NoError(t, err)
	require.NotNil(t, tracer.Begin(http.Header{}, "GET", "/"))
	off := http.Header{"Traceparent": {"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"}}
	require.Nil(t, tracer.Begin(off, "GET", "/"), "the client decides")
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for endpoint, ok := range map[string]bool{"": true, "http://c:4318": true, "https://c/path": true, "c:4318": false,
		"grpc://c:4317": false} {
		require.Equal(t, ok, Config{Endpoint: endpoint}.Validate() == nil, endpoint)
	}
	require.Error(t, Config{Endpoint: "http://c", Ratio: 2}.Validate())
}
