// Package envoy turns the state of a proxy into the resources that an Envoy needs to be that proxy. It is pure: the
// same state gives the same resources. Their names and contents are those of Consul, because dashboards, access logs
// and operators know them.
package envoy

import (
	"fmt"
	"slices"
	"strings"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// Resources are all that an Envoy gets, by the URL of their type and by name.
type Resources map[string]map[string]proto.Message

// TypeURL names the type of a resource in the xDS protocol.
func TypeURL(m proto.Message) string {
	return "type.googleapis.com/" + string(m.ProtoReflect().Descriptor().FullName())
}

// Encode encodes a resource. Equal resources have equal bytes.
func Encode(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// Build returns the resources of a proxy. What is wrong with its configuration is left out, and listed in problems: the
// rest of the proxy works on.
func Build(p *state.Proxy) (all Resources, problems []string) {
	b := &builder{Proxy: p, out: Resources{}}
	b.build()
	b.check()
	return b.out, b.problems
}

func (b *builder) build() {
	r := &b.Registration
	b.note(fill(r.Config.Config, &b.settings), "the Config of %s", r.ID)
	b.omitSettings()
	switch r.Kind {
	case catalog.KindProxy:
		b.sidecar()
	case state.KindDirect:
		b.proxyless()
	case catalog.KindMeshGateway:
		b.meshGateway()
	case catalog.KindTerminatingGateway:
		b.terminatingGateway()
	case catalog.KindIngressGateway:
		b.ingressGateway()
	case catalog.KindAPIGateway:
		b.apiGateway()
	}
	b.extend()
	b.hidePages()
	b.checkGuards()
}

type builder struct {
	*state.Proxy
	settings settings
	out      Resources
	problems []string
	guards   guards
	broken   bool // a part of the next resource could not be encoded

	logOutput *anypb.Any // the packed logger, which all listeners and filters share

	building origin // of the resources that are added now
	origins  map[resourceID]origin
	// requestFilters are those that take the requests to each upstream.
	requestFilters map[*listener.Filter]*state.Upstream

	strict      bool // an entry is about to be written, so settings without an effect are refused
	anyProtocol bool // the entry also counts for proxies that speak another protocol

	omitted []int // the parts that a stand-in lacks
}

// note remembers a problem with a part of the configuration, and tells whether there is one.
func (b *builder) note(err error, what string, args ...any) bool {
	if err != nil {
		b.problems = append(b.problems, fmt.Sprintf(what, args...)+": "+err.Error())
	}
	return err != nil
}

// noteAll remembers problems that say themselves what they are about.
func (b *builder) noteAll(problems []error) {
	for _, err := range problems {
		b.problems = append(b.problems, err.Error())
	}
}

// add puts a resource among the others. Those that a user wrote win over ours.
func (b *builder) add(m proto.Message) {
	if b.broken {
		b.broken = false
		return
	}
	url, name := TypeURL(m), nameOf(m)
	if b.out[url] == nil {
		b.out[url] = map[string]proto.Message{}
	}
	b.out[url][name] = m
	b.noteOrigin(resourceID{url, name})
}

func nameOf(m proto.Message) string {
	switch m := m.(type) {
	case *cluster.Cluster:
		return m.Name
	case *endpoint.ClusterLoadAssignment:
		return m.ClusterName
	case *listener.Listener:
		return m.Name
	case *route.RouteConfiguration:
		return m.Name
	case *tls.Secret:
		return m.Name
	}
	return ""
}

// check drops resources that Envoy would refuse, because it then refuses all others of the same response, too.
func (b *builder) check() {
	for url, byName := range b.out {
		for name, m := range byName {
			valid, ok := m.(interface{ ValidateAll() error })
			if ok && b.note(valid.ValidateAll(), "%s %q", url[strings.LastIndexByte(url, '.')+1:], name) {
				delete(byName, name)
			}
		}
	}
	slices.Sort(b.problems)
	b.problems = slices.Compact(b.problems)
}

// pack encodes a part of a resource whose type Envoy's core does not know. If it cannot, the next add drops the
// resource: without its rules, say, a listener would let everybody in.
func (b *builder) pack(m proto.Message) *anypb.Any {
	value, err := Encode(m)
	b.broken = b.note(err, "%s", m.ProtoReflect().Descriptor().Name()) || b.broken
	return &anypb.Any{TypeUrl: TypeURL(m), Value: value}
}
