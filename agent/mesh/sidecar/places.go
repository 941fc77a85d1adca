package sidecar

import (
	"net"
	"slices"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// atPlaces has one service answer at all places of a mesh gateway or terminating gateway.
func atPlaces(s *state.Proxy, g service) (services, error) {
	r, o := &s.Registration, options(s.Registration.Config.Config)
	places, err := r.Places(catalog.ServiceAddress{Address: o.text("bind_address", r.Address),
		Port: o.number("bind_port", r.Port)})
	var all []address
	for _, p := range places {
		if p.Own {
			at, _ := publicAddress(s)
			all = append(all, at)
		} else {
			all = append(all, atPort([]string{p.Address}, p.Port)...)
		}
	}
	wanted := services{}
	for _, at := range uncovered(all) {
		wanted[at] = func(service) (service, error) { return g, nil }
	}
	return wanted, err
}

// running is the service of a type that the proxy has at any address, or else a fresh one.
func running[T service](p *Proxy, fresh T) T {
	for _, l := range p.listeners {
		if old, ok := l.service.(T); ok {
			return old
		}
	}
	return fresh
}

// uncovered leaves out the addresses whose connections arrive at another one, such as 0.0.0.0 with the same port. The
// system would let only one of the two listen. In Go, a listener for all addresses has those of both families.
func uncovered(all []address) []address {
	everywhere := map[string]address{} // by port
	for _, at := range slices.Backward(all) {
		if host, port, err := net.SplitHostPort(at.at); err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
			everywhere[port] = at
		}
	}
	return slices.DeleteFunc(all, func(at address) bool {
		_, port, _ := net.SplitHostPort(at.at)
		wide, covered := everywhere[port]
		return covered && wide != at
	})
}
