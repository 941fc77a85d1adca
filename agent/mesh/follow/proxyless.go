package follow

import (
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// ListenerPrefix begins the names of the listeners of programs without a proxy. The address follows.
const ListenerPrefix = "grpc/server?address="

// direct is what a program has to know that has no proxy. It reaches the instances themselves. A name may have a port,
// as in the addresses that programs have, and it says nothing here.
func (b *builder) direct() (*state.Proxy, error) {
	p := &state.Proxy{Datacenter: b.p.f.cfg.Datacenter,
		Registration: state.Registration{Kind: state.KindDirect, Service: b.p.As}}
	b.resume(p)
	if b.p.As != "" {
		b.roots(p)
	}
	for name := range strings.FieldsSeq(b.p.Calls) {
		if address, own := strings.CutPrefix(name, ListenerPrefix); own {
			p.ProgramListeners = append(p.ProgramListeners, state.ProgramListener{Name: name, Address: address})
			continue
		}
		service, _, _ := strings.Cut(name, ":")
		if u := b.upstream(p, catalog.Upstream{DestinationName: service}); u.Chain != nil {
			u.DestinationName = name
			p.Upstreams = append(p.Upstreams, u)
		}
	}
	if len(p.ProgramListeners) > 0 && b.p.As != "" {
		access, from := b.access(b.p.As)
		b.need(from)
		p.Access = access
	}
	if b.err != nil {
		return nil, b.err
	}
	return p, nil
}

// plain tells whether the proxy is a program without a certificate. Such a one reaches the services themselves, and not
// their proxies.
func (b *builder) plain() bool { return b.p.Calls != "" && b.p.As == "" }
