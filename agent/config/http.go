package config

import (
	"net/netip"
	"strings"
	"time"

	"concord/catalog"
)

func (b *builder) httpKeys() []key {
	c := &b.out.Agent.HTTP
	return []key{
		{name: "limits.http_max_conns_per_client", to: &c.MaxConnsPerClient, def: 200,
			shown: "HTTPMaxConnsPerClient", reloads: true,
			help: "Maximum number of HTTP connections from one client address; 0: no limit. Unless it is set, " +
				"up to 2,000 blocking queries and streams do not count."},
		{name: "limits.https_handshake_timeout", to: &c.HandshakeTimeout, def: 5 * time.Second,
			shown: "HTTPSHandshakeTimeout",
			help:  "Timeout from accepting an HTTPS connection until its first request; 0s: 15s."},
		{name: "http_config.response_headers", to: &c.Headers, shown: "HTTPResponseHeaders",
			help: "Headers to add to every response."},
		{name: "http_config.block_endpoints", to: &c.Blocked, shown: "HTTPBlockEndpoints",
			help: "Path prefixes of endpoints to block."},
		{name: "http_config.allow_write_http_from", to: &b.writers, flag: "allow-write-http-from",
			shown: "AllowWriteHTTPFrom",
			help:  "Network (CIDR) from which HTTP writes are allowed; by default any."},
		{name: "http_config.max_header_bytes", to: &c.MaxHeaderBytes, shown: "HTTPMaxHeaderBytes",
			help: "Maximum size of a request's headers in bytes; 0: 64 KiB."},
		{name: "http_config.use_cache", to: &b.useCache, def: true, shown: "HTTPUseCache",
			help: "Allow reads from the agent's cache with ?cached."},
		{name: "http_config.strict_responses", to: &c.Strict, reloads: true,
			help: "Leave the fields that Concord adds to Consul's out of responses and watches, for clients that " +
				"refuse unknown fields. Requests with the header `X-Concord-Fields: all` still get them."},
		{name: "cache.entry_fetch_rate", to: &b.out.Agent.Cache.FetchRate, def: unlimited,
			shown: "Cache.EntryFetchRate", reloads: true,
			help: "Maximum number of refreshes per second for one cache entry."},
		{name: "cache.entry_fetch_max_burst", to: &b.out.Agent.Cache.FetchBurst, def: 2,
			shown: "Cache.EntryFetchMaxBurst", reloads: true,
			help: "Burst size for cache.entry_fetch_rate."},
		{name: "disable_kv_key_validation", to: &c.AnyKeyName, shown: "DisableKVKeyValidation",
			help: "Allow `PUT /v1/kv` to create keys with a `..` segment. Existing keys and transactions are never checked."},
		{name: "disable_http_unprintable_char_filter", to: &c.AnyCharacter, shown: "DisableHTTPUnprintableCharFilter",
			help: "Allow control characters in all URL paths. They are always allowed in KV keys and stored names."},
		{name: "enable_debug", to: &c.Debug, def: b.dev, shown: "EnableDebug", reloads: true,
			help: "Serve Go's profiler at /debug/pprof/."},
		{name: "default_query_time", to: &c.DefaultWait, def: 5 * time.Minute, flag: "default-query-time",
			shown: "DefaultQueryTime", zero: unsupported,
			help: "Timeout of a blocking query that has no wait parameter."},
		{name: "max_query_time", to: &c.MaxWait, def: 10 * time.Minute, flag: "max-query-time",
			shown: "MaxQueryTime", zero: unsupported,
			help: "Maximum timeout of a blocking query."},
		{name: "discovery_max_stale", to: &c.DiscoveryMaxStale, shown: "DiscoveryMaxStale",
			help: "Serve catalog and health queries as stale reads, from servers that had contact with the leader within " +
				"this time; 0s: read from the leader."},
		{name: "translate_wan_addrs", to: &c.TranslateWAN, shown: "TranslateWANAddrs",
			help: "Return WAN addresses for nodes and services in other datacenters, over HTTP and DNS. DNS also does " +
				"so for peers."},
		{name: "limits.kv_max_value_size", to: &b.maxValue, def: 512 << 10, shown: "KVMaxValueSize", zero: unsupported,
			help: "Maximum size of a KV value in bytes, up to 4 MiB."},
		{name: "limits.txn_max_req_len", to: &b.maxTxn, def: 512 << 10, shown: "TxnMaxReqLen", zero: usual,
			help: "Maximum size of a transaction's body in bytes, up to 4 MiB."},
		{name: "session_ttl_min", to: &c.SessionTTLMin, shown: "SessionTTLMin",
			help: "Minimum TTL of a session; 0s: 10s. Servers and client agents both check it, so set it on all."},
		{name: "session_ttl_strict", to: &b.out.Agent.Node.StrictSessionTTL,
			help: "On servers: expire a session after 1.1 times its TTL instead of twice its TTL. Unsafe with clients that " +
				"rely on twice the TTL, such as Patroni."},
	}
}

func (b *builder) webKeys() []key {
	c := &b.out.Agent.HTTP
	return []key{
		{name: "ui_config.enabled", to: &c.UI, def: b.dev, flag: "ui", shown: "UIConfig.Enabled",
			help: "Serve the web UI."},
		{name: "ui_config.dir", to: &c.UIDir, flag: "ui-dir", shown: "UIConfig.Dir",
			help: "Directory with a web UI to serve instead of the built-in one."},
		{name: "ui_config.content_path", to: &c.UIPath, def: "/ui/", flag: "ui-content-path",
			shown: "UIConfig.ContentPath", zero: usual,
			help: "URL path of the web UI."},
		{name: "ui_config.dashboard_url_templates", to: &c.Dashboards,
			shown: "UIConfig.DashboardURLTemplates", reloads: true,
			help: "URL templates for dashboard links on a service's page, by name. They can contain {{Service.Name}} and " +
				"{{Datacenter}}."},
		{name: "ui_config.metrics_provider", to: &c.MetricsProvider, shown: "UIConfig.MetricsProvider", reloads: true,
			help: "With prometheus, the web UI shows Envoy's metrics for each service. It needs ui_config.metrics_proxy."},
		{name: "ui_config.metrics_proxy.base_url", to: &c.Metrics.BaseURL,
			shown: "UIConfig.MetricsProxy.BaseURL", reloads: true,
			help: "URL of the metrics server to which the agent proxies requests of the web UI."},
		{name: "ui_config.metrics_proxy.path_allowlist", to: &c.Metrics.Paths,
			shown: "UIConfig.MetricsProxy.PathAllowlist", reloads: true,
			help: "Paths that may be proxied; by default the two query endpoints with the provider prometheus, otherwise all " +
				"below base_url."},
		{name: "ui_config.metrics_proxy.add_headers", to: &c.Metrics.Headers, reloads: true,
			help: "Headers to add to proxied requests, each with a name and a value."},
	}
}

// timeoutKeys bound what a client of the HTTP API may make the agent wait for.
func (b *builder) timeoutKeys() []key {
	c := &b.out.Agent.HTTP
	return []key{
		{name: "http_config.read_header_timeout", to: &c.HeaderTimeout, def: 15 * time.Second,
			shown: "HTTPReadHeaderTimeout", help: "Timeout for reading the headers of a request."},
		{name: "http_config.read_timeout", to: &c.ReadTimeout, def: 15 * time.Minute, shown: "HTTPReadTimeout",
			help: "Timeout for reading the body of a request, except a snapshot; 0s: none while the client makes progress."},
		{name: "http_config.write_timeout", to: &c.WriteTimeout, def: 15 * time.Minute, shown: "HTTPWriteTimeout",
			help: "Timeout for writing each part of a response; 0s: none while the client makes progress. The wait of a " +
				"blocking query is not included."},
		{name: "http_config.idle_timeout", to: &c.IdleTimeout, def: 2 * time.Minute, shown: "HTTPIdleTimeout",
			help: "How long an idle connection stays open."},
	}
}

// checkTimeouts refuses those that would end clients which are in order. Two of them may be off.
func (b *builder) checkTimeouts() {
	c := &b.out.Agent.HTTP
	for _, t := range []struct {
		key          string
		value, least time.Duration
		off          bool
	}{{"read_header_timeout", c.HeaderTimeout, time.Second, false}, {"read_timeout", c.ReadTimeout, time.Second, true},
		{"write_timeout", c.WriteTimeout, time.Second, true}, {"idle_timeout", c.IdleTimeout, 10 * time.Second, false}} {
		if key := "http_config." + t.key; t.value < t.least && !(t.off && t.value == 0) {
			b.invalid(key, "duration '%s' cannot be less than: %s", b.written[key], t.least)
		}
	}
}

func (b *builder) http() {
	// A limit that an operator has chosen counts all connections, as in Consul.
	b.out.Agent.HTTP.ExemptWaiting = !b.given("limits.http_max_conns_per_client")
	c := &b.out.Agent.HTTP
	c.DisableCache = !b.useCache
	b.out.Agent.Node.SessionTTLMin = c.SessionTTLMin
	c.UIPath = "/" + strings.Trim(c.UIPath, "/") + "/"
	for key, n := range map[string]*uint{"limits.kv_max_value_size": &b.maxValue, "limits.txn_max_req_len": &b.maxTxn} {
		if *n > catalog.MaxValueSize {
			b.warn("%s cannot be %d: this agent uses the maximum, %d", key, *n, catalog.MaxValueSize)
			*n = catalog.MaxValueSize
		}
	}
	c.Writers = b.networks("allow_write_http_from", b.writers, netip.Addr{})
	c.MaxValue, c.MaxTxn = int64(b.maxValue), int64(b.maxTxn)
	b.out.Agent.DNS.TranslateWAN = c.TranslateWAN
}
