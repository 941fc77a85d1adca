package entry

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// port is one of a gateway. Its listeners share certificates and routes.
type port struct {
	number    int
	claims    []*claim // in the order in which proxies take them, listener by listener
	guards    guards   // with any, its listeners are stored in Guarded
	contested bool     // several tcp-routes want it

	owners map[string]*binding // the route that gets each thing that only one can have, by its key

	lacks, certified bool // a listener names certificates; the port has one
}

// claim is a route that wants a listener of its protocol.
type claim struct {
	*binding
	listener *APIListener
	at       Reference // the listener
	unserved string    // why the route gets no traffic there

	behind []*binding // the routes that have something which it wants
}

// conflict notes in the status of the route what another one has taken. The first conflict at a listener is enough.
func (c *claim) conflict(message string) {
	if !c.conflicted() {
		c.conflicts = append(c.conflicts, routeConflict(c.at, message))
	}
}

func (c *claim) conflicted() bool {
	return slices.ContainsFunc(c.conflicts, func(o Condition) bool { return o.Resource == c.at })
}

// ports decides what each port of a gateway serves.
func (b *binder) ports(g *APIGateway) map[int]*port {
	ports := map[int]*port{}
	var all []*port
	for i := range g.Listeners {
		l := &g.Listeners[i]
		if ports[l.Port] == nil {
			ports[l.Port] = &port{number: l.Port, owners: map[string]*binding{}}
			all = append(all, ports[l.Port])
		}
		b.listen(ports[l.Port], g, l)
	}
	before, _ := b.Entry(kindBound, g.Name).(*BoundAPIGateway)
	before = cmp.Or(before, &BoundAPIGateway{})
	for _, p := range all {
		if len(p.claims) > 0 && p.claims[0].http == nil {
			p.keepOne(before)
		} else {
			p.share(g, before)
		}
		for _, c := range p.claims {
			p.guards, p.certified = append(p.guards, c.guards...), p.certified || c.sds != nil
		}
		// The routes stay listed, so that the same ones are served when the certificate is back.
		for _, c := range p.claims {
			if p.lacks && !p.certified {
				c.unserved = fmt.Sprintf("listener %s is closed, because no certificate of its port exists", c.listener.Name)
			}
		}
	}
	return ports
}

// listen adds a listener to its port, with the routes that fit it.
func (b *binder) listen(p *port, g *APIGateway, l *APIListener) {
	t, _ := g.TLSOf(l)
	p.guards = append(p.guards, guardsOf(APIGateway{TLS: g.TLS, Listeners: []APIListener{*l}})...)
	p.lacks = p.lacks || len(t.Certificates) > 0
	p.certified = p.certified || t.SDS != nil ||
		slices.ContainsFunc(t.Certificates, func(c Reference) bool { return b.Entry(c.Kind, c.Name) != nil })
	at := g.reference(l)
	for _, r := range b.wanted[g.Name] {
		if SpeaksHTTP(l.Protocol) != (r.http != nil) ||
			!slices.ContainsFunc(r.parents, func(p Reference) bool { return p.covers(at) }) {
			continue
		}
		c := &claim{binding: r, listener: l, at: at}
		r.claims[at] = c
		switch sds := g.SDSOf(l, r.sds); {
		case sds != nil && sds.ClusterName == "":
			c.unserved = fmt.Sprintf("its TLS.SDS needs a ClusterName, because listener %s has none", l.Name)
		case r.http != nil && len(l.Hosts(r.http)) == 0:
			c.unserved = fmt.Sprintf("listener %s does not have any hostnames that match the route", l.Name)
		default:
			p.claims = append(p.claims, c)
		}
	}
}

// servedKey stands for something that a port gives to only one route. It is short, because each is stored.
func servedKey(port int, host, what string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %s", port, strings.ToLower(host), what))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// Serves tells whether a route has what a key stands for.
func (g *BoundAPIGateway) Serves(route, key string) bool {
	_, found := slices.BinarySearch(g.Served[route], key)
	return found
}

// served lists what each route has got at the ports of a gateway.
func served(ports map[int]*port) map[string][]string {
	all := map[string][]string{}
	for _, p := range ports {
		for key, r := range p.owners {
			all[r.Name] = append(all[r.Name], key)
		}
	}
	for _, keys := range all {
		slices.Sort(keys)
	}
	return all
}

// routes are those that proxies get for a listener.
func (p *port) routes(l *APIListener) (all []Reference) {
	for _, c := range p.claims {
		if c.listener == l {
			all = append(all, c.reference())
		}
	}
	return all
}

// Hosts are the host names for which a listener serves a route.
func (l *APIListener) Hosts(r *HTTPRoute) []string {
	own := cmp.Or(l.Hostname, wildcard)
	if len(r.Hostnames) == 0 {
		return []string{own}
	}
	rest, wild := strings.CutPrefix(strings.ToLower(own), wildcard)
	return slices.DeleteFunc(slices.Clone(r.Hostnames), func(host string) bool {
		return !strings.EqualFold(host, own) && (!wild || !strings.HasSuffix(strings.ToLower(host), rest))
	})
}

// keepOne leaves a TCP port to the route that it serves already, and else to the oldest one. Earlier releases bound all
// routes, and served the last one.
func (p *port) keepOne(before *BoundAPIGateway) {
	kept, key := p.claims[0], servedKey(p.number, "", "connections")
	for _, c := range p.claims[1:] {
		own, best := c.standing(before, key), kept.standing(before, key)
		if own > best || own == best && (own > unbound || c.CreateIndex < kept.CreateIndex) {
			kept = c
		}
	}
	p.owners[key] = kept.binding
	p.claims = slices.DeleteFunc(p.claims, func(c *claim) bool {
		if c.binding == kept.binding {
			return false
		}
		c.unserved = fmt.Sprintf("listener %s serves the route %s, and a TCP port can have only one: delete that route, "+
			"or use another port", c.listener.Name, kept.Name)
		c.conflict(c.unserved)
		p.contested = true
		return true
	})
}

// standing is how sure it is that a port has served a route until now. A snapshot has no bound-api-gateway, and a
// listener may have been renamed, so the earlier status of the route counts, too.
type standing int

const (
	unbound     standing = iota
	partlyBound          // it was bound, but had a conflict at another listener of the gateway
	whollyBound
	atListener // the bound-api-gateway lists it for the listener, which may have had another port
	atPort
)

func (c *claim) standing(before *BoundAPIGateway, key string) standing {
	if before.Serves(c.Name, key) {
		return atPort
	}
	for _, l := range slices.Concat(before.Listeners, before.Guarded) {
		if l.Name == c.listener.Name && slices.Contains(l.Routes, c.reference()) {
			return atListener
		}
	}
	return c.reported()
}

func (c *claim) wasBound() bool {
	return slices.ContainsFunc(c.status.Conditions, func(was Condition) bool {
		return was.Type == "Bound" && was.Status == "True" && was.Resource.covers(c.at)
	})
}

// reported is the standing that the earlier status of the route shows.
func (c *claim) reported() standing {
	conflicted := false
	for _, was := range c.status.Conditions {
		switch {
		case was.Status != "True" || was.Resource.Name != c.at.Name:
		case was.Type == "Conflicted" && was.Resource == c.at:
			return unbound
		case was.Type == "Conflicted":
			conflicted = true
		}
	}
	switch {
	case !c.wasBound():
		return unbound
	case conflicted:
		return partlyBound
	}
	return whollyBound
}
