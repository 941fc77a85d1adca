package state

import (
	"slices"
	"strings"
)

// AnyPort is the protocol in TLS (ALPN) that all callers of named ports offer, behind that of their port. Envoy only
// matches whole names, so it needs this one to refuse ports that it does not have.
const AnyPort = "concord-port"

// PortProtocol is the protocol by which a caller asks for a named port, and by which a sidecar agrees.
func PortProtocol(port string) string { return AnyPort + "/" + strings.ToLower(port) }

// PortProtocols are those that the caller of a named port offers.
func PortProtocols(port string) []string { return []string{PortProtocol(port), AnyPort} }

// AskedPort is the named port in the protocols that a caller offers; empty: it wants the default one.
func AskedPort(protocols []string) string {
	for _, p := range protocols {
		if port, named := strings.CutPrefix(p, AnyPort+"/"); named {
			return port
		}
	}
	return ""
}

// AllUpstreams are the upstreams of a sidecar, with and without a named port.
func (p *Proxy) AllUpstreams() []*Upstream { return slices.Concat(p.Upstreams, p.PortUpstreams) }

// Label names an upstream in logs and metrics, as DNS does: "PORT.SERVICE", or the service alone.
func (u *Upstream) Label() string {
	if u.DestinationPort == "" {
		return u.DestinationName
	}
	return u.DestinationPort + "." + u.DestinationName
}
