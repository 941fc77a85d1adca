package config

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/daemon"
	"concord/agent/daemon/discover"
	"concord/agent/node/clusterid"
)

func (b *builder) addressKeys() []key {
	p := &b.out.Agent
	advertised, _ := b.written["advertise_addr"].(string)
	literal := advertised != "" && !strings.Contains(advertised, "{{")
	return []key{
		{name: "bind_addr", to: &p.Bind, def: netip.MustParseAddr(when(b.dev, "127.0.0.1", "0.0.0.0")), flag: "bind",
			shown: "BindAddr", help: "Address to listen on for gossip and server RPC. It is also the source address of " +
				"connections to other agents. If advertise_addr is an IPv6 address, the default is ::."},
		{name: "advertise_addr", to: &p.Advertise, flag: "advertise", shown: "AdvertiseAddrLAN",
			help: "Address that is advertised to other agents; by default bind_addr. If that is a wildcard, it is the " +
				"host's only private IPv4 or public IPv6 address on an interface that is up."},
		{name: "fail_on_lost_address", to: &p.Node.Agent.FailOnLostAddress, def: !literal,
			help: "Mark the instances at the advertised address as critical once the host has lost that address. If " +
				"advertise_addr is a literal address, which may be a floating one, the default is false."},
		{name: "client_addr", to: &b.client, def: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, flag: "client",
			help: "Addresses to listen on for HTTP, HTTPS, DNS and gRPC."},
		{name: "addresses.http", to: &b.httpOn,
			help: "Addresses to listen on for HTTP, including Unix sockets such as unix:///run/concord-client/http.sock; by default " +
				"client_addr."},
		{name: "addresses.https", to: &b.httpsOn,
			help: "Addresses to listen on for HTTPS, including Unix sockets; by default client_addr."},
		{name: "unix_sockets.user", to: &p.HTTPSockets.User, shown: "UnixSocketUser",
			help: "Owner of the Unix sockets, by name or ID; by default the agent's user."},
		{name: "unix_sockets.group", to: &p.HTTPSockets.Group, shown: "UnixSocketGroup",
			help: "Group of the Unix sockets, by name or ID."},
		{name: "unix_sockets.mode", to: &p.HTTPSockets.Mode, shown: "UnixSocketMode",
			help: "Permissions of the Unix sockets, in octal; by default 0700."},
		{name: "addresses.dns", to: &b.onDNS, help: "Addresses to listen on for DNS; by default client_addr."},
		{name: "ports.http", to: &b.httpPort, def: 8500, flag: "http-port", shown: "HTTPPort",
			help: "Port for HTTP; -1: disabled."},
		{name: "ports.https", to: &b.httpsPort, def: -1, flag: "https-port", shown: "HTTPSPort",
			help: "Port for HTTPS, conventionally 8501; -1: disabled. It needs a certificate."},
		{name: "addresses.grpc", to: &b.onGRPC, help: "Addresses to listen on for gRPC; by default client_addr."},
		{name: "addresses.grpc_tls", to: &b.onGRPCTLS,
			help: "Addresses to listen on for gRPC with TLS; by default client_addr."},
		{name: "ports.grpc", to: &b.grpcPort, def: when(b.dev, 8502, -1), flag: "grpc-port", shown: "GRPCPort",
			help: "Port for gRPC without TLS, conventionally 8502; -1: disabled. An agent with a certificate for gRPC " +
				"also needs ports.grpc_tls, which may be -1."},
		{name: "ports.grpc_tls", to: &b.grpcTLSPort, def: when(p.Node.Server, 8503, -1), flag: "grpc-tls-port",
			shown: "GRPCTLSPort", help: "Port for gRPC with TLS; -1: disabled."},
		{name: "performance.grpc_keepalive_interval", to: &p.GRPCConfig.KeepaliveInterval, def: 30 * time.Second,
			shown: "GRPCKeepaliveInterval",
			help:  "Idle time after which the agent sends a keepalive ping on a gRPC connection."},
		{name: "performance.grpc_keepalive_timeout", to: &p.GRPCConfig.KeepaliveTimeout, def: 20 * time.Second,
			shown: "GRPCKeepaliveTimeout", help: "Timeout for the response to a keepalive ping."},
		{name: "limits.grpc_max_conns_per_client", to: &p.GRPCConfig.ConnsPerClient, def: 256, shown: "GRPCMaxConnsPerClient",
			help: "Maximum number of connections from one address to each gRPC port. Above it, idle ones are closed; 0: no " +
				"limit."},
		{name: "xds.update_max_per_second", to: &p.GRPCConfig.UpdateRate, def: 250.0,
			shown: "XDSUpdateRateLimit", reloads: true,
			help: "Maximum number of proxies to which an agent sends an xDS update per second; 0: no limit."},
		{name: "ports.dns", to: &b.dnsPort, def: 8600, flag: "dns-port", shown: "DNSPort",
			help: "Port for DNS; -1: disabled."},
		{name: "ports.server", to: &p.ServerPort, def: 8300, flag: "server-port", shown: "ServerPort",
			help: "Port for server RPC."},
		{name: "ports.serf_lan", to: &p.SerfPort, def: 8301, flag: "serf-lan-port", shown: "SerfPortLAN",
			help: "Port for LAN gossip."},
		{name: "ports.serf_wan", to: &p.SerfWANPort, def: 8302, flag: "serf-wan-port", shown: "SerfPortWAN",
			help: "Port for WAN gossip, on servers; -1: disabled."},
	}
}

func (b *builder) addresses() {
	b.warnOfDecimalMode()
	p := &b.out.Agent
	switch {
	case b.given("advertise_addr"):
		b.reachable("Advertise address", p.Advertise)
		b.bindAdvertisedFamily()
	case p.Bind.IsValid() && p.Bind.IsUnspecified():
		ip, err := ownAddress(p.Bind.Is6())
		if err != nil {
			b.failHere("bind_addr: %s is a wildcard address, and %v: set the address to advertise with -advertise",
				p.Bind, err)
		} else if ip.IsLoopback() {
			b.warn("bind_addr: the host has no network, so this agent advertises %s, which no other host can reach", ip)
		}
		p.Advertise = ip
	default:
		p.Advertise = p.Bind
	}
	p.Node.Agent.IPv6 = p.Bind.Unmap().Is6()
	p.DNS.IPv6 = p.Node.Agent.IPv6
	b.ports()
	if len(b.client) == 0 {
		b.warn("client_addr is empty, client services (DNS, HTTP, HTTPS, GRPC) will not be listening for connections")
	}
	b.warnOfEmptyAddresses()
	onHTTP := b.client
	if b.given("addresses.http") {
		onHTTP, p.HTTPSockets.Paths = b.sockets("addresses.http", b.httpOn)
	}
	if b.httpPort < 0 && len(p.HTTPSockets.Paths) > 0 {
		b.warn("addresses.http opens its Unix socket although ports.http is disabled%s: to turn HTTP off, remove the "+
			"address. To serve only the socket, name no other address and remove ports.http", unlikeConsul)
	}
	p.HTTPAddrs = b.listen(onHTTP, &b.httpPort)
	onHTTPS := b.client
	if b.httpsPort > 0 && b.given("addresses.https") {
		onHTTPS, p.HTTPSPaths = b.sockets("addresses.https", b.httpsOn)
	}
	p.HTTPSAddrs = b.listen(onHTTPS, &b.httpsPort)
	p.DNSAddrs = b.listen(when(b.given("addresses.dns"), b.onDNS, b.client), &b.dnsPort)
	p.GRPC = daemon.GRPCListener{Given: b.given("ports.grpc"),
		Addrs: b.listen(when(b.given("addresses.grpc"), b.onGRPC, b.client), &b.grpcPort)}
	p.GRPCTLS = daemon.GRPCListener{Given: b.given("ports.grpc_tls"),
		Addrs: b.listen(when(b.given("addresses.grpc_tls"), b.onGRPCTLS, b.client), &b.grpcTLSPort)}
	b.distinct()
}

// bindAdvertisedFamily lets the default of bind_addr follow an advertised IPv6 address. The agent's own sockets serve
// both families with either wildcard, but its proxies take their family from bind_addr.
func (b *builder) bindAdvertisedFamily() {
	p := &b.out.Agent
	switch {
	case p.Bind != netip.IPv4Unspecified() || !p.Advertise.Unmap().Is6():
	case b.given("bind_addr"):
		b.warn("bind_addr is 0.0.0.0, so Envoy does not listen at the advertised address %s: set bind_addr to ::",
			p.Advertise)
	default:
		p.Bind = netip.IPv6Unspecified()
	}
}

// sockets are the addresses of a text, and the paths of unix sockets in it.
func (b *builder) sockets(key, text string) (addrs []netip.Addr, paths []string) {
	for _, a := range b.expand(key, text) {
		if path, ok := strings.CutPrefix(a, "unix://"); ok {
			paths = append(paths, path)
			continue
		}
		addrs = append(addrs, b.ips(key, a)...)
	}
	return addrs, paths
}

// reachable refuses an address that others could not reach.
func (b *builder) reachable(name string, addr netip.Addr) {
	if addr.IsUnspecified() {
		b.fail("%s cannot be 0.0.0.0, :: or [::]", name)
	}
}

// ports must be valid. A port of 0 or less is off, if it can be.
func (b *builder) ports() {
	p := &b.out.Agent
	for _, l := range []struct {
		name   string
		port   *int
		always bool
	}{{"http", &b.httpPort, false}, {"https", &b.httpsPort, false}, {"dns", &b.dnsPort, false}, {"grpc", &b.grpcPort,
		false},
		{"grpc_tls", &b.grpcTLSPort, false}, {"server", &p.ServerPort, true},
		{"serf_lan", &p.SerfPort, true}, {"serf_wan", &p.SerfWANPort, false}} {
		switch {
		case *l.port > 65535:
			b.invalid("ports."+l.name, "invalid port: %d", *l.port)
		case *l.port > 0:
		case l.always:
			b.fail("%s-port must be greater than zero", strings.ReplaceAll(l.name, "_", "-"))
		default:
			*l.port = -1
		}
	}
}

// distinct refuses two listeners with one address.
func (b *builder) distinct() {
	p := &b.out.Agent
	seen := map[string]string{}
	for _, l := range []struct {
		name  string
		addrs []string
	}{{"DNS", p.DNSAddrs}, {"HTTP", p.HTTPAddrs}, {"HTTPS", p.HTTPSAddrs}, {"gRPC", p.GRPC.Addrs}, {"gRPC TLS",
		p.GRPCTLS.Addrs},
		{"RPC Advertise", b.listen([]netip.Addr{p.Advertise}, &p.ServerPort)},
		{"Serf Advertise LAN", b.listen([]netip.Addr{p.Advertise}, &p.SerfPort)},
		{"Serf Advertise WAN", b.listen([]netip.Addr{p.Advertise}, &p.SerfWANPort)}} {
		for _, addr := range l.addrs {
			if other, taken := seen[addr]; taken && other != l.name {
				b.fail("%s address %s already configured for %s", l.name, addr, other)
			}
			seen[addr] = l.name
		}
	}
}

// listen is a list of addresses with a port. Without one the port is off.
func (b *builder) listen(own []netip.Addr, port *int) (out []string) {
	if *port < 0 || len(own) == 0 {
		*port = -1
		return nil
	}
	for _, ip := range own {
		if !ip.IsValid() {
			continue // it has been reported
		}
		out = append(out, netip.AddrPortFrom(ip, uint16(*port)).String())
	}
	return out
}

func (b *builder) wanKeys() []key {
	p := &b.out.Agent
	return []key{
		{name: "serf_lan", to: &p.BindLAN, def: p.Bind, flag: "serf-lan-bind",
			help: "Address to listen on for LAN gossip; by default bind_addr."},
		{name: "serf_wan", to: &p.BindWAN, def: p.Bind, flag: "serf-wan-bind",
			help: "Address to listen on for WAN gossip; by default bind_addr."},
		{name: "advertise_addr_wan", to: &p.AdvertiseWAN, def: p.Advertise, flag: "advertise-wan", shown: "AdvertiseAddrWAN",
			help: "Address that is advertised to other datacenters; by default advertise_addr."},
		{name: "serf_lan_allowed_cidrs", to: &b.nearLAN, flag: "serf-lan-allowed-cidrs", shown: "SerfAllowedCIDRsLAN",
			help: "Network (CIDR) from which members of the LAN pool are accepted; by default any."},
		{name: "serf_wan_allowed_cidrs", to: &b.nearWAN, flag: "serf-wan-allowed-cidrs", shown: "SerfAllowedCIDRsWAN",
			help: "Network (CIDR) from which members of the WAN pool are accepted; by default any."},
		{name: "advertise_addr_ipv4", to: &b.lan4, help: "The node's tagged address lan_ipv4."},
		{name: "advertise_addr_ipv6", to: &b.lan6, help: "The node's tagged address lan_ipv6."},
		{name: "advertise_addr_wan_ipv4", to: &b.wan4, help: "The node's tagged address wan_ipv4."},
		{name: "advertise_addr_wan_ipv6", to: &b.wan6, help: "The node's tagged address wan_ipv6."},
		{name: "tagged_addresses", to: &b.tagged,
			help: "Further tagged addresses of the node. The advertised addresses take precedence for their own tags."},
	}
}

func (b *builder) wan() {
	p := &b.out.Agent
	if b.given("advertise_addr_wan") {
		b.reachable("Advertise WAN address", p.AdvertiseWAN)
	}
	p.Node.AllowedLAN = b.networks("serf_lan_allowed_cidrs", b.nearLAN, p.Advertise)
	p.Node.AllowedWAN = b.networks("serf_wan_allowed_cidrs", b.nearWAN, p.AdvertiseWAN)
	tagged := map[string]string{"lan": p.Advertise.String(), "wan": p.AdvertiseWAN.String()}
	for _, t := range []struct {
		tag, key       string
		written, usual netip.Addr
	}{{"lan_ipv4", "advertise_addr_ipv4", b.lan4, p.Advertise}, {"lan_ipv6", "advertise_addr_ipv6", b.lan6, p.Advertise},
		{"wan_ipv4", "advertise_addr_wan_ipv4", b.wan4, p.AdvertiseWAN}, {"wan_ipv6", "advertise_addr_wan_ipv6", b.wan6,
			p.AdvertiseWAN}} {
		v6 := strings.HasSuffix(t.tag, "6")
		switch {
		case t.written.IsValid() && t.written.Is6() != v6:
			b.fail("%s must be an %s address", t.key, t.tag[4:])
		case t.written.IsValid():
			tagged[t.tag] = t.written.String()
		case t.usual.IsValid() && t.usual.Is6() == v6:
			tagged[t.tag] = t.usual.String()
		}
	}
	for _, tag := range slices.Sorted(maps.Keys(b.tagged)) {
		if advertised, taken := tagged[tag]; !taken {
			tagged[tag] = b.tagged[tag]
		} else if advertised != b.tagged[tag] {
			b.warn("tagged_addresses: %s has no effect, because the advertised address %s takes precedence: set %s",
				tag, advertised, strings.Replace("advertise_addr_"+tag, "_lan", "", 1))
		}
	}
	p.Node.Agent.TaggedAddresses = tagged
}

// networks are those of a list. Other members of a pool have the same list, so this agent should be in one of them.
func (b *builder) networks(key string, list []string, own netip.Addr) (out []netip.Prefix) {
	for _, text := range list {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			b.invalid(key, "invalid cidr: %s", text)
			return nil
		}
		if p = p.Masked(); p.Addr().Is4In6() { // members have plain IPv4 addresses
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		out = append(out, p)
	}
	if len(out) > 0 && own.IsValid() && !slices.ContainsFunc(out, func(p netip.Prefix) bool { return p.Contains(own) }) {
		b.warn("%s does not include this agent's own address, %s: agents with the same list will reject it", key, own)
	}
	return out
}

func (b *builder) joinKeys() []key {
	lan, wan := &b.out.Agent.LAN, &b.out.Agent.WAN
	return []key{
		{name: "start_join", to: new([]string), successor: "retry_join", flag: "join", help: "Deprecated: use -retry-join."},
		{name: "retry_join", to: &lan.Retry, flag: "retry-join", shown: "RetryJoinLAN",
			help: "Address of an agent to join. The join is retried until it succeeds."},
		{name: "retry_interval", to: &lan.RetryInterval, def: 30 * time.Second, flag: "retry-interval",
			shown: "RetryJoinIntervalLAN", help: "Maximum interval between join attempts. The first retries come sooner."},
		{name: "retry_max", to: &lan.RetryMax, flag: "retry-max", shown: "RetryJoinMaxAttemptsLAN",
			help: "Maximum number of join attempts; 0: no limit."},
		{name: "start_join_wan", to: new([]string), successor: "retry_join_wan", flag: "join-wan",
			help: "Deprecated: use -retry-join-wan."},
		{name: "retry_join_wan", to: &wan.Retry, flag: "retry-join-wan", shown: "RetryJoinWAN",
			help: "Address of a server in another datacenter to join. The join is retried until it succeeds."},
		{name: "retry_interval_wan", to: &wan.RetryInterval, def: 30 * time.Second, flag: "retry-interval-wan",
			shown: "RetryJoinIntervalWAN", help: "Maximum interval between attempts to join the WAN pool."},
		{name: "retry_max_wan", to: &wan.RetryMax, flag: "retry-max-wan", shown: "RetryJoinMaxAttemptsWAN",
			help: "Maximum number of attempts to join the WAN pool; 0: no limit."},
	}
}

func (b *builder) join() {
	p := &b.out.Agent
	p.LAN.Retry, p.WAN.Retry = b.seeds("retry_join", p.LAN.Retry), b.seeds("retry_join_wan", p.WAN.Retry)
	if b.dev && p.Node.Server && p.Node.Replaces == "" && len(p.LAN.Retry) == 0 { // seeds may lead to a cluster with data
		p.Node.Replaces = clusterid.Any
	}
	if len(p.WAN.Retry) > 0 && (!p.Node.Server || p.SerfWANPort < 0) {
		b.warn("retry_join_wan has no effect: only a server with ports.serf_wan is in the WAN pool")
	}
}

// seeds are the members that a list names, by address or by a template.
func (b *builder) seeds(key string, list []string) (out []string) {
	for _, a := range list {
		if discover.Is(a) {
			if err := discover.Check(a); err != nil {
				b.fail("%s: %v", key, err)
			} else if warning := discover.Warning(a); warning != "" {
				b.warn("%s: %s", key, warning)
			}
			out = append(out, a)
			continue
		}
		out = append(out, b.expand(key, a)...)
	}
	return out
}

// warnOfDecimalMode notices the 432 that a program makes of 0660 when it writes JSON.
func (b *builder) warnOfDecimalMode() {
	const othersWrite, ownerReadsAndWrites = 0o002, 0o600
	written := b.out.Agent.HTTPSockets.Mode
	if mode, err := strconv.ParseUint(written, 8, 9); err == nil && mode&othersWrite != 0 && mode < ownerReadsAndWrites {
		b.warn("unix_sockets.mode %s is read as octal, and %s: write the mode in quotes, such as \"0660\"", written,
			openToEverybody)
	}
}
