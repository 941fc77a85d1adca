package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// zeros has each number, duration and text that has another default, by what 0, 0s or "" means for it. For all
// other keys, these mean the same as not writing the key.
var zeros = map[string]string{
	"the default": `reconnect_timeout reconnect_timeout_wan gossip_lan.preset gossip_wan.preset
		performance.leave_drain_time raft_snapshot_threshold raft_snapshot_interval raft_trailing_logs limits.rpc_max_burst
		limits.request_limits.mode limits.txn_max_req_len ui_config.content_path dns_config.recursor_strategy
		dns_config.recursor_timeout log_level log_rotate_duration syslog_facility`,
	"the default, with a warning": `performance.rpc_hold_timeout limits.rpc_handshake_timeout limits.rpc_client_timeout
		default_query_time max_query_time limits.kv_max_value_size domain primary_gateways_interval
		sync_coordinate_interval_min sync_coordinate_rate_target consul.coordinate.update_period
		consul.coordinate.update_batch_size consul.coordinate.update_max_batches consul_agents_switch_time
		GOSSIP.gossip_interval GOSSIP.gossip_nodes GOSSIP.gossip_to_the_dead_time GOSSIP.probe_interval GOSSIP.probe_timeout
		GOSSIP.indirect_checks GOSSIP.suspicion_mult GOSSIP.suspicion_max_timeout_mult GOSSIP.awareness_max_multiplier
		GOSSIP.retransmit_mult GOSSIP.push_pull_interval GOSSIP.reconnect_interval`,
	"an error": `datacenter check_output_max_size bind_addr ports.server ports.serf_lan performance.raft_multiplier
		acl.default_policy acl.down_policy cache.entry_fetch_rate cache.entry_fetch_max_burst http_config.read_header_timeout
		http_config.idle_timeout data_dir`,
	"itself": `addresses.http addresses.https addresses.dns addresses.grpc addresses.grpc_tls
		node_name check_update_interval client_addr ports.http ports.https ports.dns ports.grpc ports.grpc_tls ports.serf_wan
		ports.sidecar_min_port ports.sidecar_max_port ports.expose_min_port ports.expose_max_port
		performance.grpc_keepalive_interval performance.grpc_keepalive_timeout limits.grpc_max_conns_per_client
		xds.update_max_per_second retry_interval retry_interval_wan raft_protocol limits.rpc_max_conns_per_client
		limits.rpc_rate limits.request_limits.read_rate limits.request_limits.write_rate autopilot.last_contact_threshold
		autopilot.max_trailing_logs autopilot.server_stabilization_time acl.token_ttl acl.policy_ttl
		limits.http_max_conns_per_client limits.https_handshake_timeout http_config.read_timeout http_config.write_timeout
		dns_config.stale_if_error
		dns_config.max_stale dns_config.udp_answer_limit dns_config.soa.refresh dns_config.soa.retry dns_config.soa.expire
		tls.defaults.tls_min_version tls.internal_rpc.tls_min_version tls.https.tls_min_version tls.grpc.tls_min_version
		telemetry.metrics_prefix telemetry.otlp_ratio telemetry.certificate.critical_threshold_days
		telemetry.certificate.warning_threshold_days telemetry.certificate.info_threshold_days`,
}

func meaningOfZero(name string) string {
	name = strings.NewReplacer("gossip_lan.preset", name, "gossip_wan.preset", name, "gossip_lan", "GOSSIP", "gossip_wan",
		"GOSSIP").Replace(name)
	for meaning, list := range zeros {
		if slices.Contains(strings.Fields(list), name) {
			return meaning
		}
	}
	return ""
}

func TestZeros(t *testing.T) {
	t.Parallel()
	base := file(t, "base.hcl", `node_name = "n1"  bind_addr = "127.0.0.1"  data_dir = "/data"
		ports { https = 8501  grpc = 8502  grpc_tls = 8503 }`)
	plain, _, err := Load([]string{"-config-file", base})
	require.NoError(t, err)
	for _, name := range names {
		k := keys[name]
		if k.to == nil || k.standing != served || k.successor != "" {
			continue
		}
		value := map[string]string{"number": "0", "duration": `"0s"`, "string": `""`, "address": `""`}[kind(k)]
		if value == "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			rt, warnings, err := Load([]string{"-config-file", base, "-config-file", setting(t, name, value)})
			meaning := meaningOfZero(name)
			if meaning == "" && (reflect.ValueOf(k.to).Elem().IsZero() || k.unset("") && value == `""`) { // as if it were absent
				require.NoError(t, err)
				require.Empty(t, warnings)
				require.Equal(t, plain.Agent, rt.Agent)
				return
			}
			require.NotEmpty(t, meaning, "look up what Consul does, and add the key to zeros")
			require.Equal(t, meaning == "an error", err != nil, "%v", err)
			require.Equal(t, strings.HasPrefix(meaning, "the default"), k.zero != literal)
			if k.zero != literal {
				require.Equal(t, plain.Agent, rt.Agent)
				require.Equal(t, plain.Log, rt.Log)
				require.Equal(t, meaning != "the default", strings.Contains(fmt.Sprint(warnings), name), "%v", warnings)
			}
		})
	}
}

func TestSizesAboveTheMaximum(t *testing.T) {
	t.Parallel()
	rt, warnings, err := Load([]string{"-dev", "-node=n1", "-hcl",
		`limits { kv_max_value_size = 10485760  txn_max_req_len = 4194304 }`})
	require.NoError(t, err)
	require.EqualValues(t, 4<<20, rt.Agent.HTTP.MaxValue)
	require.EqualValues(t, 4<<20, rt.Agent.Debug["KVMaxValueSize"])
	require.Equal(t, []string{"limits.kv_max_value_size cannot be 10485760: this agent uses the maximum, 4194304"}, warnings)
}

// Consul takes client_addr for an empty address. Earlier releases do not listen, and an upgrade must not open an API.
func TestEmptyAddressKeepsAnAPIOff(t *testing.T) {
	t.Parallel()
	rt, _, err := Load([]string{"-dev", "-node=n1", "-hcl", `addresses { dns = "" }`})
	require.NoError(t, err)
	require.Empty(t, rt.Agent.DNSAddrs)
}
