package config

import (
	"slices"
	"strings"
	"time"
)

// otherKeys are keys of Consul that Concord does not serve. When Concord begins to serve one, it moves to its topic.
func (b *builder) otherKeys() []key {
	return slices.Concat(successors(), b.pointlessKeys(), boltKeys(), enterpriseKeys(), moreACLKeys(),
		tlsOtherKeys(), meshKeys(),
		uiKeys(),
		laterKeys())
}

// other is a key with Consul's default, and its name in /v1/agent/self.
func other[T any](name string, def T, shown string) key {
	return key{name: name, to: new(T), def: def, shown: shown}
}

// secrets are keys that are never shown.
func secrets(names string) (out []key) {
	for name := range strings.FieldsSeq(names) {
		out = append(out, key{name: name, to: new(string)})
	}
	return out
}

// group gives keys the same standing, and the same reason for it.
func group(s standing, why string, keys ...key) []key {
	for i := range keys {
		keys[i].standing, keys[i].why = s, why
	}
	return keys
}

// successors are deprecated keys. Their values go to the keys that have taken their place.
func successors() (out []key) {
	add := func(to func() any, pairs string) {
		for pair := range strings.FieldsSeq(pairs) {
			name, successor, _ := strings.Cut(pair, ">")
			out = append(out, key{name: name, to: to(), successor: successor})
		}
	}
	add(func() any { return new(string) }, `acl_datacenter>primary_datacenter acl_default_policy>acl.default_policy
		acl_master_token>acl.tokens.initial_management acl_agent_token>acl.tokens.agent acl_agent_master_token>acl.tokens.agent_recovery
		acl_down_policy>acl.down_policy acl_replication_token>acl.tokens.replication acl_token>acl.tokens.default
		acl_ttl>acl.token_ttl acl.tokens.agent_master>acl.tokens.agent_recovery acl.tokens.master>acl.tokens.initial_management
		ca_file>tls.defaults.ca_file ca_path>tls.defaults.ca_path cert_file>tls.defaults.cert_file
		key_file>tls.defaults.key_file
		tls_cipher_suites>tls.defaults.tls_cipher_suites ui_content_path>ui_config.content_path ui_dir>ui_config.dir
		statsd_addr>telemetry.statsd_address statsite_addr>telemetry.statsite_address
		statsite_prefix>telemetry.metrics_prefix`)
	add(func() any { return new(bool) }, `acl_enable_key_list_policy>acl.enable_key_list_policy
		enable_acl_replication>acl.enable_token_replication ui>ui_config.enabled verify_incoming>tls.defaults.verify_incoming
		verify_incoming_https>tls.https.verify_incoming verify_incoming_rpc>tls.internal_rpc.verify_incoming
		verify_outgoing>tls.defaults.verify_outgoing verify_server_hostname>tls.internal_rpc.verify_server_hostname
		dns_config.node_meta_txt>dns_config.enable_additional_node_meta_txt`)
	return append(out, key{name: "tls_min_version", to: new(string), successor: "tls.defaults.tls_min_version",
		renamed: map[string]string{"tls10": "TLSv1_0", "tls11": "TLSv1_1", "tls12": "TLSv1_2", "tls13": "TLSv1_3"}})
}

// pointlessKeys need no warning: what they ask for is so, or there is nothing that they could change.
func (b *builder) pointlessKeys() []key {
	return slices.Concat(
		group(pointless, "Consul ignores it in files, too", slices.Concat(
			secrets(`revision version version_metadata version_prerelease consul.raft.election_timeout
				consul.raft.heartbeat_timeout consul.raft.leader_lease_timeout consul.server.health_interval
				license_poll_base_time license_poll_max_time license_update_base_time license_update_max_time`), []key{
				other("build_date", any(nil), ""),
				other("ae_interval", time.Minute, "AEInterval"),
				other("check_deregister_interval_min", time.Minute, "CheckDeregisterIntervalMin"),
				other("check_reap_interval", 30*time.Second, "CheckReapInterval"),
				other("segment_limit", 64, "SegmentLimit"), other("segment_name_limit", 64, ""),
				other("snapshot_agent", map[string]any(nil), "")})...),
		group(pointless, "agents do not ask their servers whether ACLs are enabled",
			secrets("acl.disabled_ttl acl_disabled_ttl")...),
		group(pointless, "Concord has no update check",
			other("disable_anonymous_signature", b.dev, "DisableAnonymousSignature"),
			other("disable_update_check", false, "DisableUpdateCheck")),
		group(pointless, "Concord keeps no federation states",
			other("federation_state_anti_entropy_sync_interval", time.Duration(0), "")),
		group(pointless, "the list of certificates is not cached",
			other("telemetry.certificate.cache_duration", 5*time.Minute, "")),
		group(pointless, "servers never move xDS streams to another server",
			other("performance.enable_xds_load_balancing", true, "")),
		group(pointless, "node IDs are always random", key{name: "disable_host_node_id", to: new(bool), def: true,
			flag: "disable-host-node-id", shown: "DisableHostNodeID", help: "Has no effect: the node ID is always random."}),
		group(pointless, "agents negotiate the protocol", key{name: "protocol", to: new(int), def: 2, flag: "protocol",
			shown: "RPCProtocol", help: "Has no effect: agents negotiate the protocol."}),
		group(pointless, "PreVote is always enabled",
			other("raft_prevote_disabled", false, "RaftPreVoteDisabled")),
		group(deprecated,
			"Concord does not integrate with HashiCorp Cloud Platform: the keys in the section cloud have no effect",
			other("cloud.resource_id", "", "Cloud.ResourceID"), other("cloud.client_id", "", "Cloud.ClientID"),
			other("cloud.client_secret", "", ""), other("cloud.hostname", "", "Cloud.Hostname"),
			other("cloud.auth_url", "", "Cloud.AuthURL"), other("cloud.scada_address", "", "Cloud.ScadaAddress")),
		group(pointless, "a blocking query is always woken only by the data that it reads",
			other("use_streaming_backend", true, "UseStreamingBackend"),
			other("rpc.enable_streaming", true, "RPCConfig.EnableStreaming")),
		group(pointless, "Concord has one Raft log store, and verifies checksums on every read",
			other("raft_logstore.backend", "default", "RaftLogStoreConfig.Backend"),
			other("raft_logstore.disable_log_cache", false, "RaftLogStoreConfig.DisableLogCache"),
			other("raft_logstore.verification.enabled", false, "RaftLogStoreConfig.Verification.Enabled"),
			other("raft_logstore.verification.interval", time.Duration(0), "RaftLogStoreConfig.Verification.Interval"),
			other("raft_logstore.boltdb.no_freelist_sync", false, "RaftLogStoreConfig.BoltDB.NoFreelistSync"),
			key{name: "raft_logstore.wal.segment_size_mb", to: &b.segmentSize, def: 64}),
	)
}

// boltKeys are for a store of Consul that Concord does not have.
func boltKeys() []key {
	return group(deprecated, `"raft_boltdb" has no effect and should be removed`, other("raft_boltdb", any(nil), ""))
}

func enterpriseKeys() []key {
	nonVoter := "read_replica (or the deprecated non_voting_server)"
	return slices.Concat(
		group(enterprise, "", other("acl.msp_disable_bootstrap", false, ""), other("autopilot.disable_upgrade_migration",
			false, ""),
			other("acl.tokens.managed_service_provider", []map[string]any(nil), ""), other("autopilot.redundancy_zone_tag",
				"", ""),
			other("autopilot.upgrade_version_tag", "", ""), other("dns_config.prefer_namespace", false, ""),
			other("license_path", "", ""), other("partition", "", ""), other("reporting.license.enabled", false, ""),
			other("reporting.snapshot_retention_time", time.Duration(0), "")),
		group(pointless, "it belongs to Consul Enterprise", other("audit.rpc_enabled", false, "")),
		group(enterprise, nonVoter,
			key{name: "non_voting_server", to: new(bool), flag: "non-voting-server", help: "Consul Enterprise only."},
			key{name: "read_replica", to: new(bool), flag: "read-replica", help: "Consul Enterprise only."}),
		group(refused, noSegments, key{name: "segment", to: new(string), flag: "segment", help: "Consul Enterprise only."},
			other("segments", []map[string]any(nil), "")),
	)
}

const noSegments = "Network segments are not supported in this version of Consul"
