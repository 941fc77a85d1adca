package decide

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"concord/catalog/entry"
)

// Chain leads requests to targets, as a discovery chain says.
type Chain struct {
	Entry  *entry.Chain
	routes []route // in order; the last one fits all requests
}

type route struct {
	form
	to     string // a node of the chain
	detail *entry.RouteDestination
	// prefix is the part of the path that a rewrite replaces.
	prefix string
}

// Way is where a request goes, and how it changes.
type Way struct {
	Resolver *entry.ChainNode
	// Balance says which instances get which requests; nil: the usual.
	Balance *entry.LoadBalancer
	// Route has timeouts, retries and changes of headers; nil: it has none.
	Route *entry.RouteDestination
	Split *entry.Split
	// Number is that of the route in its router, from 1; 0: there is no router.
	Number int
	// RequestHeaders and ResponseHeaders are the changes that a gateway makes after all others; nil: there are none.
	RequestHeaders, ResponseHeaders *entry.HeaderModifiers
	// Fill replaces the operators in the value of a header; nil: they stay.
	Fill func(value string) string
	// Escapes tells that the rewritten path would leave its new prefix, so the request has to be refused.
	Escapes bool
	rest    string // of the path, behind what a rewrite replaces
}

// NewChain compiles the routes of a chain.
func NewChain(c *entry.Chain) (*Chain, error) {
	out := &Chain{Entry: c}
	start := c.Nodes[c.StartNode]
	if start == nil {
		return nil, fmt.Errorf("the discovery chain of %q has no node %q to start at", c.ServiceName, c.StartNode)
	}
	for i, r := range start.Routes {
		compiled, err := newRoute(r.Definition)
		if err != nil {
			return nil, fmt.Errorf("route %d of %q: %w", i+1, c.ServiceName, err)
		}
		compiled.to = r.NextNode
		out.routes = append(out.routes, compiled)
	}
	for _, n := range c.Nodes {
		for _, s := range n.Splits {
			if next := c.Nodes[s.NextNode]; next == nil || next.Resolver == nil {
				return nil, fmt.Errorf("the discovery chain of %q has no resolver %q", c.ServiceName, s.NextNode)
			}
		}
		if n.Resolver != nil && c.Targets[n.Resolver.Target] == nil {
			return nil, fmt.Errorf("the discovery chain of %q has no target %q", c.ServiceName, n.Resolver.Target)
		}
	}
	return out, nil
}

func newRoute(r *entry.Route) (out route, err error) {
	if r == nil {
		return out, nil
	}
	out.detail = r.Destination
	if r.Match == nil || r.Match.HTTP == nil {
		return out, nil
	}
	h := r.Match.HTTP
	out.prefix, out.methods = cmp.Or(h.PathPrefix, h.PathExact, "/"), h.Methods
	out.path = text{exact: h.PathExact, prefix: h.PathPrefix, fold: h.CaseInsensitive}
	if out.path.regex, err = whole(h.PathRegex, h.CaseInsensitive); err != nil {
		return out, err
	}
	for _, want := range h.Header {
		c := header{name: want.Name, present: want.Present, invert: want.Invert, joined: true,
			value: text{exact: want.Exact, prefix: want.Prefix, suffix: want.Suffix}}
		if c.value.regex, err = whole(want.Regex, false); err != nil {
			return out, err
		}
		out.headers = append(out.headers, c)
	}
	for _, want := range h.QueryParam {
		p := parameter{name: want.Name, value: text{exact: want.Exact}}
		if p.value.regex, err = whole(want.Regex, false); err != nil {
			return out, err
		}
		out.query = append(out.query, p)
	}
	return out, nil
}

// Plain is the way of connections that have no requests.
func (c *Chain) Plain() (w Way, ok bool) {
	n := c.Entry.Nodes[c.Entry.StartNode]
	return Way{Resolver: n, Balance: n.LoadBalancer}, n.Resolver != nil
}

// Route finds the way of a request. roll is a number from 0 to 1 that chooses the part of a splitter.
func (c *Chain) Route(r *http.Request, roll float64) (w Way, ok bool) {
	at := c.Entry.StartNode
	if len(c.routes) > 0 {
		path := r.URL.EscapedPath()
		i := slices.IndexFunc(c.routes, func(way route) bool { return way.fits(r, path) })
		if i < 0 {
			return w, false
		}
		w = c.routes[i].way(path)
		w.Number, at = i+1, c.routes[i].to
	}
	return c.from(at, w, roll)
}

// from follows a way from a splitter or resolver on.
func (c *Chain) from(at string, w Way, roll float64) (_ Way, ok bool) {
	n := c.Entry.Nodes[at]
	if n == nil {
		return w, false
	}
	w.Balance = n.LoadBalancer
	if len(n.Splits) > 0 {
		w.Split, at = part(n.Splits, roll)
		if n = c.Entry.Nodes[at]; n == nil {
			return w, false
		}
		w.Balance = cmp.Or(w.Balance, n.LoadBalancer)
	}
	w.Resolver = n
	return w, n.Resolver != nil
}

// part chooses a part by its weight. The weights count even if they do not add up to 100, because they are rounded.
func part(splits []entry.ChainSplit, roll float64) (*entry.Split, string) {
	sum := 0.0
	for _, s := range splits {
		sum += float64(s.Weight)
	}
	at := roll * sum
	for _, s := range splits {
		if at -= float64(s.Weight); at < 0 {
			return s.Definition, s.NextNode
		}
	}
	last := splits[len(splits)-1]
	return last.Definition, last.NextNode
}

// Request changes the headers of a request, and Response those of its answer. The route counts before the split.
func (w *Way) Request(h http.Header) {
	if w.Split != nil {
		w.change(h, w.Split.RequestHeaders)
	}
	if w.Route != nil {
		w.change(h, w.Route.RequestHeaders)
	}
	w.change(h, w.RequestHeaders)
}

// Response changes the headers of an answer.
func (w *Way) Response(h http.Header) {
	if w.Split != nil {
		w.change(h, w.Split.ResponseHeaders)
	}
	if w.Route != nil {
		w.change(h, w.Route.ResponseHeaders)
	}
	w.change(h, w.ResponseHeaders)
}

// change applies changes of headers; nil: there are none.
func (w *Way) change(h http.Header, m *entry.HeaderModifiers) {
	if m == nil {
		return
	}
	for _, name := range m.Remove {
		h.Del(name)
	}
	for name, value := range m.Add {
		h.Add(name, w.filled(value))
	}
	for name, value := range m.Set {
		h.Set(name, w.filled(value))
	}
}

func (w *Way) filled(value string) string {
	if w.Fill == nil {
		return value
	}
	return w.Fill(value)
}
