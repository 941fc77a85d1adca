package sidecar

import (
	"cmp"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// exposed lets everyone call one path of the service, without TLS. So programs outside the mesh can look at its health.
type exposed struct {
	p   *Proxy
	now atomic.Pointer[exposedPath]
}

type exposedPath struct {
	path, protocol string
	target         *target
	check          bool   // only the agent needs it
	agent          string // its address
}

// exposedAddress is where a path is called.
func exposedAddress(s *state.Proxy, path *entry.ExposePath) address {
	r, o := &s.Registration, options(s.Registration.Config.Config)
	return address{network: "tcp", at: net.JoinHostPort(o.text("bind_address", cmp.Or(r.Address, r.Everywhere())),
		strconv.Itoa(path.ListenerPort))}
}

func (e *exposed) set(s *state.Proxy, path *entry.ExposePath) {
	next := &exposedPath{path: path.Path, protocol: cmp.Or(path.Protocol, "http"), check: path.ParsedFromCheck,
		agent: s.Registration.NodeAddress}
	next.target = newTarget(next.protocol)
	hosts := s.Registration.ServiceHosts()
	next.target.set(&reach{timeout: connectTimeout, otherHosts: hosts[1:]}, balance.Settings{},
		[]state.Endpoint{{Healthy: true, Address: hosts[0], Port: path.LocalPathPort}})
	if old := e.now.Swap(next); old != nil {
		old.target.web.CloseIdleConnections()
	}
}

func (e *exposed) connect(l *listener, c *guarded) {
	from, now := hostPart(c.RemoteAddr()), e.now.Load()
	if ip := net.ParseIP(from); now.check && !ip.IsLoopback() && !ip.Equal(net.ParseIP(now.agent)) {
		abort(c)
		return
	}
	l.http(c)
}

// ServeHTTP passes on requests for the path.
func (e *exposed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.p.logged("exposed", w, r, e.serve)
}

func (e *exposed) serve(w http.ResponseWriter, r *http.Request) {
	now := e.now.Load()
	if r.URL.Path != now.path {
		e.p.refuse(w, r, errNoRoute)
		return
	}
	delete(r.Header, clientCert)
	f := &forward{p: e.p, name: "exposed", protocol: now.protocol, candidates: candidates{targets: []*target{now.target}}}
	f.serve(w, r, 0)
}
