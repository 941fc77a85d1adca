package envoy

import (
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// localApp is the cluster of the service that a sidecar stands for.
const localApp = "local_app"

// sni is the name by which gateways know the instances of a service.
func (b *builder) sni(subset, service string) string {
	return state.ServerName(subset, service, b.Datacenter, b.TrustDomain)
}

// identity is what the certificates of a service have as their URI.
func (b *builder) identity(datacenter, service string) string {
	return identity(b.TrustDomain, datacenter, service)
}

func identity(trustDomain, datacenter, service string) string {
	s := authority.Service{TrustDomain: trustDomain, Namespace: "default", Datacenter: datacenter, Name: service}
	return s.URI().String()
}

// identityPattern matches the identities of a service in all datacenters; "*": those of all services. Capitals do not
// count in names.
func identityPattern(trustDomain, service string) string {
	name := "[^/]+"
	if service != "*" {
		name = "(?i:" + regexp.QuoteMeta(url.PathEscape(service)) + ")"
	}
	return "^spiffe://" + trustDomain + "/ns/default/dc/[^/]+/svc/" + name + "$"
}

// clusterName is that of a target in a chain. Chains for clients that want something else have clusters of their own.
func clusterName(c *entry.Chain, t *entry.ChainTarget) string {
	return strings.TrimPrefix(c.CustomizationHash+"~", "~") + t.Name
}

// upstreamName names an upstream in listeners and routes.
func upstreamName(u *catalog.Upstream) string {
	name := u.DestinationName
	switch {
	case u.DestinationPeer != "":
		name += "?peer=" + u.DestinationPeer
	case u.Datacenter != "":
		name += "?dc=" + u.Datacenter
	}
	if u.DestinationPort != "" {
		name += "?port=" + u.DestinationPort
	}
	if isQuery(u) {
		name = u.DestinationType + ":" + name
	}
	return name
}

func isQuery(u *catalog.Upstream) bool { return u.DestinationType == "prepared_query" }

// hostPort is an address with its port, as listeners have it in their names.
func hostPort(host string, port int) string {
	return net.JoinHostPort(host, strconv.Itoa(port))
}
