package envoy

import (
	"cmp"
	"slices"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	limit "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/catalog/entry"
)

const rateLimit = "envoy.filters.http.local_ratelimit"

// throttle bounds the requests that the service gets, as its service-defaults say. Paths with limits of their own get
// routes of their own.
func (b *builder) throttle(to *route.RouteConfiguration, filters []*hcm.HttpFilter) []*hcm.HttpFilter {
	if b.RateLimits == nil {
		return filters
	}
	usual, host := &b.RateLimits.InstanceLevel, to.VirtualHosts[0]
	var own []*route.Route
	for _, r := range usual.Routes {
		one := &route.Route{Match: pathForm(&r), Action: host.Routes[0].Action, TypedPerFilterConfig: map[string]*anypb.Any{
			rateLimit: b.pack(bucket(cmp.Or(r.RequestsPerSecond, usual.RequestsPerSecond),
				cmp.Or(r.RequestsMaxBurst, usual.RequestsMaxBurst)))}}
		own = append(own, one)
	}
	host.Routes = slices.Concat(own, host.Routes)
	return append(filters, b.filter(rateLimit, bucket(usual.RequestsPerSecond, usual.RequestsMaxBurst)))
}

func pathForm(r *entry.RouteRateLimit) *route.RouteMatch {
	switch {
	case r.PathExact != "":
		return &route.RouteMatch{PathSpecifier: &route.RouteMatch_Path{Path: r.PathExact}}
	case r.PathPrefix != "":
		return &route.RouteMatch{PathSpecifier: &route.RouteMatch_Prefix{Prefix: r.PathPrefix}}
	}
	return &route.RouteMatch{PathSpecifier: &route.RouteMatch_SafeRegex{SafeRegex: regex(r.PathRegex)}}
}

// bucket lets so many requests of a second through. Without a burst, those of a second may come at once.
func bucket(perSecond, burst int) *limit.LocalRateLimit {
	l := &limit.LocalRateLimit{StatPrefix: "http_local_rate_limiter"}
	if perSecond <= 0 {
		return l
	}
	always := &core.RuntimeFractionalPercent{DefaultValue: &types.FractionalPercent{Numerator: 100}}
	l.FilterEnabled, l.FilterEnforced = always, always
	l.TokenBucket = &types.TokenBucket{MaxTokens: uint32(cmp.Or(burst, perSecond)),
		TokensPerFill: wrapperspb.UInt32(uint32(perSecond)), FillInterval: durationpb.New(time.Second)}
	return l
}
