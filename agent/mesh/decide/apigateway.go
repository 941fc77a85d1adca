package decide

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// APIPort is a port of an API gateway, with all its listeners.
type APIPort struct {
	*entry.APIListener            // the first one
	Hosts              []*APIHost // if two have one domain, the first one counts
	Service            string     // that gets the connections of a TCP listener
	HeadersKB          uint32     // the lowest limit of the listeners; 0: they have none

	Encrypts     bool // clients have to use TLS. Otherwise only those of some hosts do
	Versions     *entry.TLSSettings
	Certificates []APICertificate // none: no client speaks TLS
	SDS          *entry.SDS       // that of a listener; nil: they have none

	named    []entry.Reference  // the entries with certificates that there are
	secrets  map[string]*secret // certificates of SDS servers, by host name
	lacks    bool               // a listener names certificates, which may not be there
	problems []error

	kept map[string]*entry.HTTPRule // the rule that gets the requests of a match, by entry.MatchKey
}

// APIHost is a host name with the rules for its requests.
type APIHost struct {
	Name     string // which tells it from the others
	Domains  []string
	Rules    []APIRule // the first one that fits counts
	Encrypts bool      // a route has a certificate for it

	first *entry.HTTPRoute // the route whose spelling it has
}

// APIRule is for requests of one form.
type APIRule struct {
	match entry.HTTPRouteMatch
	*entry.HTTPRule
}

// APIPorts are those of an API gateway, in their order. problems say what is left out.
func APIPorts(s *state.Proxy) (all []*APIPort, problems []error) {
	g, ports := s.API, map[int]*APIPort{}
	if g == nil || g.Entry == nil || g.Bound == nil {
		return nil, nil
	}
	for i := range g.Entry.Listeners {
		l := &g.Entry.Listeners[i]
		at := slices.IndexFunc(g.Bound.Listeners, func(o entry.BoundListener) bool { return o.Name == l.Name })
		if at < 0 {
			continue
		}
		if ports[l.Port] == nil {
			ports[l.Port] = &APIPort{APIListener: l, secrets: map[string]*secret{}, kept: map[string]*entry.HTTPRule{}}
		}
		ports[l.Port].listen(s, l, &g.Bound.Listeners[at])
	}
	for _, port := range slices.Sorted(maps.Keys(ports)) {
		p := ports[port]
		slices.SortFunc(p.Hosts, func(x, y *APIHost) int { return strings.Compare(x.Name, y.Name) })
		for _, h := range p.Hosts {
			h.Rules = slices.DeleteFunc(h.Rules, func(r APIRule) bool {
				return cmp.Or(p.kept[entry.MatchKey(port, h.Domains[0], r.match)], r.HTTPRule) != r.HTTPRule
			})
			slices.SortStableFunc(h.Rules, precedes)
		}
		if p.lacks && len(p.named)+len(p.secrets) == 0 {
			p.problems = append(p.problems, fmt.Errorf("the listener %q is skipped: %w", p.Name, errNoCertificate))
		} else {
			p.certified(g)
			all = append(all, p)
		}
		problems = append(problems, p.problems...)
	}
	return all, problems
}

// listen adds a listener to its port.
func (p *APIPort) listen(s *state.Proxy, l *entry.APIListener, bound *entry.BoundListener) {
	p.name(s.API, bound.Certificates)
	p.secure(s.API.Entry, l)
	if kb := l.MaxRequestHeadersKB; kb > 0 {
		p.HeadersKB = min(kb, cmp.Or(p.HeadersKB, kb))
	}
	for _, ref := range bound.Routes {
		if r := s.API.HTTPRoutes[ref.Name]; r != nil && entry.SpeaksHTTP(l.Protocol) {
			p.take(s, l, r)
		}
		// entry.Bind leaves a port one tcp-route. In an old stored binding, the last one counts.
		if r := s.API.TCPRoutes[ref.Name]; r != nil && l.Protocol == "tcp" && len(r.Services) > 0 {
			p.Service = r.Services[0].Name
			p.certify("*", s.API.Entry.SDSOf(l, r.SDS()))
		}
	}
}

// take adds the rules of a route to the hosts that they are for.
func (p *APIPort) take(s *state.Proxy, l *entry.APIListener, r *entry.HTTPRoute) {
	sds := s.API.Entry.SDSOf(l, r.SDS())
	for _, host := range l.Hosts(r) {
		// Routes share a host however they spell it. One that spells it in two ways is told of that mistake.
		at := slices.IndexFunc(p.Hosts, func(h *APIHost) bool {
			return h.Domains[0] == host || h.first != r && strings.EqualFold(h.Domains[0], host)
		})
		if at < 0 {
			at, p.Hosts = len(p.Hosts), append(p.Hosts, &APIHost{first: r, Domains: state.WithPort([]string{host}, p.Port),
				Name: fmt.Sprintf("%s-%s-%x", s.Registration.Service, l.Name, crc32.ChecksumIEEE([]byte(host)))})
		}
		h := p.Hosts[at]
		h.Encrypts = h.Encrypts || sds != nil
		p.certify(host, sds)
		for i := range r.Rules {
			for _, m := range r.Rules[i].Forms() {
				h.Rules = append(h.Rules, APIRule{m, &r.Rules[i]})
				// The order of the routes cannot tell this if they have different listeners, or each has a match of the other.
				if key := entry.MatchKey(p.Port, host, m); len(r.Rules[i].Services) > 0 && s.API.Bound.Serves(r.Name, key) {
					p.kept[key] = cmp.Or(p.kept[key], &r.Rules[i])
				}
			}
		}
	}
}

// precedes puts the rule for the most precise form of requests first: the one with the longest path, then the one with
// the most headers, then the one with the most parameters.
func precedes(x, y APIRule) int {
	return cmp.Or(len(y.path().value)-len(x.path().value), len(y.match.Headers)-len(x.match.Headers),
		len(y.match.Query)-len(x.match.Query), y.narrows()-x.narrows())
}

// narrows grows with what else a rule asks for. Behind one that asks for less, it would never be used.
func (r *APIRule) narrows() (n int) {
	if r.match.Path.Match == "exact" {
		n += 2
	}
	if r.match.Method != "" {
		n++
	}
	return n
}
