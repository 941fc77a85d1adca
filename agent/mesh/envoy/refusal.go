package envoy

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	accesslog "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	lambda "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/aws_lambda/v3"
	httpauthz "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	jwt "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
)

// refusals are the reasons why Envoy does not take a resource, with all that is packed in it. The library has most of
// the rules. The others are only in Envoy itself.
func refusals(m proto.Message) []string { return verdicts{}.refusals(m) }

// verdicts remember the refusals of packed parts, because many resources have the same TLS context or access log.
type verdicts map[packedPart][]string

type packedPart struct{ typeURL, value string }

func (known verdicts) refusals(m proto.Message) (all []string) {
	if v, ok := m.(interface{ ValidateAll() error }); ok {
		all = causes(v.ValidateAll())
	}
	eachPart(m, func(part proto.Message) {
		all = append(all, causes(refusal(part))...)
		if packed, ok := part.(*anypb.Any); ok {
			all = append(all, known.ofPacked(packed)...)
		}
	})
	return all
}

func (known verdicts) ofPacked(packed *anypb.Any) []string {
	key := packedPart{packed.TypeUrl, string(packed.Value)}
	if found, ok := known[key]; ok {
		return found
	}
	inner, err := packed.UnmarshalNew()
	if err != nil {
		return []string{fmt.Sprintf("there is no type %q", packed.TypeUrl)}
	}
	found := known.refusals(inner)
	known[key] = found
	return found
}

// causes are the single faults that an error of the library stands for.
func causes(err error) (all []string) {
	switch e := err.(type) {
	case nil:
		return nil
	case interface{ AllErrors() []error }:
		for _, one := range e.AllErrors() {
			all = append(all, causes(one)...)
		}
		return all
	case interface{ Cause() error }:
		if e.Cause() != nil {
			return causes(e.Cause())
		}
	}
	return []string{err.Error()}
}

// refusal is a rule of Envoy itself that a message breaks.
func refusal(part proto.Message) error {
	switch part := part.(type) {
	case *durationpb.Duration:
		if part.AsDuration() < 0 {
			return fmt.Errorf("the duration %v is negative", part.AsDuration())
		}
	case *route.WeightedCluster:
		return weights(part)
	case *cluster.Cluster:
		return discovery(part)
	case *route.RouteAction_RequestMirrorPolicy:
		if part.Cluster == "" && part.ClusterHeader == "" {
			return errors.New("the request_mirror_policies need a cluster")
		}
	case *cluster.OutlierDetection:
		least := 30 * time.Second
		if part.BaseEjectionTime != nil {
			least = part.BaseEjectionTime.AsDuration()
		}
		if part.MaxEjectionTime != nil && part.MaxEjectionTime.AsDuration() < least {
			return fmt.Errorf("the max_ejection_time is less than the base_ejection_time, which is %v", least)
		}
	case *core.TransportSocket:
		return typed(part.GetTypedConfig(), part.Name, "transport socket")
	case *accesslog.AccessLog:
		return typed(part.GetTypedConfig(), part.Name, "access log")
	case *cluster.Cluster_CustomClusterType:
		return typed(part.TypedConfig, part.Name, "cluster_type")
	case *cluster.Cluster_RingHashLbConfig:
		if most := part.MaximumRingSize; most != nil && part.MinimumRingSize.GetValue() > most.Value {
			return errors.New("the minimum ring size is greater than the maximum")
		}
	case *listener.Listener:
		return listenerFault(part)
	case *httpauthz.HttpService:
		if part.PathPrefix != "" && !strings.HasPrefix(part.PathPrefix, "/") {
			return errors.New("the PathPrefix does not begin with /")
		}
	case *httpauthz.AuthorizationRequest:
		for _, h := range part.HeadersToAdd {
			if err := settable(h.Key); err != nil {
				return fmt.Errorf("the header %q: %w", h.Key, err)
			}
		}
	case *core.HeaderValueOption:
		if err := settable(part.Header.GetKey()); err != nil {
			return fmt.Errorf("the header %q: %w", part.Header.GetKey(), err)
		}
	case *core.HeaderValue:
		return format(part.Value, fmt.Sprintf("the header %q", part.Key))
	case *core.SubstitutionFormatString:
		//lint:ignore SA1019 Envoy still reads it
		old := part.GetTextFormat()
		return cmp.Or(format(old, "a format"), format(part.GetTextFormatSource().GetInlineString(), "a format"))
	case *lambda.Config:
		if !isARN(part.Arn) {
			return fmt.Errorf("%q is not the ARN of a function", part.Arn)
		}
	case *jwt.JwtProvider:
		return keySet(part)
	case *tls.TlsCertificate:
		return strength(part)
	case *tls.CertificateValidationContext:
		text, there := part.TrustedCa.GetSpecifier().(*core.DataSource_InlineString)
		if there && text.InlineString != trialRoots && !x509.NewCertPool().AppendCertsFromPEM([]byte(text.InlineString)) {
			return errors.New("the trusted CA contains no PEM certificate")
		}
	}
	return nil
}

// typed tells that an extension of Envoy lacks the object that says which one it is.
func typed(config *anypb.Any, name, what string) error {
	if config.GetTypeUrl() == "" {
		return fmt.Errorf("the %s %q has no typed_config", what, name)
	}
	return nil
}

// format tells what is wrong with a text in which Envoy replaces operators.
func format(text, what string) error {
	if value, err := formatted(text, inLog); err != nil || value != text {
		return fmt.Errorf("%s: %w", what, cmp.Or(err, errors.New("write %% for a percent sign")))
	}
	return nil
}

func weights(w *route.WeightedCluster) error {
	sum := uint64(0)
	for _, c := range w.Clusters {
		sum += uint64(c.Weight.GetValue())
	}
	switch {
	case sum == 0:
		return errors.New("all weights are zero")
	case sum > math.MaxUint32:
		return errors.New("a weight is negative, or the sum of the weights is too large")
	}
	return nil
}

// discovery tells why a cluster does not find or choose its instances in the way that it says.
func discovery(c *cluster.Cluster) error {
	how := c.GetType()
	switch {
	case how == cluster.Cluster_EDS && c.EdsClusterConfig.GetEdsConfig() == nil:
		return errors.New("the type EDS needs an xDS server for its endpoints")
	case how != cluster.Cluster_EDS && c.EdsClusterConfig != nil:
		return errors.New("the eds_cluster_config is for the type EDS only")
	case how == cluster.Cluster_ORIGINAL_DST && c.LbPolicy != cluster.Cluster_CLUSTER_PROVIDED:
		return errors.New("the type ORIGINAL_DST is for transparent proxies only")
	case how != cluster.Cluster_ORIGINAL_DST && c.GetClusterType() == nil &&
		c.LbPolicy == cluster.Cluster_CLUSTER_PROVIDED:
		return errors.New("the lb_policy CLUSTER_PROVIDED is for the type ORIGINAL_DST")
	case c.LbSubsetConfig.GetLocalityWeightAware() && c.CommonLbConfig.GetLocalityWeightedLbConfig() == nil:
		return errors.New("the locality_weight_aware needs a locality_weighted_lb_config")
	case how != cluster.Cluster_STRICT_DNS &&
		c.CommonLbConfig.GetConsistentHashingLbConfig().GetUseHostnameForHashing():
		return errors.New("the use_hostname_for_hashing is for the type STRICT_DNS")
	case how == cluster.Cluster_STATIC && c.GetClusterType() == nil:
		for _, group := range c.LoadAssignment.GetEndpoints() {
			for _, e := range group.LbEndpoints {
				if at := e.GetEndpoint().GetAddress().GetSocketAddress(); at != nil && !isIP(at.Address) {
					return fmt.Errorf("the type STATIC needs IP addresses, and %q is not one", at.Address)
				}
			}
		}
	}
	policies := c.LoadBalancingPolicy.GetPolicies()
	if (c.LoadBalancingPolicy != nil || c.LbPolicy == cluster.Cluster_LOAD_BALANCING_POLICY_CONFIG) &&
		!slices.ContainsFunc(policies, func(p *cluster.LoadBalancingPolicy_Policy) bool {
			return p.GetTypedExtensionConfig().GetTypedConfig() != nil
		}) {
		return errors.New("the load_balancing_policy has no policies")
	}
	return nil
}

// listenerFault tells why a listener cannot choose a filter chain for each connection.
func listenerFault(l *listener.Listener) error {
	switch at := l.Address.GetSocketAddress(); {
	case l.Address == nil && l.ApiListener == nil:
		return errors.New("the listener has no address")
	case l.Name == "":
		return errors.New("the listener has no name")
	case at != nil && (!isIP(at.Address) || at.GetNamedPort() != ""):
		return fmt.Errorf("%q is not an IP address with a port, which the listener needs", at.Address)
	case len(l.FilterChains) == 0 && l.DefaultFilterChain == nil && l.ApiListener == nil && l.UdpListenerConfig == nil:
		return errors.New("the listener has no filter_chains")
	}
	seen := map[string]bool{}
	for _, c := range l.FilterChains {
		match, _ := proto.Clone(c.FilterChainMatch).(*listener.FilterChainMatch)
		names := match.GetServerNames()
		if len(names) == 0 {
			names = []string{""}
		} else {
			match.ServerNames = nil
		}
		rest, err := Encode(match)
		if err != nil {
			return err
		}
		for _, name := range names {
			if strings.Contains(strings.TrimPrefix(name, "*."), "*") {
				return fmt.Errorf("the name %q: * is only allowed as the first label", name)
			}
			key := strings.ToLower(name) + "\x00" + string(rest)
			if seen[key] {
				return fmt.Errorf("the name %q appears twice", name)
			}
			seen[key] = true
		}
	}
	return nil
}

// keySet tells why the keys of a provider of tokens cannot be read.
func keySet(p *jwt.JwtProvider) error {
	text, there := p.GetLocalJwks().GetSpecifier().(*core.DataSource_InlineString)
	if !there {
		return nil
	}
	var keys struct{ Keys *[]json.RawMessage }
	if err := json.Unmarshal([]byte(text.InlineString), &keys); err != nil {
		return fmt.Errorf("the JWKS is not JSON: %w", err)
	}
	if keys.Keys == nil {
		return errors.New(`the JWKS has no field "keys"`)
	}
	return nil
}

// strength refuses certificates whose keys Envoy finds too weak.
func strength(c *tls.TlsCertificate) error {
	block, _ := pem.Decode([]byte(c.CertificateChain.GetInlineString()))
	if block == nil {
		return nil
	}
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	bits, least := 0, 0
	switch key := parsed.PublicKey.(type) {
	case *rsa.PublicKey:
		bits, least = key.N.BitLen(), 2048
	case *ecdsa.PublicKey:
		bits, least = key.Curve.Params().BitSize, 256
	}
	if bits < least {
		return fmt.Errorf("the key of the certificate has %d bits, and needs %d", bits, least)
	}
	return nil
}
