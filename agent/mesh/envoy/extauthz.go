package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpauthz "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	networkauthz "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/ext_authz/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"concord/catalog/entry"
)

// server is one that an extension calls: a service that the proxy has as an upstream, or a process beside the proxy.
type server struct {
	Service service
	URI     string
	Timeout *time.Duration
}

// within is how long an answer may take.
func (s *server) within() *durationpb.Duration {
	if s.Timeout == nil || *s.Timeout < 0 {
		return durationpb.New(time.Second)
	}
	return durationpb.New(*s.Timeout)
}

// grpcServer is one that speaks gRPC.
type grpcServer struct {
	Target          server
	Authority       string
	InitialMetadata []header
}

type header struct{ Key, Value string }

// sent are headers for a server that an extension calls.
func (b *builder) sent(headers []header) (all []*core.HeaderValue, err error) {
	for _, h := range headers {
		value, wrong := formatted(h.Value, inExtension)
		if wrong != nil && b.strict {
			err = cmp.Or(err, fmt.Errorf("the value of the header %q: %w", h.Key, wrong))
		}
		all = append(all, &core.HeaderValue{Key: h.Key, Value: value})
	}
	return all, err
}

// reachServer returns the cluster of a server. One beside the proxy gets a cluster of its own, with the name local.
func (b *builder) reachServer(s *server, local string, grpc bool) (string, error) {
	if name := s.Service.Name; name != "" {
		if u := b.serverUpstream(name); u != nil {
			if t := u.Chain.Targets[startTarget(u.Chain)]; t != nil {
				return b.speakingGRPC(clusterName(u.Chain, t), grpc && !entry.SpeaksHTTP(u.Chain.Protocol)), nil
			}
		}
		return "", errors.New("the service " + strconv.Quote(name) + " is not an upstream of the proxy")
	}
	host, port, err := net.SplitHostPort(s.URI)
	if err != nil {
		return "", err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return "", err
	}
	if !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, host) {
		return "", errors.New(host + " is not a loopback address")
	}
	c := b.fixedCluster(local, address(host, int(n)), "")
	if !isIP(host) {
		tryEachAddress(c)
	}
	b.add(c)
	return b.speakingGRPC(local, grpc), nil
}

// speakingGRPC has a cluster speak HTTP/2, if it is to, and returns its name.
func (b *builder) speakingGRPC(name string, grpc bool) string {
	if c, ok := b.out[TypeURL(&cluster.Cluster{})][name].(*cluster.Cluster); ok && grpc {
		b.speakHTTP2(c)
	}
	return name
}

// callGRPC is how an Envoy calls a server that speaks gRPC.
func (b *builder) callGRPC(s *grpcServer, local string) (*core.GrpcService, error) {
	name, err := b.reachServer(&s.Target, local, true)
	if err != nil {
		return nil, err
	}
	metadata, err := b.sent(s.InitialMetadata)
	return &core.GrpcService{Timeout: s.Target.within(), InitialMetadata: metadata,
		TargetSpecifier: &core.GrpcService_EnvoyGrpc_{
			EnvoyGrpc: &core.GrpcService_EnvoyGrpc{ClusterName: name, Authority: s.Authority}}}, err
}

// texts match one or another form of a text.
type texts []struct {
	Exact, Prefix, Suffix, Contains, SafeRegex string
	IgnoreCase                                 bool
}

func (t texts) list() *matcher.ListStringMatcher {
	if len(t) == 0 {
		return nil
	}
	l := &matcher.ListStringMatcher{}
	for _, one := range t {
		m := &matcher.StringMatcher{IgnoreCase: one.IgnoreCase}
		switch {
		case one.Prefix != "":
			m.MatchPattern = &matcher.StringMatcher_Prefix{Prefix: one.Prefix}
		case one.Suffix != "":
			m.MatchPattern = &matcher.StringMatcher_Suffix{Suffix: one.Suffix}
		case one.Contains != "":
			m.MatchPattern = &matcher.StringMatcher_Contains{Contains: one.Contains}
		case one.SafeRegex != "":
			m.MatchPattern = &matcher.StringMatcher_SafeRegex{SafeRegex: regex(one.SafeRegex)}
		default:
			m.MatchPattern = &matcher.StringMatcher_Exact{Exact: one.Exact}
		}
		l.Patterns = append(l.Patterns, m)
	}
	return l
}

// decider is a server that decides about requests and connections.
type decider struct {
	GRPCService *grpcServer
	HTTPService *struct {
		Target               server
		PathPrefix           string
		AuthorizationRequest struct {
			AllowedHeaders texts
			HeadersToAdd   []header
		}
		AuthorizationResponse struct {
			AllowedUpstreamHeaders, AllowedUpstreamHeadersToAppend, AllowedClientHeaders, AllowedClientHeadersOnSuccess,
			DynamicMetadataFromHeaders texts
		}
	}
	StatPrefix                 string
	BootstrapMetadataLabelsKey string
	ClearRouteCache            bool
	IncludePeerCertificate     bool
	MetadataContextNamespaces  []string
	StatusOnError              int32
	WithRequestBody            *struct {
		MaxRequestBytes                  uint32
		AllowPartialMessage, PackAsBytes bool
	}
}

const authzFilter = "envoy.filters.http.ext_authz"

// askOutside has a server decide about each request, or each connection if the service does not speak HTTP.
func (b *builder) askOutside(x *extension) error {
	const local = "local_ext_authz"
	var a struct {
		common
		Config decider
	}
	if err := b.arguments(x, &a); err != nil {
		return err
	}
	d := &a.Config
	f := &httpauthz.ExtAuthz{TransportApiVersion: core.ApiVersion_V3, FailureModeAllow: !x.Required,
		StatPrefix: cmp.Or(d.StatPrefix, "response"), BootstrapMetadataLabelsKey: d.BootstrapMetadataLabelsKey,
		ClearRouteCache: d.ClearRouteCache, IncludePeerCertificate: d.IncludePeerCertificate,
		MetadataContextNamespaces: append([]string{"consul"}, d.MetadataContextNamespaces...)}
	if d.StatusOnError != 0 {
		f.StatusOnError = &types.HttpStatus{Code: types.StatusCode(d.StatusOnError)}
	}
	if body := d.WithRequestBody; body != nil {
		f.WithRequestBody = &httpauthz.BufferSettings{MaxRequestBytes: body.MaxRequestBytes,
			AllowPartialMessage: body.AllowPartialMessage, PackAsBytes: body.PackAsBytes}
	}
	switch {
	case d.GRPCService != nil:
		s, err := b.callGRPC(d.GRPCService, local)
		if err != nil {
			return err
		}
		f.Services = &httpauthz.ExtAuthz_GrpcService{GrpcService: s}
		if !b.asksUsually() { // and no route can ask for connections
			return b.insert(x, b.filter(authzFilter, f), nil, "")
		}
		return b.insert(x, b.filter(authzFilter, f), b.network("envoy.filters.network.ext_authz",
			&networkauthz.ExtAuthz{StatPrefix: f.StatPrefix, GrpcService: s, FailureModeAllow: f.FailureModeAllow,
				TransportApiVersion: f.TransportApiVersion, IncludePeerCertificate: f.IncludePeerCertificate}), "")
	case d.HTTPService != nil:
		h := d.HTTPService
		name, err := b.reachServer(&h.Target, local, false)
		if err != nil {
			return err
		}
		q, r := &h.AuthorizationRequest, &h.AuthorizationResponse
		f.AllowedHeaders = q.AllowedHeaders.list()
		s := &httpauthz.HttpService{PathPrefix: h.PathPrefix, ServerUri: &core.HttpUri{Uri: name,
			HttpUpstreamType: &core.HttpUri_Cluster{Cluster: name}, Timeout: h.Target.within()}}
		headers, err := b.sent(q.HeadersToAdd)
		if err != nil {
			return err
		}
		if len(headers) > 0 {
			s.AuthorizationRequest = &httpauthz.AuthorizationRequest{HeadersToAdd: headers}
		}
		answer := &httpauthz.AuthorizationResponse{
			AllowedUpstreamHeaders:         r.AllowedUpstreamHeaders.list(),
			AllowedUpstreamHeadersToAppend: r.AllowedUpstreamHeadersToAppend.list(),
			AllowedClientHeaders:           r.AllowedClientHeaders.list(),
			AllowedClientHeadersOnSuccess:  r.AllowedClientHeadersOnSuccess.list(),
			DynamicMetadataFromHeaders:     r.DynamicMetadataFromHeaders.list()}
		if proto.Size(answer) > 0 {
			s.AuthorizationResponse = answer
		}
		f.Services = &httpauthz.ExtAuthz_HttpService{HttpService: s}
		return b.insert(x, b.filter(authzFilter, f), nil, "")
	}
	return errors.New("it has neither a GrpcService nor an HttpService")
}
