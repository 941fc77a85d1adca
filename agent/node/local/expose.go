package local

import (
	"cmp"
	"maps"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"concord/catalog"
)

// A proxy may expose the checks of its service (Proxy.Expose.Checks). Then the service need not listen for anybody but
// the proxy. The proxy lets each check in at a port of its own, and the agent runs the check there.

// exposure is where a proxy lets a check in.
type exposure struct {
	host string
	port int
}

// noteExposing remembers a proxy that exposes the checks of its service, or forgets it.
func (l *State) noteExposing(id key) {
	delete(l.exposing, id)
	s := l.service(id)
	if s == nil || s.record.Kind != catalog.KindProxy {
		return
	}
	_, central := l.told[id]
	if c := s.record.Proxy.Config(); (central || c.Expose.Checks) && c.DestinationServiceID != "" {
		bound, _ := c.Config["bind_address"].(string)
		l.exposing[id] = exposing{keyOf(c.DestinationServiceID), cmp.Or(bound, s.record.Address, l.loopback())}
	}
}

// Expose names the proxies that expose the checks of their services because a configuration entry says so. Only servers
// know the entries. What the registration of a proxy says counts in any case.
func (l *State) Expose(now time.Duration, proxies []string) {
	l.now = now
	old := l.told
	l.told = make(map[key]struct{}, len(proxies))
	for _, id := range proxies {
		l.told[keyOf(id)] = struct{}{}
	}
	for _, id := range append(sortedKeys(old), sortedKeys(l.told)...) {
		l.noteExposing(id)
	}
	l.expose()
	l.settle()
}

// exposing is what a proxy exposes, and where it listens.
type exposing struct {
	service key
	host    string
}

// expose decides which checks run through a proxy. A check keeps its port as long as it does.
func (l *State) expose() {
	if len(l.exposing)+len(l.exposed)+len(l.reserved) == 0 {
		return
	}
	next, taken := map[key]exposure{}, portSet{}
	for _, id := range sortedKeys(l.exposing) {
		for _, check := range l.members[l.exposing[id].service] {
			if c := l.check(check); c != nil && c.def.exposable() {
				port := cmp.Or(l.exposed[check].port, l.reserved[check])
				next[check], taken[port] = exposure{l.exposing[id].host, port}, true
			}
		}
	}
	avoided := maps.Clone(taken)
	for _, port := range l.reserved {
		avoided[port] = true
	}
	low, high := l.cfg.ExposeMinPort, l.cfg.ExposeMaxPort
	for _, id := range sortedKeys(next) {
		e := next[id]
		if e.port == 0 {
			e.port = cmp.Or(avoided.firstFree(low, high), taken.firstFree(low, high))
			taken[e.port], avoided[e.port] = true, true
		}
		if next[id] = e; e.port == 0 {
			delete(next, id) // it runs as without a proxy
		}
	}
	maps.DeleteFunc(l.reserved, func(id key, port int) bool { return taken[port] || l.check(id) == nil })
	old := l.exposed
	l.exposed = next
	all := maps.Clone(next)
	maps.Copy(all, old)
	for _, id := range sortedKeys(all) {
		if old[id] != next[id] {
			l.runnersDirty[id] = struct{}{}
			l.out.ServicesChanged = true
		}
		if c := l.check(id); c != nil && c.record.ExposedPort != next[id].port {
			c.record.ExposedPort = next[id].port
			l.touch(c)
		}
	}
}

// exposable tells whether proxies can pass the check on.
func (d *CheckDefinition) exposable() bool {
	return strings.HasPrefix(d.HTTP, "http://") || d.GRPC != "" && !d.GRPCUseTLS
}

// through returns the check as it runs at a proxy.
func (d CheckDefinition) through(e exposure) CheckDefinition {
	at := net.JoinHostPort(e.host, strconv.Itoa(e.port))
	if d.GRPC != "" {
		_, service, named := strings.Cut(d.GRPC, "/")
		if d.GRPC = at; named {
			d.GRPC += "/" + service
		}
		return d
	}
	if u, err := url.Parse(d.HTTP); err == nil {
		u.Host = at
		d.HTTP = u.String()
	}
	return d
}

// ExposedPath is what the proxy of the check's service has to pass on for it; false: nothing.
func (c *Check) ExposedPath() (p catalog.ExposePath, ok bool) {
	p = catalog.ExposePath{ListenerPort: c.Check.ExposedPort, ParsedFromCheck: true}
	d, port := &c.Definition, ""
	if d.GRPC != "" {
		address, _, _ := strings.Cut(d.GRPC, "/")
		_, port, _ = net.SplitHostPort(address)
		p.Path, p.Protocol = "/grpc.health.v1.Health/Check", "http2"
	} else if u, err := url.Parse(d.HTTP); err == nil {
		port = cmp.Or(u.Port(), "80")
		p.Path, p.Protocol = cmp.Or(u.Path, "/"), "http"
	}
	p.LocalPathPort, _ = strconv.Atoi(port)
	return p, p.ListenerPort > 0 && p.LocalPathPort > 0
}
