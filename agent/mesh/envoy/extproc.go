package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	extproc "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/catalog"
	"concord/catalog/entry"
)

// processor is a server that reads and changes requests and responses.
type processor struct {
	GRPCService *grpcServer
	HTTPService *struct {
		Target server
		Path   string
	}
	StatPrefix       string
	FailureModeAllow bool
	RouteCacheAction string
	MessageTimeout   *time.Duration
	Processing       *entry.Processing
}

// processorFilter is the name by which routes know the filter of a processor.
func processorFilter(prefix string) string {
	return strings.TrimSuffix("envoy.filters.http.ext_proc/"+prefix, "/")
}

// processOutside has a processor see each request.
func (b *builder) processOutside(x *extension) error {
	var a struct {
		common
		Config processor
	}
	if err := cmp.Or(b.arguments(x, &a), b.missing("ProxyType", x.ProxyType)); err != nil {
		return err
	}
	if kind := b.Registration.Kind; kind != catalog.KindProxy && kind != catalog.KindAPIGateway {
		return errors.New("its ProxyType must be connect-proxy or api-gateway")
	}
	p := &a.Config
	f, err := b.callProcessor(p)
	if err != nil {
		return err
	}
	request, response := p.Processing.Parts()
	held := max(request.MaxBodyBytes, response.MaxBodyBytes)
	if min(request.MaxBodyBytes, response.MaxBodyBytes) < 0 || held > math.MaxInt32 {
		return fmt.Errorf("MaxBodyBytes must be between 0 and %d", math.MaxInt32)
	}
	for _, l := range b.listenersFor(x) {
		if err := b.prepareFor(l, processorFilter(p.StatPrefix), uint32(held)); err != nil {
			return err
		}
	}
	return b.insert(x, b.filter(processorFilter(p.StatPrefix), f), nil, "")
}

// prepareFor tells why a listener cannot have the filter of a processor. Else it has the listener hold so many bytes of
// a body; 0: as many as before. Envoy holds as much as it reads ahead of a connection, or of a stream in HTTP/2.
func (b *builder) prepareFor(l *listener.Listener, filter string, held uint32) error {
	const leastWindow = 1<<16 - 1
	for _, c := range append(slices.Clone(l.FilterChains), cmp.Or(l.DefaultFilterChain, &listener.FilterChain{})) {
		m, at := manager(c)
		if slices.ContainsFunc(m.GetHttpFilters(), func(f *hcm.HttpFilter) bool { return f.Name == filter }) {
			return errors.New("another processor has the same StatPrefix: give each one its own")
		}
		if m == nil || held == 0 {
			continue
		}
		most := max(held, l.PerConnectionBufferLimitBytes.GetValue())
		l.PerConnectionBufferLimitBytes = wrapperspb.UInt32(most)
		m.Http2ProtocolOptions = cmp.Or(m.Http2ProtocolOptions, &core.Http2ProtocolOptions{})
		m.Http2ProtocolOptions.InitialStreamWindowSize = wrapperspb.UInt32(max(most, leastWindow))
		c.Filters[at] = b.network(c.Filters[at].Name, m)
	}
	return nil
}

// callProcessor is how an Envoy calls a processor.
func (b *builder) callProcessor(p *processor) (f *extproc.ExternalProcessor, err error) {
	action, known := extproc.ExternalProcessor_RouteCacheAction_value[cmp.Or(p.RouteCacheAction, "DEFAULT")]
	if !known {
		return nil, errors.New("its RouteCacheAction must be DEFAULT, CLEAR or RETAIN")
	}
	f = &extproc.ExternalProcessor{StatPrefix: p.StatPrefix, FailureModeAllow: p.FailureModeAllow,
		RouteCacheAction: extproc.ExternalProcessor_RouteCacheAction(action)}
	if p.MessageTimeout != nil && *p.MessageTimeout != 0 { // with 0, each message would time out at once
		f.MessageTimeout = durationpb.New(*p.MessageTimeout)
	}
	if f.ProcessingMode, err = p.mode(nil); err != nil {
		return nil, err
	}
	local, usual := strings.TrimSuffix("local_ext_proc_"+p.StatPrefix, "_"), usualTimeout
	switch g, h := p.GRPCService, p.HTTPService; {
	case (g == nil) == (h == nil):
		return nil, errors.New("it needs either a GrpcService or an HttpService")
	case g != nil:
		if f.GrpcService, err = b.callGRPC(g, local); err == nil {
			// The time is for connecting. As that of the call it would end each request that takes longer.
			f.GrpcService.Timeout = nil
			b.connectWithin(local, cmp.Or(g.Target.Timeout, &usual))
		}
		return f, err
	case h.Path != "" && !strings.HasPrefix(h.Path, "/"):
		return nil, errors.New("its Path does not begin with /")
	default:
		name, err := b.reachServer(&h.Target, local, false)
		f.HttpService = &extproc.ExtProcHttpService{HttpService: &core.HttpService{HttpUri: &core.HttpUri{
			Uri:              "http://" + cmp.Or(h.Target.Service.Name, h.Target.URI) + cmp.Or(h.Path, "/"),
			HttpUpstreamType: &core.HttpUri_Cluster{Cluster: name},
			Timeout:          durationpb.New(*cmp.Or(h.Target.Timeout, &usual))}}}
		return f, err
	}
}

// connectWithin bounds how long a cluster may take to connect, if there is one of that name.
func (b *builder) connectWithin(name string, limit *time.Duration) {
	if c, ok := b.out[TypeURL(&cluster.Cluster{})][name].(*cluster.Cluster); ok && *limit != 0 {
		c.ConnectTimeout = durationpb.New(*limit)
	}
}

// mode says which parts a processor gets: those that a rule names, or else its own settings, or else the headers of
// requests.
func (p *processor) mode(rule *entry.Processing) (*extproc.ProcessingMode, error) {
	if err := p.Processing.Check(); err != nil {
		return nil, err
	}
	headers := func(modes ...string) extproc.ProcessingMode_HeaderSendMode {
		return extproc.ProcessingMode_HeaderSendMode(extproc.ProcessingMode_HeaderSendMode_value[cmp.Or(modes...)])
	}
	body := func(modes ...string) extproc.ProcessingMode_BodySendMode { // SKIP has no number, which stands for none
		return extproc.ProcessingMode_BodySendMode(extproc.ProcessingMode_BodySendMode_value[cmp.Or(modes...)])
	}
	q, r := rule.Parts()
	request, response := p.Processing.Parts()
	m := &extproc.ProcessingMode{
		RequestHeaderMode:   headers(q.HeadersMode, request.HeadersMode, "SEND"),
		RequestBodyMode:     body(q.BodyMode, request.BodyMode),
		RequestTrailerMode:  headers(q.TrailersMode, request.TrailersMode, "SKIP"),
		ResponseHeaderMode:  headers(r.HeadersMode, response.HeadersMode, "SKIP"),
		ResponseBodyMode:    body(r.BodyMode, response.BodyMode),
		ResponseTrailerMode: headers(r.TrailersMode, response.TrailersMode, "SKIP")}
	const send, none = extproc.ProcessingMode_SEND, extproc.ProcessingMode_NONE
	if p.HTTPService != nil && (m.RequestBodyMode != none || m.ResponseBodyMode != none ||
		m.RequestTrailerMode == send || m.ResponseTrailerMode == send) {
		return nil, errors.New("an HttpService gets headers only: use a GrpcService for bodies and trailers")
	}
	return m, nil
}
