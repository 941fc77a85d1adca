package sidecar

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/state"
	"concord/catalog"
)

// errPortIgnored is the error of an instance that would serve its default port in place of a named one.
var errPortIgnored = errors.New("the instance does not serve the named port: upgrade its proxy")

// servePorts gives an app its named ports. Each is the same app at another address, so all rules hold for it.
func (a *app) servePorts(old *app, r *state.Registration) {
	a.numbers, a.ports = r.Config.LocalServicePorts, map[string]*app{}
	for _, p := range a.numbers {
		name, one := strings.ToLower(p.Name), *a
		if before := old.ports[name]; before != nil && before.protocol == a.protocol {
			one.target = before.target
		} else {
			one.target = newTarget(a.protocol)
		}
		at := state.Endpoint{Address: r.ServiceHosts()[0], Port: p.Port, Healthy: true}
		one.address = place(at)
		one.target.set(a.target.now.Load(), balance.Settings{}, []state.Endpoint{at})
		a.ports[name] = &one
	}
}

// at is the app at a named port, or without a name at the default one; nil: there is no such port.
func (a *app) at(port string) *app {
	if port == "" {
		return a
	}
	return a.ports[port]
}

// accept is how the proxy answers a caller. It agrees to the named port that the caller asks for, or refuses it.
func (a *app) accept(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	port := state.AskedPort(hello.SupportedProtos)
	if port == "" {
		return a.identity.accept(hello, a.protocol), nil
	}
	if a.at(port) == nil {
		return nil, fmt.Errorf("the service has no port %q", port)
	}
	c := a.identity.server.Clone()
	c.NextProtos = []string{state.PortProtocol(port)}
	return c, nil
}

// wantsOtherPort tells whether the machine has redirected a connection that went to another named port than the default
// one. Without TLS, callers only get to that.
func (a *app) wantsOtherPort(c net.Conn) bool {
	if len(a.numbers) < 2 {
		return false
	}
	to, err := originalDestination(c)
	return err == nil && int(to.Port()) != a.numbers.Default() &&
		slices.ContainsFunc(a.numbers, func(p catalog.Port) bool { return p.Port == int(to.Port()) })
}
