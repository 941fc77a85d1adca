package envoy

import (
	"strings"

	accesslog "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	filelog "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/file/v3"
	streamlog "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stream/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// accessLog writes a line for each connection or request that a filter has passed on.
func (b *builder) accessLog() []*accesslog.AccessLog {
	if !b.Registration.Config.AccessLogs.Enabled {
		return nil
	}
	return []*accesslog.AccessLog{b.logTo("Consul Listener Filter Log", nil)}
}

// listenerLog writes a line for connections that no filter chain of a listener takes.
func (b *builder) listenerLog() []*accesslog.AccessLog {
	if l := &b.Registration.Config.AccessLogs; !l.Enabled || l.DisableListenerLogs {
		return nil
	}
	return []*accesslog.AccessLog{b.logTo("Consul Listener Log", &accesslog.AccessLogFilter{
		FilterSpecifier: &accesslog.AccessLogFilter_ResponseFlagFilter{
			ResponseFlagFilter: &accesslog.ResponseFlagFilter{Flags: []string{"NR"}}}})}
}

func (b *builder) logTo(name string, only *accesslog.AccessLogFilter) *accesslog.AccessLog {
	output := b.logOutput
	if output == nil {
		if output = b.pack(b.logger()); !b.broken { // or else each resource with this log must be dropped
			b.logOutput = output
		}
	}
	return &accesslog.AccessLog{Name: name, Filter: only,
		ConfigType: &accesslog.AccessLog_TypedConfig{TypedConfig: output}}
}

// logger says where the lines of all access logs of the proxy go, and in which format.
func (b *builder) logger() proto.Message {
	l := &b.Registration.Config.AccessLogs
	format := &core.SubstitutionFormatString{}
	if l.TextFormat != "" {
		text, err := formatted(strings.TrimRight(l.TextFormat, "\n")+"\n", inAccessLog)
		b.note(err, "AccessLogs.TextFormat")
		format.Format = &core.SubstitutionFormatString_TextFormatSource{TextFormatSource: inline(text)}
	} else {
		fields, err := l.Fields()
		b.note(err, "AccessLogs.JSONFormat")
		tidy, err := formattedValues(fields, inAccessLog)
		b.note(err, "AccessLogs.JSONFormat")
		values, err := structpb.NewStruct(tidy.(map[string]any))
		b.note(err, "AccessLogs.JSONFormat")
		format.Format = &core.SubstitutionFormatString_JsonFormat{JsonFormat: values}
	}
	switch l.Type {
	case "file":
		return &filelog.FileAccessLog{Path: l.Path, AccessLogFormat: &filelog.FileAccessLog_LogFormat{LogFormat: format}}
	case "stderr":
		return &streamlog.StderrAccessLog{AccessLogFormat: &streamlog.StderrAccessLog_LogFormat{LogFormat: format}}
	default:
		return &streamlog.StdoutAccessLog{AccessLogFormat: &streamlog.StdoutAccessLog_LogFormat{LogFormat: format}}
	}
}
