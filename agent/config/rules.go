package config

import (
	"encoding/json"
	"net/url"
	"regexp"
)

// value is what is written for a key, or nothing.
func value[T any](b *builder, key string) T {
	v, _ := b.written[key].(T)
	return v
}

// or is what is written for a key, or its default.
func or[T any](b *builder, key string, def T) T {
	if v, ok := b.written[key].(T); ok {
		return v
	}
	return def
}

// rules refuses what Consul refuses, with its words, although Concord does not serve the keys. So a file that is wrong
// for Consul is wrong here, too, and stays right when the keys are served.
func (b *builder) rules() {
	size, backend := or(b, "raft_logstore.wal.segment_size_mb", 64), or(b, "raft_logstore.backend", "default")
	rate, burst := or(b, "cache.entry_fetch_rate", 1.0), or(b, "cache.entry_fetch_max_burst", 2)
	server := b.out.Agent.Node.Server // a client agent has no Raft log
	for _, r := range []struct {
		broken bool
		text   string
		args   []any
	}{
		{server && backend != "default" && backend != "boltdb" && backend != "wal",
			"raft_logstore.backend must be one of 'boltdb' or 'wal'", nil},
		{server && size < 1, "raft_logstore.wal.segment_size_mb cannot be less than 1MB", nil},
		{server && size > 1024, "raft_logstore.wal.segment_size_mb cannot be greater than 1024 (1GiB)", nil},
		{rate <= 0, "cache.entry_fetch_rate must be strictly positive, was: %v", []any{rate}},
		{burst <= 0, "cache.entry_fetch_max_burst must be strictly positive, was: %v", []any{burst}},
		{value[string](b, "locality.zone") != "" && value[string](b, "locality.region") == "",
			"locality is invalid: zone cannot be set without region", nil},
	} {
		if r.broken {
			b.fail(r.text, r.args...)
		}
	}
	b.uiRules()
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

var plainName = regexp.MustCompile(`^[a-z0-9_-]*$`)

func (b *builder) uiRules() {
	if value[bool](b, "ui_config.enabled") && value[string](b, "ui_config.dir") != "" {
		b.fail("Both the ui_config.enabled and ui_config.dir (or -ui and -ui-dir) were specified, please provide only " +
			"one.\n" +
			"If trying to use your own web UI resources, use ui_config.dir or the -ui-dir flag.\n" +
			"The web UI is included in the binary so use ui_config.enabled or the -ui flag to enable it")
	}
	path := b.out.Agent.HTTP.UIPath
	if !regexp.MustCompile(`^[A-Za-z0-9/_-]+$`).MatchString(path) {
		b.fail("ui-content-path can only contain alphanumeric, -, _, or /. received: %q", path)
	} else if regexp.MustCompile(`/v[0-9]+/`).MatchString(path) {
		b.fail("ui-content-path cannot have 'v[0-9]'. received: %q", path)
	}
	name := value[string](b, "ui_config.metrics_provider")
	if name == "prometheus" && !b.given("ui_config.metrics_proxy.path_allowlist") {
		b.out.Agent.HTTP.Metrics.Paths = []string{"/api/v1/query", "/api/v1/query_range"}
	}
	if !plainName.MatchString(name) {
		b.fail("ui_config.metrics_provider can only contain lowercase alphanumeric, - or _ characters. received: %q", name)
	}
	if name != "" && name != "prometheus" && b.out.Agent.HTTP.UIDir == "" {
		b.warn("ui_config.metrics_provider: the web UI supports only prometheus. received: %q", name)
	}
	options := value[string](b, "ui_config.metrics_provider_options_json")
	if options != "" && json.Unmarshal([]byte(options), &map[string]any{}) != nil {
		b.fail("ui_config.metrics_provider_options_json must be empty or a string containing a valid JSON object. "+
			"received: %q", options)
	}
	if base := value[string](b, "ui_config.metrics_proxy.base_url"); base != "" && !isURL(base) {
		b.fail("ui_config.metrics_proxy.base_url must be a valid http or https URL. received: %q", base)
	}
	for name, text := range value[map[string]string](b, "ui_config.dashboard_url_templates") {
		if !plainName.MatchString(name) {
			b.fail("ui_config.dashboard_url_templates key names can only contain lowercase alphanumeric, - or _ characters. "+
				"received: %q", name)
		}
		if !isURL(text) {
			b.fail("ui_config.dashboard_url_templates values must be a valid http or https URL. received: %q", text)
		}
	}
}
