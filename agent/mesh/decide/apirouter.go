package decide

import (
	"cmp"
	"net/http"

	"concord/catalog/entry"
)

// APIRouter leads the requests for a host of an API gateway to services.
type APIRouter struct{ routes []apiRoute }

// apiRoute is a route for a part of the requests of a rule.
type apiRoute struct {
	route
	chain   *Chain // nil: no service gets the requests
	service string
	upTo    float64 // the routes before it have taken the smaller rolls
}

// Add adds a rule behind the others. If it has no parts, no other rule takes its requests. problems say what is left
// out.
func (x *APIRouter) Add(rule *APIRule, parts []*APIPart, total float64) (problems []error) {
	add := func(d *entry.Route, next apiRoute) {
		compiled, err := newRoute(d)
		if err != nil { // the requests must not take another rule
			problems, next, compiled = append(problems, err), apiRoute{upTo: 1}, route{}
		}
		compiled.to = next.to
		next.route = compiled
		x.routes = append(x.routes, next)
	}
	if len(parts) == 0 {
		add(&entry.Route{Match: rule.Form()}, apiRoute{upTo: 1})
	}
	upTo := 0.0
	for _, p := range parts {
		upTo += p.Weight
		routes, left := rule.Followed(p)
		problems = append(problems, left...)
		for _, r := range routes {
			add(r.Definition, apiRoute{route{to: r.NextNode}, &Chain{Entry: p.Chain}, p.DestinationName, upTo / total})
		}
	}
	return problems
}

// Route finds the service of a request and its way there. The rolls are numbers from 0 to below 1: they choose the
// service of a rule, and the part of its splitter. If a rule fits that leads nowhere, there is no service.
func (x *APIRouter) Route(r *http.Request, first, second float64) (service string, w Way, ok bool) {
	path := cmp.Or(r.URL.EscapedPath(), "/")
	for i := range x.routes {
		switch one := &x.routes[i]; {
		case first >= one.upTo || !one.fits(r, path):
		case one.chain == nil:
			return "", w, true
		default:
			w, ok = one.chain.from(one.to, one.way(path), second)
			return one.service, w, ok
		}
	}
	return "", w, false
}
