package entry

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// share gives each match and each host's certificate at an HTTP port to one route: the one that has it already.
func (p *port) share(g *APIGateway, before *BoundAPIGateway) {
	rivals := map[string][]*claim{}
	for _, c := range p.claims {
		matches := c.http.matches()
		for _, host := range c.listener.Hosts(c.http) {
			for _, m := range matches {
				key := MatchKey(p.number, host, m)
				rivals[key] = append(rivals[key], c)
			}
			if c.sds != nil {
				key := p.certificateKey(host)
				rivals[key] = append(rivals[key], c)
			}
		}
	}
	firsts := map[string]*claim{}
	for key, all := range rivals {
		firsts[key] = slices.MinFunc(all, func(x, y *claim) int {
			return slices.Compare(x.rank(before, key, all), y.rank(before, key, all))
		})
	}
	for _, c := range p.claims {
		p.divide(g, c, firsts)
	}
	p.order()
	p.certify(g)
}

// rank is lowest for the claim that gets something. The bound-api-gateway tells which one has it. A snapshot lacks that
// entry, so the earlier status counts next. Earlier releases told of no conflict, and served the first of the routes.
func (c *claim) rank(before *BoundAPIGateway, key string, rivals []*claim) []uint64 {
	switch {
	case before.Serves(c.Name, key):
		return []uint64{0}
	case c.reported() > unbound:
		return []uint64{1}
	}
	lost := slices.IndexFunc(c.status.Conditions, func(was Condition) bool {
		return was.Type == "Conflicted" && was.Resource == c.at
	})
	switch {
	case lost < 0:
		return []uint64{math.MaxUint64}
	case slices.ContainsFunc(rivals, func(o *claim) bool {
		return strings.HasPrefix(c.status.Conditions[lost].Message, o.has())
	}):
		return []uint64{4, c.CreateIndex}
	case c.wasBound():
		return []uint64{2, c.CreateIndex}
	}
	return []uint64{3, c.CreateIndex}
}

// has begins the message of a conflict that the route has won.
func (r *binding) has() string { return "the route " + r.Name + " has " }

// divide notes which of its matches a claim gets, and which routes it has to stand behind.
func (p *port) divide(g *APIGateway, c *claim, firsts map[string]*claim) {
	matches, served := c.http.matches(), false
	why := "proxies cannot compile its regular expressions: correct them"
	for _, host := range c.listener.Hosts(c.http) {
		for _, m := range matches {
			key := MatchKey(p.number, host, m)
			owner := firsts[key].binding
			if p.owners[key] = owner; owner == c.binding {
				served = true
				continue
			}
			why = owner.has() + fmt.Sprintf("the same match for the host %q at listener %s, and gets the requests: "+
				"change one of the matches", strings.ToLower(host), c.listener.Name)
			c.conflict(why)
			c.behind = append(c.behind, owner)
		}
		if first := firsts[p.certificateKey(host)]; c.sds != nil && !c.sameSDS(g, first) {
			c.behind = append(c.behind, first.binding)
		}
	}
	if !served {
		c.unserved = why
	}
}

// order moves each route behind those of its listener that have something which it wants. Agents use the first of two
// certificates. Otherwise the order of names stays, because it decides between different matches of the same
// precedence.
func (p *port) order() {
	for done := range p.claims {
		rest := p.claims[done:]
		waits := func(c *claim) bool {
			return len(c.behind) > 0 && slices.ContainsFunc(rest, func(o *claim) bool {
				return o.listener == c.listener && slices.Contains(c.behind, o.binding)
			})
		}
		// If the routes wait for each other, none is found, and the first one stays.
		if at := slices.IndexFunc(rest, func(c *claim) bool { return c.listener == rest[0].listener && !waits(c) }); at > 0 {
			next := rest[at]
			copy(rest[1:], rest[:at])
			rest[0] = next
		}
	}
}

// certify notes whose certificate the clients of each host get: that of the first route with one.
func (p *port) certify(g *APIGateway) {
	firsts := map[string]*claim{}
	for _, c := range p.claims {
		if c.sds == nil {
			continue
		}
		for _, host := range c.listener.Hosts(c.http) {
			key := p.certificateKey(host)
			first := cmp.Or(firsts[key], c)
			if firsts[key], p.owners[key] = first, first.binding; !c.sameSDS(g, first) {
				c.conflict(first.has() + fmt.Sprintf("another TLS.SDS for the host %q, which clients get: give both the "+
					"same certificate", strings.ToLower(host)))
			}
		}
	}
}

func (p *port) certificateKey(host string) string { return servedKey(p.number, host, "certificate") }

func (c *claim) sameSDS(g *APIGateway, o *claim) bool {
	return *g.SDSOf(c.listener, c.sds) == *g.SDSOf(o.listener, o.sds)
}

// MatchKey stands for the requests to a host at a port that fit a match. Equal matches have the same one.
func MatchKey(port int, host string, m HTTPRouteMatch) string {
	m.Path = PathMatch{Match: cmp.Or(m.Path.Match, "prefix"), Value: cmp.Or(m.Path.Value, "/")}
	m.Headers, m.Query = append([]TextMatch{}, m.Headers...), append([]TextMatch{}, m.Query...) // never nil
	return servedKey(port, host, fmt.Sprintf("%#v", m))
}

// matches are those of a route that proxies can use.
func (r *HTTPRoute) matches() (all []HTTPRouteMatch) {
	for _, rule := range r.Rules {
		if len(rule.Services) == 0 {
			continue
		}
		for _, m := range rule.Forms() {
			if Readable(m) {
				all = append(all, m)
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
