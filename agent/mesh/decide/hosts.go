package decide

import (
	"cmp"
	"strings"
)

// Hosts finds what belongs to the name of a host, as Envoy does. A domain that is the name counts first. Then comes the
// longest one that begins with "*", then the longest one that ends with it, and then "*" alone.
type Hosts[T any] struct {
	owners map[string]T
	wild   []string
}

// Add gives a domain an owner, unless it has one.
func (h *Hosts[T]) Add(domain string, owner T) {
	domain = strings.ToLower(domain)
	if _, taken := h.owners[domain]; taken {
		return
	}
	if h.owners == nil {
		h.owners = map[string]T{}
	}
	if h.owners[domain] = owner; strings.HasPrefix(domain, "*") || strings.HasSuffix(domain, "*") {
		h.wild = append(h.wild, domain)
	}
}

// Empty tells whether no domain has an owner.
func (h *Hosts[T]) Empty() bool { return len(h.owners) == 0 }

// Find returns the owner of a host. A "*" in a longer domain stands for at least one letter.
func (h *Hosts[T]) Find(host string) (owner T, ok bool) {
	host = strings.ToLower(host)
	if owner, ok = h.owners[host]; ok {
		return owner, true
	}
	var byEnd, byBeginning string
	for _, domain := range h.wild {
		switch {
		case domain == "*" || len(host) < len(domain):
		case domain[0] == '*':
			if len(domain) > len(byEnd) && strings.HasSuffix(host, domain[1:]) {
				byEnd = domain
			}
		case len(domain) > len(byBeginning) && strings.HasPrefix(host, domain[:len(domain)-1]):
			byBeginning = domain
		}
	}
	owner, ok = h.owners[cmp.Or(byEnd, byBeginning, "*")]
	return owner, ok
}
