package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	accesslog "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	grpclog "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/grpc/v3"
	otellog "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/open_telemetry/v3"
	tcp "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	otel "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// collector is a server that takes access logs as OpenTelemetry has them.
type collector struct {
	LogName                 string
	GRPCService             *grpcServer
	BufferFlushInterval     *time.Duration
	BufferSizeBytes         *uint32
	FilterStateObjectsToLog []string
	RetryPolicy             *retries
	Body                    any
	Attributes              map[string]any
	ResourceAttributes      map[string]any
}

// logToCollector sends a record of each request or connection to a collector.
func (b *builder) logToCollector(x *extension) error {
	var a struct {
		common
		Config collector
	}
	if err := b.arguments(x, &a); err != nil {
		return err
	}
	c := &a.Config
	if c.GRPCService == nil {
		return errors.New("it has no GrpcService")
	}
	to, err := b.callGRPC(c.GRPCService, "local_otel_access_logging")
	if err != nil {
		return err
	}
	common := &grpclog.CommonGrpcAccessLogConfig{GrpcService: to, TransportApiVersion: core.ApiVersion_V3,
		LogName:                 cmp.Or(c.LogName, strings.ToLower(cmp.Or(x.ListenerType, "inbound"))),
		FilterStateObjectsToLog: c.FilterStateObjectsToLog, GrpcStreamRetryPolicy: c.RetryPolicy.policy()}
	if c.BufferFlushInterval != nil && *c.BufferFlushInterval > 0 {
		common.BufferFlushInterval = durationpb.New(*c.BufferFlushInterval)
	}
	if c.BufferSizeBytes != nil {
		common.BufferSizeBytes = wrapperspb.UInt32(*c.BufferSizeBytes)
	}
	body, wrongBody := formattedValues(c.Body, inExtension)
	attributes, wrongAttributes := formattedValues(c.Attributes, inExtension)
	if err := errors.Join(wrongBody, wrongAttributes); err != nil && b.strict {
		return err
	}
	//lint:ignore SA1019 older Envoys do not know the fields that replace CommonConfig
	log := &otellog.OpenTelemetryAccessLogConfig{CommonConfig: common, Attributes: pairs(attributes.(map[string]any)),
		ResourceAttributes: pairs(c.ResourceAttributes)}
	if body != nil {
		log.Body = value(body)
	}
	one := &accesslog.AccessLog{Name: "envoy.access_loggers.open_telemetry",
		ConfigType: &accesslog.AccessLog_TypedConfig{TypedConfig: b.pack(log)}}
	return b.eachChain(x, func(c *listener.FilterChain) (fits bool, err error) {
		if m, at := manager(c); m != nil {
			m.AccessLog = append(m.AccessLog, one)
			c.Filters[at] = b.network(c.Filters[at].Name, m)
			return true, nil
		}
		for i, f := range c.Filters {
			if p := (&tcp.TcpProxy{}); f.GetTypedConfig().MessageIs(p) && f.GetTypedConfig().UnmarshalTo(p) == nil {
				p.AccessLog = append(p.AccessLog, one)
				c.Filters[i], fits = b.network(f.Name, p), true
			}
		}
		return fits, nil
	})
}

// pairs are the attributes of a record.
func pairs(of map[string]any) *otel.KeyValueList {
	if len(of) == 0 {
		return nil
	}
	l := &otel.KeyValueList{}
	for _, key := range slices.Sorted(maps.Keys(of)) {
		l.Values = append(l.Values, &otel.KeyValue{Key: key, Value: value(of[key])})
	}
	return l
}

func value(v any) *otel.AnyValue {
	switch v := v.(type) {
	case bool:
		return &otel.AnyValue{Value: &otel.AnyValue_BoolValue{BoolValue: v}}
	case int:
		return &otel.AnyValue{Value: &otel.AnyValue_IntValue{IntValue: int64(v)}}
	case float64:
		return &otel.AnyValue{Value: &otel.AnyValue_DoubleValue{DoubleValue: v}}
	}
	return &otel.AnyValue{Value: &otel.AnyValue_StringValue{StringValue: fmt.Sprint(v)}}
}
