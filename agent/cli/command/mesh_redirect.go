package command

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/internal/sys/loopback"
)

// The chains of iptables, with the names that Consul gives them.
const (
	inboundChain   = "CONSUL_PROXY_INBOUND"
	toInboundChain = "CONSUL_PROXY_IN_REDIRECT"
	outboundChain  = "CONSUL_PROXY_OUTPUT"
	toProxyChain   = "CONSUL_PROXY_REDIRECT"
	dnsChain       = "CONSUL_DNS_REDIRECT"
)

// usualOutbound is where a transparent proxy gets the connections of its service.
const usualOutbound = 15001

// family has rules of its own.
type family struct {
	program  string
	loopback netip.Addr
}

var (
	ipv4 = family{"iptables", netip.MustParseAddr(loopback.IPv4)}
	ipv6 = family{"ip6tables", netip.IPv6Loopback()}
)

func (f family) has(ip netip.Addr) bool { return ip.Is4() == f.loopback.Is4() }

// redirection says which connections go through a proxy.
type redirection struct {
	id, node, uid, dns, netns          string
	inbound, outbound, dnsPort         int
	noInbound, noOutbound, noNets, ids list
	show, ipv6                         bool
}

func redirectTraffic(fs *flag.FlagSet) func(*call) error {
	r := &redirection{}
	fs.StringVar(&r.id, "proxy-id", "",
		"Service ID of the proxy on the local agent. The ports are read from its registration.")
	fs.StringVar(&r.node, "node-name", "",
		"Catalog node of the proxy, if it is not registered with an agent. Needs -proxy-id.")
	fs.StringVar(&r.uid, "proxy-uid", "", "User ID that the proxy runs as. Its own traffic is not redirected.")
	fs.IntVar(&r.inbound, "proxy-inbound-port", 0, "Inbound port of the proxy, if -proxy-id is not given.")
	fs.IntVar(&r.outbound, "proxy-outbound-port", 0, "Outbound port of the proxy (default 15001).")
	fs.StringVar(&r.dns, "consul-dns-ip", "", "IP address to which all DNS queries are redirected.")
	fs.IntVar(&r.dnsPort, "consul-dns-port", 0,
		"Port to which all DNS queries are redirected. Without -consul-dns-ip, the address is loopback.")
	fs.Var(&r.noInbound, "exclude-inbound-port", "Inbound port that bypasses the proxy. Can be repeated.")
	fs.Var(&r.noOutbound, "exclude-outbound-port", "Outbound port that bypasses the proxy. Can be repeated.")
	fs.Var(&r.noNets, "exclude-outbound-cidr", "Outbound network that bypasses the proxy. Can be repeated.")
	fs.Var(&r.ids, "exclude-uid", "User ID whose traffic bypasses the proxy. Can be repeated.")
	fs.StringVar(&r.netns, "netns", "",
		"Path of the network namespace in which to install the rules; by default that of this command.")
	fs.BoolVar(&r.ipv6, "ipv6", false,
		"Also redirect IPv6. With -proxy-id this is automatic if the agent binds an IPv6 address.")
	fs.BoolVar(&r.show, "dry-run", false, "Print the commands instead of running them.")
	return func(c *call) error {
		if err := r.complete(c); err != nil {
			return fmt.Errorf("==> %w", err) // so that scripts find it as they do with Consul
		}
		families := []family{ipv4}
		if r.ipv6 {
			families = append(families, ipv6)
		}
		for _, f := range families {
			rules, err := r.rules(f) // what is wrong with the flags shows in the first family
			if err != nil {
				return err
			}
			if err := r.apply(c, f, rules); err != nil {
				return fmt.Errorf("Error setting up traffic redirection rules: %w", err)
			}
		}
		if !r.show {
			c.ui.Output("Successfully applied traffic redirection rules")
		}
		return nil
	}
}

// complete takes the ports from the registration of the proxy.
func (r *redirection) complete(c *call) error {
	switch {
	case r.uid == "":
		return errors.New("-proxy-uid is required")
	case r.id == "" && r.inbound == 0:
		return errors.New("either -proxy-id or -proxy-inbound-port are required")
	case r.id == "" && r.node != "":
		return errors.New("-node-name needs -proxy-id")
	case r.id != "" && (r.inbound != 0 || r.outbound != 0):
		return errors.New("-proxy-inbound-port and -proxy-outbound-port cannot be provided together with -proxy-id. " +
			"Proxy's inbound and outbound ports are retrieved automatically from the proxy's configuration")
	}
	if r.id != "" {
		s, err := r.proxy(c)
		if err != nil {
			return err
		}
		if s.Kind != catalog.KindProxy {
			return fmt.Errorf("service %s is not a proxy service", r.id)
		}
		r.ipv6 = r.ipv6 || r.catchesIPv6(c, &s)
		r.inbound, r.outbound = s.Port, s.Proxy.TransparentProxy.OutboundListenerPort
		if port, ok := s.Proxy.Config["bind_port"].(float64); ok {
			r.inbound = int(port)
		}
		for _, p := range s.Proxy.Expose.Paths {
			r.noInbound = append(r.noInbound, strconv.Itoa(p.ListenerPort))
		}
		for _, key := range []string{"envoy_prometheus_bind_addr", "envoy_stats_bind_addr"} {
			address, _ := s.Proxy.Config[key].(string)
			if _, port, err := net.SplitHostPort(address); err == nil {
				r.noInbound = append(r.noInbound, port)
			}
		}
	}
	r.outbound = cmp.Or(r.outbound, usualOutbound)
	return nil
}

// registration is what the ports of a proxy depend on.
type registration struct {
	ID, Kind, Address string
	Port              int
	Proxy             catalog.ProxyConfig
}

// catchesIPv6 tells whether a proxy listens for redirected connections of that family. Tokens of sidecars may not ask
// the agent for its address. Then the one that it chose for the service tells.
func (r *redirection) catchesIPv6(c *call, s *registration) bool {
	if r.node != "" {
		return state.IsIPv6(s.Address)
	}
	var self struct{ DebugConfig struct{ BindAddr string } }
	if c.api.Get("/v1/agent/self", nil, &self) != nil {
		return state.IsIPv6(s.Proxy.LocalServiceAddress)
	}
	return state.IsIPv6(self.DebugConfig.BindAddr)
}

// proxy asks the agent for the registration of the proxy, or the catalog for that at a node.
func (r *redirection) proxy(c *call) (s registration, err error) {
	if r.node == "" {
		if err := c.api.Get("/v1/agent/service/"+r.id, nil, &s); err != nil {
			return s, fmt.Errorf("failed to fetch proxy service from Consul Agent: %w", err)
		}
		return s, nil
	}
	var found struct{ Services []registration }
	if err := c.api.Get("/v1/catalog/node-services/"+r.node, nil, &found); err != nil {
		return s, fmt.Errorf("failed to fetch proxy service from the catalog: %w", err)
	}
	at := slices.IndexFunc(found.Services, func(s registration) bool { return s.ID == r.id })
	if at < 0 {
		return s, fmt.Errorf("the catalog has no service with the ID %q at the node %q", r.id, r.node)
	}
	return found.Services[at], nil
}

// rules are the arguments of iptables, in their order.
func (r *redirection) rules(f family) (all [][]string, err error) {
	add := func(text string, args ...any) { all = append(all, strings.Fields(fmt.Sprintf(text, args...))) }
	for _, chain := range []string{inboundChain, toInboundChain, outboundChain, toProxyChain, dnsChain} {
		add("-N %s", chain)
	}
	add("-A %s -p tcp -j REDIRECT --to-port %d", toProxyChain, r.outbound)
	to, err := r.resolver(f)
	if err != nil {
		return nil, err
	}
	if to != "" {
		for _, protocol := range []string{"udp", "tcp"} {
			add("-A %s -p %s --dport 53 -j DNAT --to-destination %s", dnsChain, protocol, to)
		}
		for _, protocol := range []string{"udp", "tcp"} {
			add("-A OUTPUT -p %s --dport 53 -j %s", protocol, dnsChain)
		}
	}
	add("-A OUTPUT -p tcp -j %s", outboundChain)
	for _, uid := range append([]string{r.uid}, r.ids...) {
		if _, err := strconv.ParseUint(uid, 10, 32); err != nil {
			return nil, fmt.Errorf("a user ID must be a number, not %q", uid)
		}
		add("-A %s -m owner --uid-owner %s -j RETURN", outboundChain, uid)
	}
	add("-A %s -d %s/%d -j RETURN", outboundChain, f.loopback, f.loopback.BitLen())
	for _, n := range r.noNets {
		network, err := netip.ParsePrefix(n)
		ip := network.Addr()
		if err != nil {
			if ip, err = netip.ParseAddr(n); err != nil {
				return nil, fmt.Errorf("-exclude-outbound-cidr: %w", err)
			}
		}
		if f.has(ip) {
			add("-A %s -d %s -j RETURN", outboundChain, n)
		}
	}
	if bad := slices.IndexFunc(slices.Concat(r.noInbound, r.noOutbound), notPort); bad >= 0 {
		return nil, fmt.Errorf("%q is not a valid port", slices.Concat(r.noInbound, r.noOutbound)[bad])
	}
	for _, port := range r.noOutbound {
		add("-A %s -p tcp --dport %s -j RETURN", outboundChain, port)
	}
	add("-A %s -j %s", outboundChain, toProxyChain)
	add("-A %s -p tcp -j REDIRECT --to-port %d", toInboundChain, r.inbound)
	add("-A PREROUTING -p tcp -j %s", inboundChain)
	for _, port := range r.noInbound {
		add("-A %s -p tcp --dport %s -j RETURN", inboundChain, port)
	}
	add("-A %s -p tcp -j %s", inboundChain, toInboundChain)
	return all, nil
}

// resolver is the DNS server that gets all questions of a family; empty: they stay as they are.
func (r *redirection) resolver(f family) (string, error) {
	ip, err := netip.ParseAddr(cmp.Or(r.dns, f.loopback.String()))
	switch {
	case err != nil:
		return "", fmt.Errorf("-consul-dns-ip: %w", err)
	case ip.Is6() && !r.ipv6:
		return "", errors.New("-consul-dns-ip is an IPv6 address, but only IPv4 is redirected: add -ipv6")
	case r.dnsPort != 0 && notPort(strconv.Itoa(r.dnsPort)):
		return "", fmt.Errorf("-consul-dns-port: %d is not a valid port", r.dnsPort)
	case !f.has(ip) || r.dns == "" && r.dnsPort == 0:
		return "", nil
	case r.dnsPort == 0:
		return ip.String(), nil
	}
	return net.JoinHostPort(ip.String(), strconv.Itoa(r.dnsPort)), nil
}

func notPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err != nil || n == 0
}

const iptablesTimeout = 10 * time.Second

// apply gives all rules to iptables at once, so that all or none count, or prints them as single commands.
func (r *redirection) apply(c *call, f family, rules [][]string) error {
	if r.show {
		for _, rule := range rules {
			c.ui.Output(strings.Join(slices.Concat(r.within(f.program, "-w", "-t", "nat"), rule), " "))
		}
		return nil
	}
	present, err := execute("", r.within(f.program, "-w", "-t", "nat", "-S")...)
	if err == nil {
		_, err = execute(table(rules, present), r.within(f.program+"-restore", "-w", "--noflush")...)
	}
	return err
}

// within is a command in the network namespace of the service.
func (r *redirection) within(command ...string) []string {
	if r.netns == "" {
		return command
	}
	return append([]string{"nsenter", "--net=" + r.netns, "--"}, command...)
}

// table is the input of iptables-restore. Its rules take the place of those that an earlier call of this command made.
func table(rules [][]string, present string) string {
	var b strings.Builder
	b.WriteString("*nat\n")
	for _, rule := range rules {
		if rule[0] == "-N" {
			fmt.Fprintf(&b, ":%s - [0:0]\n", rule[1]) // which also empties a chain
		}
	}
	for line := range strings.Lines(present) {
		if from, ours := strings.CutPrefix(line, "-A "); ours && !strings.HasPrefix(from, "CONSUL_") &&
			strings.Contains(from, " -j CONSUL_") {
			b.WriteString("-D " + from)
		}
	}
	for _, rule := range rules {
		if rule[0] != "-N" {
			b.WriteString(strings.Join(rule, " ") + "\n")
		}
	}
	return b.String() + "COMMIT\n"
}

// execute runs a program, and returns what it prints.
func execute(input string, words ...string) (string, error) {
	if _, err := exec.LookPath(words[0]); err != nil {
		return "", fmt.Errorf("%s is not installed: install it, or print the rules with -dry-run", words[0])
	}
	ctx, cancel := context.WithTimeout(context.Background(), iptablesTimeout)
	defer cancel()
	run := exec.CommandContext(ctx, words[0], words[1:]...)
	run.Stdin = strings.NewReader(input)
	out, err := run.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, bytes.TrimSpace(out))
	}
	return string(out), nil
}
