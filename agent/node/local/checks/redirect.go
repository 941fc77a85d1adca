package checks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"concord/agent/node/local"
	"concord/transport/network"
)

// maxRedirects bounds how many redirects of a service the check follows.
const maxRedirects = 10

// errElsewhere tells why the check did not follow a redirect.
var errElsewhere = errors.New("the redirect leads to another server, which is not followed: check that one by its " +
	"own address")

// checkedServer keeps an HTTP check at the server that its definition names. The agent can reach more servers than
// others can. A service must not lead it to them, because everyone can read the response in the check's output.
type checkedServer struct {
	scheme  string
	address endpoint // in the check's URL
	virtual endpoint // in its header Host, by which the server knows itself
	dialer  network.Dialer
	cfg     *Config
}

// endpoint is a host and a port, in one spelling.
type endpoint struct{ host, port string }

func endpointOf(u *url.URL) endpoint {
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return endpoint{strings.ToLower(u.Hostname()), cmp.Or(u.Port(), port)}
}

func newCheckedServer(def *local.CheckDefinition, cfg *Config) *checkedServer {
	u, err := url.Parse(def.HTTP)
	if err != nil {
		u = new(url.URL) // each run reports the error, before it dials
	}
	return &checkedServer{scheme: u.Scheme, address: endpointOf(u), dialer: dialer(cfg), cfg: cfg,
		virtual: endpointOf(&url.URL{Scheme: u.Scheme, Host: cmp.Or(header(def).Get("Host"), u.Host)})}
}

// checkRedirect follows redirects within the server, and from HTTP to HTTPS of the same host.
func (s *checkedServer) checkRedirect(next *http.Request, before []*http.Request) error {
	if len(before) > maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	to := endpointOf(next.URL)
	upgrade := s.scheme == "http" && next.URL.Scheme == "https"
	if to == s.virtual || (to.port == s.address.port || upgrade) && s.isCalled(next.Context(), to.host) {
		return nil
	}
	return errElsewhere
}

// isCalled tells whether a name or an IP address stands for the server's host.
func (s *checkedServer) isCalled(ctx context.Context, host string) bool {
	if host == s.address.host || host == s.virtual.host {
		return true
	}
	names := network.Or(s.dialer.Network)
	// A URL without a host means this machine. A name that does not resolve has no address in common.
	own, _ := names.LookupIP(ctx, cmp.Or(s.address.host, "localhost"))
	other, _ := names.LookupIP(ctx, host)
	return slices.ContainsFunc(own, func(a netip.Addr) bool {
		return slices.ContainsFunc(other, func(b netip.Addr) bool { return a.Unmap() == b.Unmap() })
	}) || s.bothHere(own, other)
}

// bothHere tells whether the server and the target of a redirect are both on the agent's host, the only one whose
// addresses are all known. Any of the server's addresses may be dialled, so each must be here.
func (s *checkedServer) bothHere(server, target []netip.Addr) bool {
	active, rest, _ := s.cfg.Interfaces() // after an error, only loopback addresses count
	assigned := slices.Concat(active, rest)
	here := func(ip netip.Addr) bool {
		ip = ip.Unmap()
		return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(assigned, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip.AsSlice())
		})
	}
	elsewhere := func(ip netip.Addr) bool { return !here(ip) }
	return len(server) > 0 && !slices.ContainsFunc(server, elsewhere) && slices.ContainsFunc(target, here)
}

// dial connects to the host in the check's URL, whatever a redirect calls it. So a name cannot resolve to the server
// when it is checked, and to another one when it is dialled.
func (s *checkedServer) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	to := endpointOf(&url.URL{Host: address})
	if to == s.virtual {
		to = s.address
	}
	return s.dialer.DialContext(ctx, protocol, net.JoinHostPort(s.address.host, to.port))
}
