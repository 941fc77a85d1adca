package entry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// port is one of a gateway. Its listeners share certificates and routes.
type port struct {
	claims    []*claim // in the order in which proxies take them, listener by listener
	guarded   bool     // agents of earlier releases must not open it
	contested bool     // several tcp-routes want it

	lacks, certified bool // a listener names certificates; the port has one
}

// claim is a route that wants a listener of its protocol.
type claim struct {
	*binding
	listener *APIListener
	at       Reference // the listener
	unserved string    // why the route gets no traffic there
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
			ports[l.Port] = &port{}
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
			p.sort(bySeniority(before))
			p.share(g)
			p.sort(conflictedLast)
		}
		for _, c := range p.claims {
			p.guarded, p.certified = p.guarded || c.guarded, p.certified || c.sds != nil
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
	p.guarded = p.guarded || guarded(*l) || guarded(APIGateway{TLS: g.TLS})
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
	kept := p.claims[0]
	for _, c := range p.claims[1:] {
		own, best := c.standing(before), kept.standing(before)
		if own > best || own == best && (own > unbound || c.CreateIndex < kept.CreateIndex) {
			kept = c
		}
	}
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

// standing is how sure it is that a listener has served a route until now. A snapshot has no bound-api-gateway, and a
// listener may have been renamed, so the earlier status of the route counts, too.
type standing int

const (
	unbound     standing = iota
	partlyBound          // it was bound, but had a conflict at another listener of the gateway
	whollyBound
	inBoundEntry
)

func (c *claim) standing(before *BoundAPIGateway) standing {
	for _, l := range slices.Concat(before.Listeners, before.Guarded) {
		if l.Name == c.listener.Name && slices.Contains(l.Routes, c.reference()) {
			return inBoundEntry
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

// sort orders the routes within each listener. Equal ones keep their order.
func (p *port) sort(compare func(x, y *claim) int) {
	for from, to := 0, 1; to <= len(p.claims); to++ {
		if to == len(p.claims) || p.claims[to].listener != p.claims[from].listener {
			slices.SortStableFunc(p.claims[from:to], compare)
			from = to
		}
	}
}

// bySeniority puts first the routes that have had all their matches, so that a new one takes none of them. The others
// keep their earlier order. A snapshot lacks that, but tells which of them have had any match.
func bySeniority(before *BoundAPIGateway) func(x, y *claim) int {
	fromEnd := map[[2]string]int{} // negative, so that a route which was not listed comes last
	for _, l := range slices.Concat(before.Listeners, before.Guarded) {
		for i, r := range l.Routes {
			fromEnd[[2]string{l.Name, r.Name}] = i - len(l.Routes)
		}
	}
	rank := func(c *claim) []int {
		place := fromEnd[[2]string{c.listener.Name, c.Name}]
		switch {
		case c.reported() > unbound:
			return nil
		case c.wasBound():
			return []int{place, 0}
		}
		return []int{place, 1}
	}
	return func(x, y *claim) int { return slices.Compare(rank(x), rank(y)) }
}

// conflictedLast restores the order of names, which decides between different matches of the same precedence. Only a
// route with a conflict stays behind the others, so each match keeps its owner.
func conflictedLast(x, y *claim) int {
	switch {
	case x.conflicted() && y.conflicted():
		return 0
	case x.conflicted():
		return 1
	case y.conflicted():
		return -1
	}
	return strings.Compare(x.Name, y.Name)
}

// share finds what the routes of an HTTP port take from each other. Proxies use the first of two equal matches for a
// host, and the first of two certificates.
func (p *port) share(g *APIGateway) {
	owners, certifiers := map[[2]string]*binding{}, map[string]*claim{}
	for _, c := range p.claims {
		forms, served := c.http.forms(), false
		why := "proxies cannot compile its regular expressions: correct them"
		for _, host := range c.listener.Hosts(c.http) {
			host = strings.ToLower(host)
			for _, form := range forms {
				owner := cmp.Or(owners[[2]string{host, form}], c.binding)
				if owners[[2]string{host, form}] = owner; owner == c.binding {
					served = true
					continue
				}
				why = fmt.Sprintf("the route %s has the same match for the host %q at listener %s, and gets the requests: "+
					"change one of the matches", owner.Name, host, c.listener.Name)
				c.conflict(why)
			}
			if c.sds == nil {
				continue
			}
			first := cmp.Or(certifiers[host], c)
			if certifiers[host] = first; *g.SDSOf(first.listener, first.sds) != *g.SDSOf(c.listener, c.sds) {
				c.conflict(fmt.Sprintf("the route %s has another TLS.SDS for the host %q, which clients get: give both the "+
					"same certificate", first.Name, host))
			}
		}
		if !served {
			c.unserved = why
		}
	}
}

// forms are the matches of a route that proxies can use. Equal ones have the same text.
func (r *HTTPRoute) forms() (all []string) {
	for _, rule := range r.Rules {
		if len(rule.Services) == 0 {
			continue
		}
		for _, m := range rule.Forms() {
			if Readable(m) {
				m.Path = PathMatch{Match: cmp.Or(m.Path.Match, "prefix"), Value: cmp.Or(m.Path.Value, "/")}
				m.Headers, m.Query = append([]TextMatch{}, m.Headers...), append([]TextMatch{}, m.Query...) // never nil
				all = append(all, fmt.Sprintf("%#v", m))
			}
		}
	}
	return all
}

// Forms are the matches of a rule. One without any is for all requests.
func (r *HTTPRule) Forms() []HTTPRouteMatch {
	if len(r.Matches) == 0 {
		return []HTTPRouteMatch{{}}
	}
	return r.Matches
}
