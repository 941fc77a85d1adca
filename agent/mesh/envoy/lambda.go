package envoy

import (
	"errors"
	"strings"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	lambda "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/aws_lambda/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

const lambdaExtension = "builtin/aws/lambda"

// functions leads calls to upstreams that are functions at AWS there.
func (b *builder) functions() {
	for _, u := range b.Upstreams {
		if u.Chain == nil {
			continue
		}
		for i := range u.Chain.EnvoyExtensions {
			if x := &u.Chain.EnvoyExtensions[i]; x.Name == lambdaExtension {
				b.note(b.function(u, x), "the extension %s of %s", x.Name, u.DestinationName)
				break
			}
		}
	}
}

func isARN(text string) bool { return strings.HasPrefix(text, "arn:") && strings.Count(text, ":") >= 6 }

func (b *builder) function(u *state.Upstream, x *entry.EnvoyExtension) error {
	var a struct {
		common
		ARN, Region, InvocationMode string
		PayloadPassthrough          bool
	}
	if err := b.arguments(&extension{EnvoyExtension: x}, &a); err != nil {
		return err
	}
	if a.ARN == "" {
		return errors.New("it needs the argument ARN")
	}
	if parts := strings.Split(a.ARN, ":"); a.Region == "" && len(parts) > 3 {
		a.Region = parts[3]
	}
	if b.strict && !x.Required && (a.Region == "" || !isARN(a.ARN)) {
		return nil // Consul stores it too. Proxies log it, and do without the function.
	}
	t := u.Chain.Targets[startTarget(u.Chain)]
	if a.Region == "" || t == nil {
		return errors.New("the function's region or target cannot be determined")
	}
	f := &lambda.Config{Arn: a.ARN, PayloadPassthrough: a.PayloadPassthrough}
	if strings.EqualFold(a.InvocationMode, "asynchronous") {
		f.InvocationMode = lambda.Config_ASYNCHRONOUS
	}

	host := "lambda." + a.Region + ".amazonaws.com"
	c := b.fixedCluster(clusterName(u.Chain, t), address(host, 443), "")
	c.ClusterDiscoveryType = &cluster.Cluster_Type{Type: cluster.Cluster_LOGICAL_DNS}
	c.DnsLookupFamily = b.families(cluster.Cluster_V4_ONLY)
	var err error
	if c.TransportSocket, err = b.toServer(host, nil); err != nil {
		return err
	}
	c.Metadata = &core.Metadata{FilterMetadata: map[string]*structpb.Struct{"com.amazonaws.lambda": {
		Fields: map[string]*structpb.Value{"egress_gateway": structpb.NewBoolValue(true)}}}}
	b.add(c)
	delete(b.out[TypeURL(&endpoint.ClusterLoadAssignment{})], c.Name)

	calls := &extension{EnvoyExtension: x, common: common{ListenerType: "outbound"}}
	return b.eachChain(calls, func(c *listener.FilterChain) (fits bool, err error) {
		m, at := manager(c)
		if m == nil || b.requestFilters[c.Filters[at]] != u {
			return false, nil
		}
		m.StripPortMode = &hcm.HttpConnectionManager_StripAnyHostPort{StripAnyHostPort: true}
		m.HttpFilters, err = put(m.HttpFilters, b.filter("envoy.filters.http.aws_lambda", f),
			position{}.or("envoy.filters.http.router"))
		c.Filters[at] = b.network(c.Filters[at].Name, m)
		return true, err
	})
}
