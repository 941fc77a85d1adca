package envoy

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"golang.org/x/net/http/httpguts"

	"concord/catalog/entry"
)

// Envoy refuses a whole table of routes for one header or domain that it does not like. So all that users write into
// such tables passes here.

// changes are what happens to headers on their way.
func changes(m *entry.HeaderModifiers) (add []*core.HeaderValueOption, remove []string) {
	if m == nil {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(m.Add)) {
		add = append(add, &core.HeaderValueOption{Header: &core.HeaderValue{Key: name, Value: m.Add[name]}})
	}
	for _, name := range slices.Sorted(maps.Keys(m.Set)) {
		add = append(add, &core.HeaderValueOption{Header: &core.HeaderValue{Key: name, Value: m.Set[name]},
			AppendAction: core.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD})
	}
	return add, m.Remove
}

// tidy returns hosts as Envoy takes them, and notes what it has left out.
func (b *builder) tidy(hosts []*route.VirtualHost) []*route.VirtualHost {
	seen := map[string]bool{}
	for _, h := range hosts {
		h.Domains = slices.DeleteFunc(h.Domains, func(domain string) bool {
			small := strings.ToLower(domain)
			twice := seen[small]
			seen[small] = true
			return twice && b.note(errTwice, "the domain %q", domain)
		})
		all := rewrite(&h.RequestHeadersToAdd)
		b.headers(&h.RequestHeadersToAdd, &h.RequestHeadersToRemove)
		b.headers(&h.ResponseHeadersToAdd, &h.ResponseHeadersToRemove)
		for _, r := range h.Routes {
			host := cmp.Or(all, rewrite(&r.RequestHeadersToAdd))
			b.headers(&r.RequestHeadersToAdd, &r.RequestHeadersToRemove)
			b.headers(&r.ResponseHeadersToAdd, &r.ResponseHeadersToRemove)
			if to := r.GetRoute(); to != nil && host != "" {
				to.HostRewriteSpecifier = &route.RouteAction_HostRewriteLiteral{HostRewriteLiteral: host}
			}
			for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
				if own := rewrite(&c.RequestHeadersToAdd); own != "" && host == "" { // the route has the last word
					c.HostRewriteSpecifier = &route.WeightedCluster_ClusterWeight_HostRewriteLiteral{HostRewriteLiteral: own}
				}
				b.headers(&c.RequestHeadersToAdd, &c.RequestHeadersToRemove)
				b.headers(&c.ResponseHeadersToAdd, &c.ResponseHeadersToRemove)
			}
		}
	}
	return slices.DeleteFunc(hosts, func(h *route.VirtualHost) bool { return len(h.Domains) == 0 })
}

var errTwice = errors.New("it is used twice on this port, and only the first use receives its requests")

// rewrite takes out the name of the host that requests are to have; "": they keep theirs. Envoy has a setting of its
// own for that.
func rewrite(list *[]*core.HeaderValueOption) (host string) {
	*list = slices.DeleteFunc(*list, func(h *core.HeaderValueOption) bool {
		if !strings.EqualFold(h.Header.Key, "host") || strings.Contains(h.Header.Value, "%") { // a host has no operators
			return false
		}
		host = h.Header.Value
		return true
	})
	return host
}

// headers leaves out changes of headers that Envoy would refuse.
func (b *builder) headers(add *[]*core.HeaderValueOption, remove *[]string) {
	*add = slices.DeleteFunc(*add, func(h *core.HeaderValueOption) bool {
		value, err := formatted(h.Header.Value, inHeader)
		h.Header.Value = value
		b.note(err, "the value of the header %q", h.Header.Key)
		return b.note(errors.Join(settable(h.Header.Key), h.ValidateAll()), "the header %q", h.Header.Key)
	})
	*remove = slices.DeleteFunc(slices.Clone(*remove), func(name string) bool {
		return b.note(changeable(name), "the header %q", name)
	})
}

// settable tells why Envoy does not set a header. If a message says another length than it has, the other side takes
// the rest for the next request.
func settable(name string) error {
	if strings.EqualFold(name, "content-length") || strings.EqualFold(name, "transfer-encoding") {
		return errors.New("it controls message framing, so proxies set it themselves")
	}
	return changeable(name)
}

// changeable tells why Envoy does not set or remove a header.
func changeable(name string) error {
	switch {
	case strings.EqualFold(name, "host"):
		return errors.New("proxies can set it only in requests, and only to a plain host name")
	case strings.HasPrefix(name, ":"):
		return errors.New("proxies cannot set pseudo-headers. Use the header Host in place of :authority, " +
			"and PrefixRewrite in place of :path")
	case !httpguts.ValidHeaderFieldName(name):
		return errors.New("it is not a valid header name")
	}
	return nil
}
