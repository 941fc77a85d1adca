package config

import (
	"net"
	"net/netip"
	"slices"
	"time"

	dnsapi "concord/agent/api/dns"
)

func (b *builder) dnsKeys() []key {
	c := &b.out.Agent.DNS
	return []key{
		{name: "domain", to: &c.Domain, def: "consul.", flag: "domain", shown: "DNSDomain", zero: unsupported,
			help: "Domain of the DNS interface."},
		{name: "alt_domain", to: &c.AltDomain, flag: "alt-domain", shown: "DNSAltDomain",
			help: "Additional domain of the DNS interface."},
		{name: "recursors", to: &c.Recursors, flag: "recursor", reloads: true, shown: "DNSRecursors",
			help: "Upstream DNS server for names outside the domain."},
		{name: "dns_config.node_ttl", to: &c.NodeTTL, reloads: true,
			shown: "DNSNodeTTL", help: "TTL of node records."},
		{name: "dns_config.service_ttl", to: &c.ServiceTTL, reloads: true, shown: "DNSServiceTTL",
			help: "TTL of service records, by service name; * matches all other services."},
		{name: "dns_config.only_passing", to: &c.OnlyPassing, reloads: true, shown: "DNSOnlyPassing",
			help: "Also omit instances whose checks are in warning."},
		{name: "dns_config.allow_stale", to: &c.AllowStale, def: true, reloads: true, shown: "DNSAllowStale",
			help: "Allow stale reads, which any server can serve."},
		{name: "dns_config.max_stale", to: &c.MaxStale, def: 87600 * time.Hour, reloads: true, shown: "DNSMaxStale",
			help: "Maximum staleness of such a read; the default is effectively unlimited. 0s: always read from the leader."},
		{name: "dns_config.use_cache", to: &b.out.Agent.Cache.DNS, shown: "DNSUseCache", reloads: true,
			help: "Serve lookups from the agent's cache, which is refreshed in the background."},
		{name: "dns_config.cache_max_age", to: &b.out.Agent.Cache.DNSMaxAge, shown: "DNSCacheMaxAge", reloads: true,
			help: "Maximum age of a cached response, after which a server is asked; 0s: no limit."},
		{name: "dns_config.stale_if_error", to: &b.out.Agent.Cache.DNSStaleIfError, shown: "DNSStaleIfError", reloads: true,
			help: "How long a client agent serves its last DNS answers while no server responds; 0s: not at all. " +
				"If it is not set: 1h, or 0s in a cluster that was migrated from Consul or is older than this feature."},
		{name: "dns_config.enable_truncate", to: &c.EnableTruncate, reloads: true, shown: "DNSEnableTruncate",
			help: "Set the truncation bit when records are omitted, so that clients retry over TCP."},
		{name: "dns_config.udp_answer_limit", to: &c.UDPAnswerLimit, def: 3, reloads: true, shown: "DNSUDPAnswerLimit",
			help: "Maximum number of instances in a UDP response to a client without EDNS; 0: as many as fit."},
		{name: "dns_config.a_record_limit", to: &c.ARecordLimit, reloads: true, shown: "DNSARecordLimit",
			help: "Maximum number of address records in a response; 0: no limit."},
		{name: "dns_config.enable_additional_node_meta_txt", to: &b.metaTXT, def: true, reloads: true,
			shown: "DNSNodeMetaTXT",
			help:  "Add node metadata as TXT records to the additional section of responses."},
		{name: "dns_config.disable_compression", to: &c.DisableCompression, reloads: true, shown: "DNSDisableCompression",
			help: "Disable name compression in responses."},
		{name: "dns_config.recursor_strategy", to: &b.recursorStrategy, def: "sequential", reloads: true,
			shown: "DNSRecursorStrategy", zero: usual,
			help: "Order in which recursors are tried: sequential or random."},
		{name: "dns_config.recursor_timeout", to: &c.RecursorTimeout, def: 2 * time.Second, reloads: true,
			shown: "DNSRecursorTimeout", zero: usual,
			help: "Timeout for each recursor."},
		{name: "dns_config.soa.refresh", to: &c.SOA.Refresh, def: 3600, reloads: true, shown: "DNSSOA.Refresh",
			help: "Refresh field of the SOA record, in seconds."},
		{name: "dns_config.soa.retry", to: &c.SOA.Retry, def: 600, reloads: true, shown: "DNSSOA.Retry",
			help: "Retry field of the SOA record, in seconds."},
		{name: "dns_config.soa.expire", to: &c.SOA.Expire, def: 86400, reloads: true, shown: "DNSSOA.Expire",
			help: "Expire field of the SOA record, in seconds."},
		{name: "dns_config.soa.min_ttl", to: &c.SOA.MinTTL, reloads: true, shown: "DNSSOA.Minttl",
			help: "How long resolvers may cache a negative response, in seconds."},
	}
}

func (b *builder) dns() {
	c := &b.out.Agent.DNS
	c.Recursors = b.recursors(c.Recursors)
	c.AllowStale = c.AllowStale && c.MaxStale > 0
	c.DisableNodeMetaTXT, c.RandomRecursors = !b.metaTXT, b.recursorStrategy == "random"
	b.notNegative("dns_config.udp_answer_limit", c.UDPAnswerLimit)
	b.notNegative("dns_config.a_record_limit", c.ARecordLimit)
	if c.UDPAnswerLimit == 0 {
		c.UDPAnswerLimit = dnsapi.MaxUDPAnswers
	}
	b.out.Agent.Cache.DNSStaleByCluster = !b.given("dns_config.stale_if_error")
	if b.out.Agent.Node.Server && b.out.Agent.Cache.DNSStaleIfError > 0 {
		b.warn("dns_config.stale_if_error has no effect on a server, which answers from its own state: " +
			"set it on client agents")
	}
	if !slices.Contains([]string{"sequential", "random"}, b.recursorStrategy) {
		b.invalid("dns_config.recursor_strategy", "invalid strategy: %q", b.recursorStrategy)
	}
}

// recursors are addresses, or names that the agent looks up when it starts.
func (b *builder) recursors(written []string) (out []string) {
	for _, text := range written {
		for _, addr := range b.expand("recursors", text) {
			host, _, err := net.SplitHostPort(addr)
			if err != nil {
				host = addr
			}
			if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
				b.fail("DNS recursor address cannot be 0.0.0.0, :: or [::]")
				break
			}
			out = append(out, addr)
		}
	}
	return out
}
