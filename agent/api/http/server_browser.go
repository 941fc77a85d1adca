package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
)

// guard keeps pages of the web from driving an agent by the browser of a person who can reach it. There are two ways:
//   - a page sends a request to the agent's address. The browser then names the page in Origin, or says cross-site;
//   - a page's own name is made to lead to the agent after the page was loaded (DNS rebinding). For the browser the
//     agent is then the page's own server, and only the name in Host is strange.
//
// Programs are not concerned: any name may lead to an agent. Behind a proxy only the first way is checked, because only
// the proxy knows its names.
type guard struct {
	// allowed is Access-Control-Allow-Origin of the configured headers: a page that the operator lets in, "*" for all.
	allowed string
	// names are this machine's, in lower case.
	names   []string
	origins *http.CrossOriginProtection
}

func newGuard(headers map[string]string) *guard {
	g := &guard{names: ownNames(), origins: http.NewCrossOriginProtection()}
	for k, v := range headers {
		if strings.EqualFold(k, "Access-Control-Allow-Origin") {
			g.allowed = v
		}
	}
	return g
}

// ownNames are the names that this machine knows without asking the DNS, where a stranger could respond. If a file
// cannot be read, its names are missing, and browsers that use them are refused.
var ownNames = sync.OnceValue(func() []string {
	hostname, err := os.Hostname()
	if err != nil {
		return nil
	}
	hosts, _ := os.ReadFile("/etc/hosts")
	resolv, _ := os.ReadFile("/etc/resolv.conf")
	return namesOf(hostname, string(hosts), string(resolv))
})

// namesOf are the names of a machine: its hostname, the same with the domains of resolv.conf, and its names in hosts.
func namesOf(hostname, hosts, resolv string) []string {
	hostname = strings.ToLower(hostname)
	names := []string{hostname}
	if strings.Contains(hostname, ".") {
		return names
	}
	for line := range strings.Lines(strings.ToLower(resolv)) {
		if f := strings.Fields(line); len(f) > 1 && (f[0] == "search" || f[0] == "domain") {
			for _, domain := range f[1:] {
				names = append(names, hostname+"."+strings.Trim(domain, "."))
			}
		}
	}
	for line := range strings.Lines(strings.ToLower(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		for _, name := range strings.Fields(line) {
			if strings.HasPrefix(name, hostname+".") {
				names = append(names, name)
			}
		}
	}
	return names
}

// isBrowser tells whether a web page may have sent a request. All browsers send Accept-Language, which a page can
// change but not remove. They send Sec-Fetch-Site only to origins that they trust. All name Gecko, too. "Mozilla/"
// alone proves nothing, because PowerShell begins with it.
func isBrowser(h http.Header) bool {
	return h["Origin"] != nil || h["Accept-Language"] != nil || h["Sec-Fetch-Site"] != nil ||
		slices.ContainsFunc(h["User-Agent"], func(agent string) bool { return strings.Contains(agent, "Gecko") })
}

// seeProxies points to the whole configuration.
const seeProxies = ` (see "Behind a reverse proxy" in docs/ui/README.md)`

// check tells why a request is refused; nil if it is not.
func (g *guard) check(r *http.Request) error {
	h := r.Header
	if !isBrowser(h) {
		return nil
	}
	if g.allowed != "" && (g.allowed == "*" || g.allowed == h.Get("Origin")) {
		return nil
	}
	if g.rebound(r) && g.allowed != "http://"+r.Host {
		return fmt.Errorf("Browser requests for the host %q are refused, to prevent DNS rebinding: use the agent's "+
			"IP address or localhost, "+
			"or allow the origin with Access-Control-Allow-Origin in http_config.response_headers. "+
			`A reverse proxy that serves only its own name can add a header, in nginx with `+
			`"proxy_set_header Sec-Fetch-Mode cors;"%s%s`, r.Host, seeProxies, forPrograms(h))
	}
	if err := g.origins.Check(r); err != nil && (h["Sec-Fetch-Site"] != nil || !fromOwnPage(r)) {
		return fmt.Errorf("Cross-origin writes are refused (%w): "+
			"allow the origin with Access-Control-Allow-Origin in http_config.response_headers. "+
			`A reverse proxy must pass on Host with its port, in nginx with "proxy_set_header Host $http_host;"%s`,
			err, seeProxies)
	}
	return nil
}

// fromOwnPage tells whether a request without Sec-Fetch-Site comes from a page of the site that it was sent to,
// although a proxy has changed Host. A page of another site cannot set the headers that this relies on: the browser
// would first ask for permission in a CORS preflight.
func fromOwnPage(r *http.Request) bool {
	if r.Header["X-Concord-Fields"] != nil { // the web UI sends it. By default, nginx passes on nothing of Host.
		return true
	}
	hosts := append([]string{r.Host}, strings.Split(r.Header.Get("X-Forwarded-Host"), ",")...)
	for pair := range strings.SplitSeq(strings.ReplaceAll(r.Header.Get("Forwarded"), ",", ";"), ";") {
		if name, host, _ := strings.Cut(pair, "="); strings.EqualFold(strings.TrimSpace(name), "host") {
			hosts = append(hosts, host)
		}
	}
	scheme, origin, _ := strings.Cut(r.Header.Get("Origin"), "://")
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[scheme]
	return origin != "" && slices.ContainsFunc(hosts, func(host string) bool {
		return strings.EqualFold(strings.TrimSuffix(strings.Trim(host, ` "`), defaultPort), origin)
	})
}

// forPrograms is the advice for a client that only Accept-Language makes a browser. It cannot be served, because a page
// can change that header and User-Agent, and so send the same.
func forPrograms(h http.Header) string {
	others := h.Clone()
	if others.Del("Accept-Language"); isBrowser(others) {
		return ""
	}
	return ". This request counts as a browser's because of its header Accept-Language: " +
		`a program can leave that out, or add "Sec-Fetch-Mode: cors"`
}

// rebound tells whether a browser on this machine uses a public name for the agent. A proxy would use another port,
// or add Sec-Fetch-Mode. Browsers send that header to addresses that such a name could not lead to, and some programs
// always do. Over TLS, a browser would not accept the agent's certificate for a stranger's name.
func (g *guard) rebound(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	if !ok || err != nil || r.TLS != nil || r.Header["Sec-Fetch-Mode"] != nil {
		return false
	}
	if from := remote.Addr().Unmap(); !from.IsLoopback() && from != local.AddrPort().Addr().Unmap() {
		return false
	}
	name, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		name, port = r.Host, "80"
	}
	return port == fmt.Sprint(local.Port) && !g.ownName(strings.ToLower(strings.TrimSuffix(name, ".")))
}

// ownName tells whether no stranger can own a name in the public DNS.
func (g *guard) ownName(name string) bool {
	if _, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil || slices.Contains(g.names, name) {
		return true
	}
	switch name[strings.LastIndexByte(name, '.')+1:] {
	case name, "localhost", "local", "internal", "consul", "lan", "test":
		return true
	}
	return strings.HasSuffix(name, ".home.arpa")
}
