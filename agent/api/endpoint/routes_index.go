package endpoint

import (
	"slices"
	"strings"

	"concord/agent/internal/telemetry"
	"concord/catalog/acl"
)

// handler serves one request, and returns Result.Body.
type handler func(*request) (any, error)

// row defines a route: what serves it, and then what describes it to people and programs.
type row struct {
	request string // the method, the path with at most one argument, and the parameters beside the common ones
	handle  handler
	needs   []acl.Need
	properties
	summary string
	takes   payload
	gives   any // a value of the type of the response; nil: there is none
}

// payload describes a body, and has a value of its type.
type payload struct {
	text string
	body any
}

// nothing is the input of a request without a body.
var nothing payload

// none are the needs of a request that everyone may make.
var none []acl.Need

func reads(all ...acl.Resource) []acl.Need  { return needs(acl.Read, all) }
func lists(all ...acl.Resource) []acl.Need  { return needs(acl.List, all) }
func writes(all ...acl.Resource) []acl.Need { return needs(acl.Write, all) }

func needs(access acl.Access, all []acl.Resource) []acl.Need {
	out := make([]acl.Need, len(all))
	for i, resource := range all {
		out[i] = acl.Need{Resource: resource, Access: access}
	}
	return out
}

// Resource is a path with its methods. If it has an argument, that stands between Prefix and Suffix, and Prefix ends
// with a slash.
type Resource struct {
	Prefix, Suffix string
	routes         []*Route
	Allow          string // the value of the header
}

// Route is a method of a Resource.
type Route struct {
	*row
	Method   string
	Pattern  string   // the path, such as /v1/kv/{key}
	Params   []string // besides the common ones
	Resource *Resource
	Duration *telemetry.Timer // of its requests over HTTP
}

// TakesBody tells whether the route reads a body, and whether that is JSON.
func (r *Route) TakesBody() (takes, isJSON bool) {
	_, other := r.takes.body.(media)
	return r.takes.text != "", r.takes.text != "" && !other
}

// Routes returns all routes, in the order of the reference.
func Routes() []*Route { return routes }

// Group is the part of the path that follows /v1/.
func (e *Resource) Group() string { return groupOf(e.Prefix) }

// resources are in groups by what follows /v1/.
var routes, resources = indexRoutes(table)

func indexRoutes(all []row) (list []*Route, _ map[string][]*Resource) {
	groups, timers := map[string][]*Resource{}, map[string]*telemetry.Timer{}
	for _, r := range all {
		name, path, params := r.parts()
		before, after := path, ""
		if i := strings.IndexByte(path, '{'); i >= 0 {
			before, after = path[:i], path[strings.LastIndexByte(path, '}')+1:]
		}
		group := groups[groupOf(path)]
		i := slices.IndexFunc(group, func(e *Resource) bool { return e.Prefix == before && e.Suffix == after })
		if i < 0 {
			i = len(group)
			group = append(group, &Resource{Prefix: before, Suffix: after, Allow: "OPTIONS"})
		}
		if timers[name+before] == nil { // as Consul does, it is one for all that begins so
			timers[name+before] = timed(name, before)
		}
		route := &Route{&r, name, path, params, group[i], timers[name+before]}
		list, group[i].routes = append(list, route), append(group[i].routes, route)
		group[i].Allow += "," + name
		groups[groupOf(path)] = group
	}
	for _, group := range groups {
		// The most specific path wins.
		slices.SortFunc(group, func(a, b *Resource) int { return len(b.Prefix+b.Suffix) - len(a.Prefix+a.Suffix) })
	}
	return list, groups
}

// parts splits "METHOD /path?parameter&parameter".
func (r *row) parts() (method, path string, params []string) {
	method, target, _ := strings.Cut(r.request, " ")
	path, query, _ := strings.Cut(target, "?")
	return method, path, strings.FieldsFunc(query, func(c rune) bool { return c == '&' })
}

func groupOf(path string) string {
	rest, _ := strings.CutPrefix(path, "/v1/")
	group, _, _ := strings.Cut(rest, "/")
	return group
}

// Find returns the resource of a path, with the argument in the path; nil if there is none.
func Find(path string) (*Resource, string) {
	for _, e := range resources[groupOf(path)] {
		arg, ok := strings.CutPrefix(path, e.Prefix)
		if !ok || arg != "" && !strings.HasSuffix(e.Prefix, "/") {
			continue
		}
		if arg, ok = strings.CutSuffix(arg, e.Suffix); ok {
			return e, arg
		}
	}
	return nil, ""
}

// Route returns the route for a method; nil if there is none.
func (e *Resource) Route(name string) *Route {
	for i := range e.routes {
		if e.routes[i].Method == name {
			return e.routes[i]
		}
	}
	return nil
}
