// Package tracing sends the paths of requests to an OpenTelemetry collector: a span for each request over HTTP, with a
// span for each of its stages at the agents of the cluster. Only routes are in them, neither names nor values.
package tracing

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"concord/agent/internal/webclient"
	"concord/agent/wire"
	"concord/internal/loglimit"
)

// Config says who gets which paths.
type Config struct {
	// Endpoint is the URL of a collector that takes OTLP over HTTP; empty: there is none.
	Endpoint string
	// Ratio is which part of all requests is traced, from 0 to 1. A client that sends a traceparent decides for itself.
	Ratio float64
	// Node, Datacenter and Version describe this agent.
	Node, Datacenter, Version string
}

// Validate returns an error if the configuration cannot work.
func (c Config) Validate() error {
	u, err := url.Parse(c.Endpoint)
	switch {
	case c.Endpoint == "":
		return nil
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("telemetry.otlp_endpoint must be a URL, such as http://127.0.0.1:4318")
	case !(c.Ratio >= 0 && c.Ratio <= 1):
		return errors.New("telemetry.otlp_ratio must be from 0 to 1")
	}
	return nil
}

// Tracer sends paths. Requests never wait for it: if the collector is slow, paths are lost.
type Tracer struct {
	provider *sdktrace.TracerProvider
	tracer   trace.Tracer
}

// closing is how long the last paths may take to get to the collector.
const closing = 2 * time.Second

// Open returns a tracer, which connects when it has something to send.
func Open(c Config, dial webclient.Dial, log hclog.Logger) (*Tracer, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	web, err := newClient(c.Endpoint, dial)
	if err != nil {
		return nil, err
	}
	lines := loglimit.New(log)
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		lines.Warn("agent: failed to export some traces to the collector", "error", err)
	}))
	to, err := otlptrace.New(context.Background(), newCollector(c.Endpoint, otlptracehttp.WithHTTPClient(web)))
	if err != nil {
		return nil, err
	}
	p := sdktrace.NewTracerProvider(sdktrace.WithBatcher(to),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(c.Ratio))),
		sdktrace.WithResource(resource.NewSchemaless(attribute.String("service.name", "concord"),
			attribute.String("service.instance.id", c.Node), attribute.String("service.version", c.Version),
			attribute.String("concord.datacenter", c.Datacenter))))
	return &Tracer{p, p.Tracer("concord")}, nil
}

// collector sends to a URL, or to the usual path below it. Some operators write the whole URL, and others the base URL
// that their vendor names. Only the collector knows which one it is.
type collector struct {
	otlptrace.Client // the one that works
	other            otlptrace.Client
}

// usualPath is where collectors take paths, below their base URL.
const usualPath = "/v1/traces"

func newCollector(endpoint string, web otlptracehttp.Option) otlptrace.Client {
	u, err := url.Parse(endpoint)
	whole := otlptracehttp.NewClient(otlptracehttp.WithEndpointURL(endpoint), web)
	if err != nil || strings.HasSuffix(u.Path, usualPath) {
		return whole
	}
	below := otlptracehttp.NewClient(otlptracehttp.WithEndpointURL(u.JoinPath(usualPath).String()), web)
	if strings.Trim(u.Path, "/") == "" {
		return below
	}
	return &collector{whole, below}
}

func (c *collector) Start(ctx context.Context) error {
	return errors.Join(c.Client.Start(ctx), c.other.Start(ctx))
}

func (c *collector) Stop(ctx context.Context) error {
	return errors.Join(c.Client.Stop(ctx), c.other.Stop(ctx))
}

// UploadTraces is called by one goroutine at a time.
func (c *collector) UploadTraces(ctx context.Context, paths []*tracepb.ResourceSpans) error {
	err := c.Client.UploadTraces(ctx, paths)
	if err != nil && c.other.UploadTraces(ctx, paths) == nil {
		c.Client, c.other = c.other, c.Client
		return nil
	}
	return err
}

// Close sends what waits.
func (t *Tracer) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closing)
	defer cancel()
	return t.provider.Shutdown(ctx)
}

// Begin begins the span of a request. The function that it returns ends it; nil: this request is not traced.
func (t *Tracer) Begin(h http.Header, method, route string) (end func(status int, path []wire.Span)) {
	ctx := propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(h))
	begun := time.Now()
	ctx, span := t.tracer.Start(ctx, method+" "+route, trace.WithSpanKind(trace.SpanKindServer),
		trace.WithTimestamp(begun),
		trace.WithAttributes(attribute.String("http.request.method", method), attribute.String("http.route", route)))
	if !span.IsRecording() {
		return nil
	}
	return func(status int, path []wire.Span) {
		for _, s := range path {
			_, stage := t.tracer.Start(ctx, s.Stage, trace.WithTimestamp(begun.Add(s.Start)),
				trace.WithAttributes(attribute.String("concord.node", s.Node)))
			stage.End(trace.WithTimestamp(begun.Add(s.Start + s.Took)))
		}
		span.SetAttributes(attribute.Int("http.response.status_code", status))
		if status >= http.StatusInternalServerError {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}
