package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/gossip"
	"concord/swim"
)

func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func load(t *testing.T, args ...string) Runtime {
	t.Helper()
	rt, _, err := Load(append([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data"}, args...))
	require.NoError(t, err)
	return rt
}

func TestDefaults(t *testing.T) {
	t.Parallel()
	rt := load(t)
	require.Equal(t, "dc1", rt.Agent.Node.Datacenter)
	require.Equal(t, []string{"127.0.0.1:8500"}, rt.Agent.HTTPAddrs)
	require.Equal(t, []string{"127.0.0.1:8600"}, rt.Agent.DNSAddrs)
	require.Equal(t, 8300, rt.Agent.ServerPort)
	require.Equal(t, 8301, rt.Agent.SerfPort)
	require.Equal(t, node.RaftTiming(5), rt.Agent.Node.Raft)
	require.False(t, rt.Agent.Node.Server)
	require.True(t, rt.LeaveOnTerminate, "clients leave")
	require.False(t, rt.Agent.RemoteExec)
	require.False(t, rt.SkipLeaveOnInterrupt)
	server := load(t, "-server")
	require.False(t, server.LeaveOnTerminate, "servers keep their place")
	require.True(t, server.SkipLeaveOnInterrupt)
}

func TestDev(t *testing.T) {
	t.Parallel()
	rt, _, err := Load([]string{"--dev", "--node=n1"})
	require.NoError(t, err)
	require.True(t, rt.Agent.Node.Server)
	require.True(t, rt.Agent.Node.Bootstrap)
	require.Empty(t, rt.Agent.DataDir)
	require.Equal(t, "127.0.0.1", rt.Agent.Advertise.String())
	require.Equal(t, node.RaftTiming(1), rt.Agent.Node.Raft)
}

const sampleJSON = `{"server": true, "bootstrap_expect": 3, "ports": {"http": 9500, "dns": -1}, "retry_join": ["a"],
	"performance": {"raft_multiplier": 2}, "autopilot": {"server_stabilization_time": "3s", "min_quorum": 3},
	"service": {"name": "web", "port": 80, "check": {"ttl": "10s"}}, "node_meta": {"rack": "r1"}}`

const sampleHCL = `server = true
bootstrap_expect = 3
ports { http = 9500  dns = -1 }
retry_join = ["a"]
performance { raft_multiplier = 2 }
autopilot { server_stabilization_time = "3s"  min_quorum = 3 }
service { name = "web"  port = 80  check { ttl = "10s" } }
node_meta { rack = "r1" }`

// Both formats say the same, also after the byte order mark of an editor on Windows.
func TestFormats(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"c.json": sampleJSON, "c.hcl": sampleHCL,
		"w.json": "\ufeff" + sampleJSON, "w.HCL": "\ufeff" + sampleHCL,
		"l.json": strings.Replace(sampleJSON, `"ports": {"http": 9500, "dns": -1}`,
			`"ports": [{"http": 9500, "dns": -1,},]`, 1),
		"l.hcl": strings.Replace(sampleHCL, "ports { http = 9500  dns = -1 }", "ports = [{ http = 9500 }, { dns = -1 }]", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rt := load(t, "-config-file", file(t, name, text), "-retry-join", "b")
			require.True(t, rt.Agent.Node.Server)
			require.Equal(t, 3, rt.Agent.Node.Expect)
			require.Equal(t, []string{"127.0.0.1:9500"}, rt.Agent.HTTPAddrs)
			require.Empty(t, rt.Agent.DNSAddrs)
			require.Equal(t, []string{"b", "a"}, rt.Agent.LAN.Retry, "lists grow, and flags come first")
			require.Equal(t, node.RaftTiming(2), rt.Agent.Node.Raft)
			require.Equal(t, 3*time.Second, rt.Agent.Node.Autopilot.ServerStabilizationTime)
			require.Equal(t, "r1", rt.Agent.Node.Meta["rack"])
			require.Len(t, rt.Agent.Services, 1)
			require.Equal(t, "web", rt.Agent.Services[0].Name)
			require.Equal(t, 10*time.Second, rt.Agent.Services[0].Checks[0].TTL)
		})
	}
}

func TestDirectoriesAreReadInOrder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"b.json": `{"datacenter": "second"}`, "a.hcl": `datacenter = "first"`,
		"notes.txt": "not read"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	require.NoError(t, os.Symlink(t.TempDir(), filepath.Join(dir, "..data")), "as in a volume of Kubernetes")
	rt, warnings, err := Load([]string{"-dev", "-config-dir", dir})
	require.NoError(t, err)
	require.Equal(t, "second", rt.Agent.Node.Datacenter)
	require.Len(t, warnings, 1, "of the notes")
	require.Equal(t, "third", load(t, "-config-dir", dir, "-datacenter", "third").Agent.Node.Datacenter, "flags win")
}

func TestProblems(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text string
		want string // %s is the file
	}{
		"unknown key": {`{"foo": 1}`, "failed to parse %s: 1 error occurred:\n\t* invalid config key foo\n\n"},
		"unknown keys": {`{"ports": {"htpp": 1}, "b": 1}`, "failed to parse %s: 2 errors occurred:\n\t* invalid " +
			"config key b\n\t* invalid config key ports.htpp\n\n"},
		"unknown form": {`{"nodeName": "n1"}`, "failed to parse %s: 1 error occurred:\n\t* invalid config key " +
			"nodeName\n\n"},
		"broken": {`{"server": }`, "failed to parse %s: invalid character '}' looking for beginning of value"},
		"broken further on": {"{\"server\": true,\n\"bootstrap\": }",
			"failed to parse %s: invalid character '}' looking for beginning of value (line 2)"},
		"number": {`{"bootstrap_expect": "three"}`, "failed to parse %s: 1 error(s) decoding:\n\n* " +
			"'bootstrap_expect' expected type 'int', got unconvertible type 'string', value: 'three'"},
		"number in section": {`{"ports": {"http": "8500x"}}`, "failed to parse %s: 1 error(s) decoding:\n\n* " +
			"'ports.http' expected type 'int', got unconvertible type 'string', value: '8500x'"},
		"list": {`{"retry_join": {"a": "b"}}`, "failed to parse %s: 1 error(s) decoding:\n\n* 'retry_join': source " +
			"data must be an array or slice, got map"},
		"map of flags": {`{"node_meta": {"a": true}}`, "failed to parse %s: 1 error(s) decoding:\n\n* 'node_meta[a]' " +
			"expected type 'string', got unconvertible type 'bool', value: 'true'"},
		"negative count": {`{"autopilot": {"min_quorum": -1}}`, "failed to parse %s: 1 error(s) decoding:\n\n* cannot " +
			"parse 'autopilot.min_quorum', -1.000000 overflows uint"},
		"port":        {`{"ports": {"http": 70000}}`, "1 error occurred:\n\t* ports.http: invalid port: 70000\n\n"},
		"server port": {`{"ports": {"server": -1}}`, "server-port must be greater than zero"},
		"same port twice": {`{"ports": {"http": 7000, "dns": 7000}}`,
			"HTTP address 127.0.0.1:7000 already configured for DNS"},
		"duration": {`{"retry_interval": "soon"}`, "1 error occurred:\n\t* retry_interval: invalid duration: " +
			"\"soon\": time: invalid duration \"soon\"\n\n"},
		"negative duration": {`{"retry_interval": "-5s"}`, "retry_interval cannot be -5s. Must be greater than or equal " +
			"to zero"},
		"address": {`{"advertise_addr": "here"}`, "1 error occurred:\n\t* advertise_addr: invalid ip address: " +
			"here\n\n"},
		"kind of address": {`{"advertise_addr_ipv4": "::1"}`, "advertise_addr_ipv4 must be an ipv4 address"},
		"recursor":        {`{"recursors": ["0.0.0.0:53"]}`, `DNS recursor address cannot be 0.0.0.0, :: or [::]`},
		"recursor strategy": {`{"dns_config": {"recursor_strategy": "nearest"}}`,
			"1 error occurred:\n\t* dns_config.recursor_strategy: invalid strategy: \"nearest\"\n\n"},
		"answer limit": {`{"dns_config": {"udp_answer_limit": -1}}`,
			`dns_config.udp_answer_limit cannot be -1. Must be greater than or equal to zero`},
		"advertise everything":  {`{"advertise_addr": "0.0.0.0"}`, "Advertise address cannot be 0.0.0.0, :: or [::]"},
		"wan everywhere":        {`{"advertise_addr_wan": "::"}`, "Advertise WAN address cannot be 0.0.0.0, :: or [::]"},
		"expect without server": {`{"bootstrap_expect": 3}`, "'bootstrap_expect > 0' requires 'server = true'"},
		"expect and bootstrap": {`{"server": true, "bootstrap": true, "bootstrap_expect": 3}`,
			"'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive"},
		"multiplier": {`{"performance": {"raft_multiplier": 11}}`,
			"performance.raft_multiplier cannot be 11. Must be between 1 and 10"},
		"level": {`{"log_level": "loud"}`, "Invalid log level: loud. Valid log levels are: [TRACE DEBUG " +
			"INFO WARN ERR ERROR]"},
		"node id": {`{"node_id": "7"}`, `node_id: "7" is not a UUID`},
		"encryption": {`{"encrypt": "pUqJrVyVRj5jsiYEkM/t"}`,
			"encrypt has invalid key: key size must be 16, 24 or 32 bytes"},
		"broken key": {`{"encrypt": "%%%%"}`, "encrypt has invalid key: illegal base64 data at input byte 0"},
		"version of tls": {`{"tls_min_version": "tls9"}`,
			"1 error occurred:\n\t* tls.defaults.tls_min_version: invalid TLS " +
				"version: no matching TLS version found for tls9, please specify one of [TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2, " +
				"TLSv1_3]\n\n"},
		"cipher suites": {`{"tls": {"https": {"tls_cipher_suites": "NONE"}}}`, "1 error occurred:\n\t* " +
			"tls.https.tls_cipher_suites: invalid TLS cipher suites: no matching Consul Agent TLS cipher suite found for NONE\n\n"},
		"cipher suites of 1.3": {`{"tls": {"defaults": {"tls_min_version": "TLSv1_3",
			"tls_cipher_suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}}}`,
			"1 error occurred:\n\t* tls.defaults.tls_cipher_suites: TLS 1.3 cipher suites are not configurable\n\n"},
		"use_auto_cert": {`{"tls": {"https": {"use_auto_cert": true}}}`,
			"use_auto_cert is only valid in the tls.grpc stanza"},
		"verify_server_hostname": {`{"tls": {"grpc": {"verify_server_hostname": true}}}`,
			"verify_server_hostname is only valid in the tls.defaults and tls.internal_rpc stanzas"},
		"verify_outgoing": {`{"tls": {"grpc": {"verify_outgoing": true}}}`,
			"verify_outgoing is not valid in the tls.grpc stanza"},
		"two equal ports": {`{"ports": {"http": 18611, "https": 18611}}`,
			"HTTPS address 127.0.0.1:18611 already configured for HTTP"},
		"introduction without TLS": {`{"auto_config": {"enabled": true}}`,
			"auto_config.enabled cannot be set without configuring TLS for server communications"},
		"introduction and enrollment": {`{"auto_config": {"enabled": true}, "auto_encrypt": {"tls": true}}`,
			"both auto_encrypt.tls and auto_config.enabled cannot be set to true."},
		"introduction of a server": {`{"server": true, "verify_outgoing": true, "auto_config": {"enabled": true}}`,
			"auto_config.enabled cannot be set to true for server agents."},
		"introduction without a token": {`{"verify_outgoing": true, "auto_config": {"enabled": true}}`,
			"One of auto_config.intro_token, auto_config.intro_token_file or the CONSUL_INTRO_TOKEN environment variable must be " +
				"set to enable auto_config"},
		"introduction to nobody": {`{"verify_outgoing": true, "auto_config": {"enabled": true, "intro_token": "x"}}`,
			"auto_config.enabled is set without providing a list of addresses"},
		"introductions at a client": {`{"auto_config": {"authorization": {"enabled": true}}}`,
			"auto_config.authorization.enabled cannot be set to true for client agents"},
		"introductions without TLS": {`{"server": true, "auto_config": {"authorization": {"enabled": true}}}`,
			"auto_config.authorization.enabled cannot be set without providing a TLS certificate for the server"},
		"introductions without keys": {`{"server": true, "cert_file": "a", "key_file": "b",
			"auto_config": {"authorization": {"enabled": true}}}`,
			"auto_config.authorization.static has invalid configuration: Invalid Auth Method: exactly one of " +
				"'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type \"jwt\""},
		"a wrong assertion": {`{"server": true, "cert_file": "a", "key_file": "b", "auto_config": {"authorization": {
			"enabled": true, "static": {"jwks_url": "https://x", "claim_assertions": ["node == \"${node}\""]}}}}`,
			"auto_config.authorization.static has invalid configuration: invalid Binding Rule: Selector is invalid: " +
				`Selector "node" is not valid`},
		"half an assertion": {`{"server": true, "cert_file": "a", "key_file": "b", "auto_config": {"authorization": {
			"enabled": true, "static": {"jwks_url": "https://x", "claim_assertions": ["value.a == b) or (value.a == c"]}}}}`,
			"auto_config.authorization.static has invalid configuration: claim_assertions: " +
				`"value.a == b) or (value.a == c": 1:13 (12): no match found, expected: ` +
				`".", "[", [ \t\r\n], [a-zA-Z0-9_] or EOF`},
		"certificates for servers": {`{"server": true, "auto_encrypt": {"tls": true}}`,
			"auto_encrypt.tls can only be used on a client."},
		"certificates from clients": {`{"auto_encrypt": {"tls": true, "allow_tls": true}}`,
			"auto_encrypt.allow_tls can only be used on a server."},
		"who may write": {`{"http_config": {"allow_write_http_from": ["x"]}}`,
			"1 error occurred:\n\t* allow_write_http_from: invalid cidr: x\n\n"},
		"networks of gossip": {`{"serf_lan_allowed_cidrs": ["x"]}`,
			"1 error occurred:\n\t* serf_lan_allowed_cidrs: invalid cidr: x\n\n"},
		"segment": {`{"segment": "a"}`, "Network segments are not supported in this version of Consul"},
		"several addresses": {`{"bind_addr": "127.0.0.1 127.0.0.2"}`,
			"bind_addr cannot contain multiple addresses. Use 'addresses.{dns,http,https}' instead."},
		"check without a kind": {`{"check": {"name": "c"}}`, `check "c": TTL must be > 0 for TTL checks (%s)`},
		"check of a service": {`{"service": {"name": "a", "check": {"interval": "5s"}}}`,
			`service "a": check "": TTL must be > 0 for TTL checks (%s)`},
		"unknown key of a service": {`{"service": {"name": "a", "colour": 1}}`,
			"failed to parse %s: 1 error occurred:\n\t* invalid config key service.colour\n\n"},
		"number for duration": {`{"services": [{"name":"a","check":{"tcp":"127.0.0.1:1","interval":10}}]}`,
			"failed to parse %s: 1 error occurred:\n\t* services[0].check.interval: must be a duration such as \"10s\", not " +
				"10\n\n"},
		"weights": {`{"service": {"name": "a", "weights": {"passing": 0, "warning": 1}}}`,
			`service "a": Invalid Weights: Passing must be greater than 0 (%s)`},
		"port of a service": {`{"service": {"name": "new", "port": 70000}}`,
			`service "new": Invalid service port 70000: it must be between 0 and 65535 (%s)`},
		"port of a sidecar": {`{"ports": {"sidecar_min_port": 0, "sidecar_max_port": 0},
			"service": {"name": "a", "port": 1, "connect": {"sidecar_service": {}}}}`,
			`service "a": no port provided for sidecar_service and auto-assignment disabled in config (%s)`},
		"check without a name": {`{"check": {"ttl": "1s"}}`,
			`check "": CheckID missing: give the check an id or a name (%s)`},
		"check without an interval": {`{"check": {"id": "s", "tcp": "127.0.0.1:1"}}`, `check "s": Interval must ` +
			`be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks (%s)`},
		"status of a check": {`{"check": {"id": "s", "ttl": "1s", "status": "fine"}}`, `check "s": Bad check status (%s)`},
		"reserved metadata": {`{"node_meta": {"consul-x": "c"}}`, "node_meta invalid: Couldn't load metadata pair " +
			"('consul-x', 'c'): Key prefix 'consul-' is reserved for internal use"},
		"old enough": {`{"server_rejoin_age_max": "1h"}`,
			"1 error occurred:\n\t* server_rejoin_age_max: duration '1h' cannot be less than: 6h0m0s\n\n"},
		"ports of sidecars": {`{"ports": {"sidecar_min_port": 22000, "sidecar_max_port": 21999}}`,
			"sidecar_min_port must be less than sidecar_max_port. To disable, set both to zero."},
		"store": {`{"server": true, "raft_logstore": {"backend": "leveldb"}}`,
			"raft_logstore.backend must be one of 'boltdb' or 'wal'"},
		"no segment": {`{"server": true, "raft_logstore": {"wal": {"segment_size_mb": 0}}}`,
			"raft_logstore.wal.segment_size_mb cannot be less than 1MB"},
		"large segment": {`{"server": true, "raft_logstore": {"wal": {"segment_size_mb": 1025}}}`,
			"raft_logstore.wal.segment_size_mb cannot be greater than 1024 (1GiB)"},
		"rate of the cache": {`{"cache": {"entry_fetch_rate": 0}}`,
			"cache.entry_fetch_rate must be strictly positive, was: 0"},
		"burst of the cache": {`{"cache": {"entry_fetch_max_burst": 0}}`,
			"cache.entry_fetch_max_burst must be strictly positive, was: 0"},
		"gateways": {`{"primary_gateways": ["a"]}`, "'primary_gateways' requires 'server = true'"},
		"mesh": {`{"server": true, "connect": {"enabled": false, "enable_mesh_gateway_wan_federation": true}}`,
			"'connect.enable_mesh_gateway_wan_federation=true' requires 'connect.enabled=true'"},
		"provider": {`{"connect": {"ca_provider": "magic"}}`, "magic is not a valid CA provider"},
		"aws": {`{"connect": {"ca_provider": "aws-pca"}}`,
			`connect.ca_provider: Concord does not support "aws-pca": use "consul" or "vault"`},
		"vault": {`{"connect": {"ca_provider": "vault", "ca_config": {"address": "http://v:8200"}}}`,
			"must provide a Vault token or configure a Vault auth method"},
		"short lives": {`{"connect": {"ca_config": {"leaf_cert_ttl": "1m"}}}`,
			"leaf cert TTL must be greater or equal than 1h0m0s"},
		"mesh of a client": {`{"connect": {"enabled": true, "enable_mesh_gateway_wan_federation": true}}`,
			"'connect.enable_mesh_gateway_wan_federation = true' requires 'server = true'"},
		"provider of metrics": {`{"ui_config": {"metrics_provider": "A"}}`,
			`ui_config.metrics_provider can only contain lowercase alphanumeric, - or _ characters. received: "A"`},
		"options of the provider": {`{"ui_config": {"metrics_provider_options_json": "[1]"}}`,
			"ui_config.metrics_provider_options_json must " +
				`be empty or a string containing a valid JSON object. received: "[1]"`},
		"proxy of metrics": {`{"ui_config": {"metrics_proxy": {"base_url": "ftp://a"}}}`,
			`ui_config.metrics_proxy.base_url must be a valid http or https URL. received: "ftp://a"`},
		"zone": {`{"locality": {"zone": "z"}}`, "locality is invalid: zone cannot be set without region"},
		"path of the UI": {`{"ui_config": {"content_path": "a b"}}`,
			`ui-content-path can only contain alphanumeric, -, _, or /. received: "/a b/"`},
		"version in the path": {`{"ui_config": {"content_path": "/v1/"}}`,
			`ui-content-path cannot have 'v[0-9]'. received: "/v1/"`},
		"template": {`{"ui_config": {"dashboard_url_templates": {"a": "x"}}}`,
			`ui_config.dashboard_url_templates values must be a valid http or https URL. received: "x"`},
		"facility": {`{"syslog_facility": "KITCHEN"}`, `syslog_facility: "KITCHEN" is not a syslog facility: use ` +
			`one such as LOCAL0 or DAEMON`},
		"label": {`{"gossip_lan": {"label": "` + strings.Repeat("x", 256) + `"}}`,
			"gossip_lan.label: the label has 256 bytes, and the maximum is 255"},
		"preset": {`{"gossip_lan": {"preset": "turbo"}}`,
			"gossip_lan.preset: unknown preset \"turbo\": use lan, wan or fast"},
		"ttl": {`{"dns_config": {"service_ttl": {"web": "soon"}}}`, "1 error occurred:\n\t* dns_config.service_ttl[\"web\"]: " +
			"invalid duration: \"soon\": time: invalid duration \"soon\"\n\n"},
		"two addresses": {`{"advertise_addr_wan": "10.0.0.1 10.0.0.2"}`,
			"1 error occurred:\n\t* advertise_addr_wan: multiple addresses found: 10.0.0.1 10.0.0.2\n\n"},
		"socket": {`{"addresses": {"dns": "unix:///x"}}`, "DNS address cannot be a unix socket"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := file(t, "c.json", c.text)
			args := []string{"-node", "n1", "-data-dir", "/data", "-config-file", path}
			if !strings.Contains(c.text, "bind_addr") {
				args = append(args, "-bind", "127.0.0.1")
			}
			_, _, err := Load(args)
			require.EqualError(t, err, strings.ReplaceAll(c.want, "%s", path))
		})
	}
}

func TestEncryption(t *testing.T) {
	t.Parallel()
	for _, pool := range []gossip.Config{load(t).Agent.Node.LAN, load(t).Agent.Node.WAN} {
		require.False(t, pool.AcceptPlaintext || pool.SendPlaintext)
	}
	key := "pUqJrVyVRj5jsiYEkM/tFQ=="
	path := file(t, "c.json", `{"encrypt_verify_incoming": false, "encrypt_verify_outgoing": false, "disable_keyring_file": true,
		"gossip_lan": {"label": "a"}, "gossip_wan": {"label": "b"}}`)
	p := load(t, "-encrypt", key, "-config-file", path).Agent
	require.Equal(t, key, p.EncryptKey)
	require.True(t, p.DisableKeyringFile)
	for label, pool := range map[string]gossip.Config{"a": p.Node.LAN, "b": p.Node.WAN} {
		require.Equal(t, label, pool.Label)
		require.True(t, pool.AcceptPlaintext && pool.SendPlaintext)
	}
	require.NotContains(t, fmt.Sprint(p.Debug), key, "the key would be shown by /v1/agent/self")
}

// Each pool has its own timing, from a preset that the other keys change.
func TestGossip(t *testing.T) {
	t.Parallel()
	rt := load(t, "-server")
	require.Equal(t, swim.LAN(), rt.Agent.Node.LAN.Swim)
	require.Equal(t, swim.WAN(), rt.Agent.Node.WAN.Swim)
	require.Equal(t, 8302, rt.Agent.SerfWANPort)
	require.Equal(t, rt.Agent.Advertise, rt.Agent.AdvertiseWAN)
	rt = load(t, "-server", "-serf-wan-port", "-1", "-advertise-wan", "192.0.2.7", "-serf-wan-bind", "127.0.0.2",
		"-config-file", file(t, "c.hcl",
			`gossip_lan { preset = "fast"  suspicion_mult = 5 }
		gossip_wan { probe_interval = "7s"  retransmit_mult = 3  push_pull_interval = "90s" }
		reconnect_timeout = "9h"`))
	fast := swim.Fast()
	fast.SuspicionMult, fast.ReconnectTimeout = 5, 9*time.Hour
	require.Equal(t, fast, rt.Agent.Node.LAN.Swim)
	wan := swim.WAN()
	wan.ProbeInterval, wan.RetransmitMult, wan.PushPullInterval = 7*time.Second, 3, 90*time.Second
	require.Equal(t, wan, rt.Agent.Node.WAN.Swim)
	require.Equal(t, -1, rt.Agent.SerfWANPort)
	require.Equal(t, "192.0.2.7", rt.Agent.AdvertiseWAN.String())
	require.Equal(t, "127.0.0.2", rt.Agent.BindWAN.String())
	require.Equal(t, "127.0.0.1", rt.Agent.BindLAN.String())
}

func TestJoiningOfBothPools(t *testing.T) {
	t.Parallel()
	rt := load(t, "-server", "-join", "a", "-join-wan", "b", "-retry-join-wan", "c", "-retry-interval-wan", "3s",
		"-retry-max-wan", "4")
	require.Equal(t, daemon.Joining{Retry: []string{"a"}, RetryInterval: 30 * time.Second}, rt.Agent.LAN)
	require.Equal(t, daemon.Joining{Retry: []string{"c", "b"}, RetryInterval: 3 * time.Second, RetryMax: 4},
		rt.Agent.WAN)
}

func TestClientsDoNotJoinTheWAN(t *testing.T) {
	t.Parallel()
	_, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-retry-join-wan", "a"})
	require.NoError(t, err)
	require.Equal(t, []string{"retry_join_wan has no effect: only a server with ports.serf_wan is in the WAN pool"},
		warnings)
}

// Every problem is reported at once, once the files can be read.
func TestAllProblemsAtOnce(t *testing.T) {
	t.Parallel()
	_, _, err := Load([]string{"-node", "n1", "-bind", "nowhere", "-config-file", file(t, "c.json",
		`{"log_level": "loud", "ports": {"dns": 70000}}`)})
	require.Equal(t, []string{"2 errors occurred:\n\t* bind_addr: invalid ip address: nowhere\n\t* ports.dns: invalid " +
		"port: 70000\n\n",
		"data_dir cannot be empty", "Invalid log level: loud. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]"},
		Each(err))
}

// If there are several files, each problem and each warning tells its file and line.
func TestWhereProblemsAre(t *testing.T) {
	t.Parallel()
	first := file(t, "a.hcl", "server = true\nports {\n  http = 70000\n}\npartition = \"x\"")
	second := file(t, "b.json", `{"data_dir": "/data", "bind_addr": "127.0.0.1", "datacenter": "a b"}`)
	warnings, err := Validate([]string{first, second}, "")
	require.EqualError(t, err, "1 error occurred:\n\t* ports.http: invalid port: 70000 ("+first+":3)\n\n\n"+
		`datacenter can only contain lowercase alphanumeric, - or _ characters. received: "a b" (`+second+":1)")
	require.Equal(t, []string{`"partition" is a Consul Enterprise configuration and will have no effect (` + first +
		":5)"}, warnings)
}

func TestProblemsOfDefinitions(t *testing.T) {
	t.Parallel()
	first := file(t, "a.json", `{"services": [{"name": "a"}, {"name": "b", "prot": 1, "tag": "x"}]}`)
	second := file(t, "b.json", `{"service": {"name": "c", "port": "80"}}`)
	want := "failed to parse " + first + ": 2 errors occurred:\n\t* invalid config key services[1].prot\n\t* invalid " +
		"config key services[1].tag\n\n\n" +
		"failed to parse " + second + ": 1 error occurred:\n\t* service.port: must be a whole number, not a string\n\n"
	_, err := Validate([]string{first, second, file(t, "c.hcl", `data_dir = "/data"  bind_addr = "127.0.0.1"`)}, "")
	require.EqualError(t, err, want)
	_, _, err = ServicesIn([]string{first, second})
	require.EqualError(t, err, want, "the same is said before they are sent to an agent")
}

// An agent refuses scripts that are disabled, and names the file. Validate only warns, since a flag may enable them.
func TestDisabledScripts(t *testing.T) {
	t.Parallel()
	const settings = `"data_dir": "/data", "bind_addr": "127.0.0.1", "node_name": "n1"`
	for name, definition := range map[string]string{
		`check "s"`:   `"check": {"id": "s", "args": ["true"], "interval": "10s"}`,
		`service "s"`: `"service": {"name": "s", "check": {"args": ["true"], "interval": "10s"}}`,
	} {
		path := file(t, "c.json", "{"+settings+", "+definition+"}")
		_, _, err := Load([]string{"-config-file", path})
		require.EqualError(t, err, fmt.Sprintf("%s: %v (%s)", name, local.ErrLocalScripts, path))
		warnings, err := Validate([]string{path}, "")
		require.NoError(t, err)
		require.Equal(t, []string{fmt.Sprintf("%s: %v, or start it with -enable-local-script-checks (%s)", name,
			local.ErrLocalScripts, path)}, warnings)
		_, _, err = Load([]string{"-config-file", path, "-enable-local-script-checks"})
		require.NoError(t, err)
		warnings, err = Validate([]string{path, file(t, "d.json", `{"enable_local_script_checks": true}`)}, "")
		require.NoError(t, err)
		require.Empty(t, warnings)
	}
}

// Files that Consul starts with. What it has no place for is left out, with a warning that names the file.
func TestDefinitionsInDoubt(t *testing.T) {
	t.Parallel()
	const proxy = `"connect": {"sidecar_service": {"proxy": {"upstreams": [{"destination_name": "a", "local_bind_port": 1},
		{"destination_name": "b", "local_bind_port": 1}]}}}`
	for text, c := range map[string]struct {
		services int
		warnings []string
	}{
		`{"service": null, "check": null}`:                   {},
		`{"services": [null], "checks": null}`:               {},
		"\ufeff{\r\n\"service\": {\"name\": \"a\"}\r\n}\r\n": {1, nil},
		`{"services": [{"name": "a"}, {"name": "A", "port": 1}]}`: {2, []string{
			`service ID "A" is defined twice in FILE: only the last definition is used. Give each a unique id`}},
		`{"service": {"name": "a", "checks": [{"id": "c", "ttl": "1s"}, {"ttl": "1s"}, {"ttl": "1s"}]},
			"check": {"name": "c", "ttl": "1s", "service_id": "a"}}`: {1, []string{
			`check ID "c" is defined twice in FILE: only the last definition is used. Give each a unique id`}},
		`{"checks": [{"name": "c", "ttl": "1s"}, {"name": "c", "ttl": "2s"}]}`: {0, []string{
			`check ID "c" is defined twice in FILE: only the last definition is used. Give each a unique id`}},
		`{"services": [{"name": "a", "check": {"id": "c", "ttl": "1s"}}, {"name": "b", "check": {"id": "c", "ttl": "1s"}}],
			"check": {"name": "C", "ttl": "1s"}}`: {2, nil},
		`{"services": [{"name": "a", "check": {"id": "c", "ttl": "1s"}}, {"name": "b", "check": {"id": "c", "ttl": "1s"}}],
			"check": {"name": "c", "ttl": "1s", "service_id": "a"}}`: {2, []string{
			`check ID "c" is defined twice in FILE: only the last definition is used. Give each a unique id`}},
		"{\n\"service\": {\"name\": \"a\", \"tags\": [\"caf\xe9\"]}}": {1, []string{
			"FILE: line 2: this is not text in UTF-8: save the file as UTF-8"}},
		`{"service": {"name": "a", "address": "::"}}`: {1, []string{`service "a" uses the address of its node, because ` +
			`:: is not a reachable address (FILE)`}},
		`{"server": true, "service": {"name": "consul"}}`: {0, []string{`service "consul" is skipped: Invalid service: ID ` +
			`"consul" is reserved for the servers themselves: give the service another id (FILE)`}},
		`{"service": {"name": "a", "port": 1, ` + proxy + `}}`: {1, []string{`the sidecar of service "a" is skipped: ` +
			`1 error occurred: upstreams cannot contain duplicates by local bind address and port or unix path; "127.0.0.1:1" is ` +
			`specified twice (FILE)`}},
		`{"advertise_addr": "", "serf_lan": "", "serf_wan": "", "advertise_addr_wan": "", "syslog_facility": "",
			"dns_config": {"recursor_strategy": ""}, "limits": {"request_limits": {"mode": ""}}}`: {},
		`{"server": true, "bootstrap": true, "bootstrap_expect": 1}`: {0, []string{
			"BootstrapExpect is set to 1; this is the same as Bootstrap mode."}},
	} {
		path := file(t, "c.json", text)
		// The same file twice, alone and with its folder, counts once.
		rt, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-config-file", path,
			"-config-dir", filepath.Dir(path), "-advertise", ""})
		require.NoError(t, err, text)
		require.Len(t, rt.Agent.Services, c.services, text)
		for i := range c.warnings {
			c.warnings[i] = strings.ReplaceAll(c.warnings[i], "FILE", path)
		}
		require.Equal(t, c.warnings, warnings, text)
	}
	require.True(t, load(t, "-server", "-bootstrap-expect", "1").Agent.Node.Bootstrap, "also with -dev")
}

// Keys without effect give a warning, unless they ask for nothing. Deprecated ones name their successors.
func TestWarnings(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		`{"auto_encrypt": {"ip_san": ["x", "10.0.0.1"]}}`: {`Cannot parse ip "x" from AutoEncrypt.IPSAN`},
		`{"tls_min_version": "tls12"}`: {"'tls_min_version' value 'tls12' is deprecated, please specify 'TLSv1_2' instead",
			"The 'tls_min_version' field is deprecated. Use the 'tls.defaults.tls_min_version' field instead."},
		`{"ui": true}`: {"The 'ui' field is deprecated. Use the 'ui_config.enabled' field instead."},
		`{"start_join": ["a"]}`: {"The 'start_join' field is deprecated. Use the 'retry_join' field " +
			"instead."},
		`{"gossip_lan": {"probe_timeout": "3s"}}`: {"gossip_lan.probe_timeout is not below probe_interval: to leave time for " +
			"indirect probes, this agent probes every 6s"},
		`{"read_replica": true}`: {`"read_replica (or the deprecated non_voting_server)" is a Consul ` +
			`Enterprise configuration and will have no effect`},
		`{"acl": {"tokens": {"agent_master": "x"}}}`: {"The 'acl.tokens.agent_master' field is deprecated. Use the " +
			"'acl.tokens.agent_recovery' field instead."},
		`{"server": true, "bootstrap_expect": 3}`: {"bootstrap_expect > 0: expecting 3 servers"},
		`{"server": true, "bootstrap_expect": 1}`: {"BootstrapExpect is set to 1; this is the same as Bootstrap mode."},
		`{"server": true, "bootstrap_expect": 4}`: {"bootstrap_expect is even number: A cluster with an even number of " +
			"servers does not achieve optimum fault tolerance. See " + deploymentTable,
			"bootstrap_expect > 0: expecting 4 servers"},
		`{"server": true, "bootstrap_expect": 2}`: {"bootstrap_expect = 2: A cluster with 2 servers will provide no " +
			"failure tolerance. See " + deploymentTable,
			"bootstrap_expect > 0: expecting 2 servers"},
		`{"server": true, "tls": {"defaults": {"cert_file": "a", "key_file": "b"}}, "auto_config": {"authorization": {
			"enabled": true, "static": {"jwks_url": "https://x", "claim_mappings": {"vm": "vm"},
			"claim_assertions": ["vm not in value", "value.a == b"]}}}}`: {
			"auto_config.authorization.static.claim_assertions may not match as intended: the auth method maps no claim to value.a, so " +
				"that part of the selector never matches",
			"auto_config.authorization.static.claim_assertions may not match as intended: the selector also matches clients that lack value.vm"},
		`{"server": true, "tls": {"defaults": {"cert_file": "a", "key_file": "b"}}, "auto_config": {"authorization": {
			"enabled": true, "static": {"oidc_discovery_url": "https://x", "claim_mappings": {"vm": "vm"},
			"claim_assertions": ["value.vm == b"]}}}}`: {"auto_config.authorization.static refuses each intro token that " +
			"has an aud claim, unlike in Consul: set bound_audiences"},
		`{"Disable_Update_Check": true, "ports": {"grpc": -1, "sidecar_min_port": 21000}, "enable_debug": false,
			"tls": {"defaults": {"verify_incoming": false}}, "acl": {"enabled": false, "default_policy": "deny"},
			"use_streaming_backend": true, "raft_logstore": {"backend": "wal"}, "unix_sockets": {}}`: nil,
		"": nil,
	} {
		_, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-config-file",
			file(t, "c.json", text)})
		require.NoError(t, err)
		require.Equal(t, want, warnings, text)
	}
	_, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-join", "a"})
	require.NoError(t, err)
	require.Equal(t, []string{"The flag '-join' is deprecated. Use the '-retry-join' flag instead."}, warnings)
}

// A server that started with an earlier release still does.
func TestFederationThatCannotWork(t *testing.T) {
	t.Parallel()
	for more, need := range map[string]string{
		`"datacenter": "dc1"`:          "set verify_incoming and verify_server_hostname",
		`"primary_datacenter": "west"`: "set primary_gateways",
		`"primary_gateways": ["a"]`:    "remove primary_gateways",
		`"retry_join_wan": ["a"]`:      "remove retry_join_wan",
	} {
		text := `{"server": true, "connect": {"enable_mesh_gateway_wan_federation": true}, ` + more + `}`
		c, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-config-file",
			file(t, "c.json", text)})
		require.NoError(t, err)
		require.False(t, c.Agent.Federation.Enabled)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "connects to other datacenters directly: "+need)
	}
}

func TestSockets(t *testing.T) {
	t.Parallel()
	rt := load(t, "-hcl", `addresses { http = "unix:///run/a.sock 127.0.0.2" }  unix_sockets { mode = "0770" }`)
	require.Equal(t, []string{"127.0.0.2:8500"}, rt.Agent.HTTPAddrs)
	require.Equal(t, daemon.UnixSockets{Paths: []string{"/run/a.sock"}, Mode: "0770"}, rt.Agent.HTTPSockets)
	require.Equal(t, []string{"tcp://127.0.0.2:8500", "unix:///run/a.sock"}, rt.Agent.Debug["HTTPAddrs"])
}

// Templates of go-sockaddr work wherever addresses do.
func TestTemplates(t *testing.T) {
	t.Parallel()
	const loopback = `{{ GetAllInterfaces | include "name" "lo" | include "type" "IPv4" | attr "address" }}`
	rt, _, err := Load([]string{"-node=n1", "-data-dir=/data", "-bind=" + loopback, "-client=" + loopback +
		" 127.0.0.2", "-retry-join=" + loopback, "-retry-join=b:1"})
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1", rt.Agent.Bind.String())
	require.Equal(t, []string{"127.0.0.1:8500", "127.0.0.2:8500"}, rt.Agent.HTTPAddrs)
	require.Equal(t, []string{"127.0.0.1", "b:1"}, rt.Agent.LAN.Retry)
	_, _, err = Load([]string{"-node=n1", "-data-dir=/data", "-bind=127.0.0.1", `-retry-join={{ GetInterfaceIP "none" }}`})
	require.ErrorContains(t, err, "retry_join: the template")
}

// Every flag of Consul's agent is there.
func TestFlagsOfConsul(t *testing.T) {
	t.Parallel()
	fs, _ := flagSet(&options{})
	for _, name := range strings.Fields(`datacenter advertise advertise-wan allow-write-http-from alt-domain bind bootstrap bootstrap-expect check_output_max_size
		client config-dir config-file config-format data-dir default-query-time dev disable-host-node-id disable-keyring-file dns-port domain
		enable-local-script-checks enable-script-checks encrypt grpc-port hcl http-port https-port join join-wan log-file log-json log-level log-rotate-bytes
		log-rotate-duration log-rotate-max-files max-query-time node node-id node-meta non-voting-server pid-file primary-gateway protocol raft-protocol
		recursor rejoin retry-interval retry-interval-wan retry-join retry-join-wan retry-max retry-max-wan segment serf-lan-allowed-cidrs serf-lan-bind
		serf-lan-port serf-wan-allowed-cidrs serf-wan-bind serf-wan-port server server-port syslog ui ui-content-path ui-dir`) {
		require.NotNil(t, fs.Lookup(name), name)
	}
}

func TestFlagsThatAreWrong(t *testing.T) {
	t.Parallel()
	_, _, err := Load([]string{"-dev", "-config-file", "/does/not/exist"})
	require.EqualError(t, err, "config: Open failed on /does/not/exist. open /does/not/exist: no such file or directory")
	for _, args := range [][]string{{"-nope"}, {"-http-port", "x"}, {"stray"}, {"-config-format", "toml"},
		{"-config-file", "/does/not/exist"}} {
		_, _, err := Load(append([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data"}, args...))
		require.Error(t, err, args)
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	_, err := Validate([]string{file(t, "c.json", `{"data_dir": "/data", "bind_addr": "127.0.0.1", "node_name": `+
		`"n1"}`)}, "")
	require.NoError(t, err)
	_, err = Validate([]string{file(t, "c.conf", `{}`)}, "")
	require.ErrorContains(t, err, "unknown extension")
}

// This is the file that the test server of Consul's Go client writes.
func TestFileOfTheGoClient(t *testing.T) {
	t.Parallel()
	_, warnings, err := Load([]string{"-config-file", file(t, "config.json", `{"node_name": "n1",
		"node_id": "7d8c9ac3-1a1b-4a4c-9c0a-0f0f5e6b7a01", "performance": {"raft_multiplier": 1}, "bootstrap": true,
		"server": true, "data_dir": "/data", "disable_update_check": true, "log_level": "debug", "bind_addr": "127.0.0.1",
		"addresses": {}, "ports": {"dns": 20001, "http": 20002, "https": 20003, "serf_lan": 20004, "serf_wan": 20005,
		"server": 20006, "grpc": 20007, "grpc_tls": 20008}, "acl": {"tokens": {}}, "enable_debug": true,
		"skip_leave_on_interrupt": true, "peering": {"enabled": true},
		"connect": {"ca_config": {"cluster_id": "11111111-2222-3333-4444-555555555555"}, "enabled": true}}`)})
	require.NoError(t, err)
	for _, w := range warnings {
		require.Regexp(t, "is not implemented and has no effect|do not enable unless necessary", w)
	}
}

// No value that may be a secret is shown, or part of an error, wherever it is written.
func TestSecretsAreNotShown(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	rt := load(t, "-server", "-config-file", file(t, "c.hcl", `
		datacenter = "dc9"
		acl { tokens { agent = "`+secret+`" } }
		connect { ca_config { private_key = "`+secret+`" } }
		telemetry { circonus_api_token = "`+secret+`" }
		watches = [{ type = "key", key = "k", args = ["true"], token = "`+secret+`" }]
		service { name = "web"  token = "`+secret+`"
			check { http = "http://u:`+secret+`@localhost/"  interval = "9s"  header { Authorization = ["`+secret+`"] }  body = "`+secret+`" } }`))
	shown := rt.Agent.Debug
	shared := load(t, "-node-meta", "api_token:"+secret, "-retry-join", "provider=k8s kubeconfig="+secret)
	require.NotContains(t, fmt.Sprint(shared.Agent.Debug), secret)
	require.Equal(t, "dc9", shown["Datacenter"])
	text, err := json.Marshal(shown)
	require.NoError(t, err)
	require.NotContains(t, string(text), secret)

	for _, wrong := range []string{
		`encrypt = ["` + secret + `", "x"]`,
		`encrypt = 5  datacenter { password = "` + secret + `" }`,
		`datacenter = ["` + secret + `", "x"]`,
		`service { name = "web"  check { interval = "9s"  http = "http://u:` + secret + `@local host/" } }`,
		`service { name = "web"  check { interval = "9s"  http = "http://x/"  header { Authorization = "` + secret +
			`" } } }`,
		`check { name = "a"  interval = "9s"  http = ["` + secret + `"] }`,
		`retry_join = ["provider=aws secret_access_key=` + secret + `"]`,
		`retry_join = ["provider=file secret_access_key=` + secret + `"]`,
	} {
		_, warnings, err := Load([]string{"-dev", "-node", "n1", "-config-file", file(t, "c.hcl", wrong)})
		require.NotContains(t, fmt.Sprint(err, warnings), secret)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sampleJSON, true)
	f.Add(sampleHCL, false)
	f.Fuzz(func(t *testing.T, text string, json bool) {
		format := "hcl"
		if json {
			format = "json"
		}
		s, err := parse("fuzz", []byte(text), format)
		if err != nil {
			return
		}
		newBuilder(false).merge([]source{s}, nil, nil)
	})
}

// Servers take from these settings how long tokens of the primary datacenter count without its word.
func TestTokensOfThePrimaryDatacenter(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]node.ACLConfig{
		``: {GuestTTL: 30 * time.Second},
		`token_ttl = "5s" policy_ttl = "1s" down_policy = "deny"`: {GuestTTL: 5 * time.Second, EndGuests: true},
		`token_ttl = "0s" down_policy = "allow"`:                  {GuestTTL: node.MinGuestTTL},
	} {
		got := load(t, "-config-file", file(t, "c.hcl", "acl { "+text+" }")).Agent.Node.ACL
		require.Equal(t, want, node.ACLConfig{GuestTTL: got.GuestTTL, EndGuests: got.EndGuests}, text)
	}
}

// Two blocks of one name are one section, whatever they have inside. A name in two spellings is refused, because only
// one of the values could count.
func TestBlocksAreMerged(t *testing.T) {
	t.Parallel()
	for text, problem := range map[string]string{
		`tls { defaults { tls_min_version = "TLSv9" } } tls { defaults { verify_incoming = true } }`: "TLSv9",
		`HTTP_config { use_cache = true } http_config { use_cache = false }`:                         "HTTP_config",
	} {
		_, _, err := Load([]string{"-node=n1", "-data-dir=/data", "-config-file", file(t, "c.hcl", text)})
		require.ErrorContains(t, err, problem)
	}
}

// HCL writes a list of one object as a plain one.
func TestDefinitionsInHCL(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`services { name = "a" }  checks { name = "c"  ttl = "9s" }  watches { type = "nodes"  args = ["true"] }`,
		`service { name = "a" }  check { name = "c"  ttl = "9s" }  watches { type = "nodes"  args = ["true"] }`,
		`service { name = "a" }  services { name = "b" }  check { name = "c"  ttl = "9s" }  checks { name = "d"  ttl = "9s" }`,
	} {
		shown := load(t, "-hcl", text).Agent.Debug
		names := fmt.Sprint(shown["Services"], shown["Checks"], shown["Watches"])
		for name, there := range map[string]bool{"Name:a": true, "Name:c": true, "Name:b": !strings.Contains(text, "watches"),
			"{}": strings.Contains(text, "watches")} {
			require.Equal(t, there, strings.Contains(names, name), "%s: %s", text, names)
		}
	}
}

func TestSyslog(t *testing.T) {
	t.Parallel()
	require.Empty(t, load(t).Log.Syslog)
	require.Equal(t, "LOCAL0", load(t, "-syslog").Log.Syslog)
	require.Equal(t, "DAEMON", load(t, "-hcl", `enable_syslog = true  syslog_facility = "DAEMON"`).Log.Syslog)
}

// The folder for data may be made by the agent. A file of that name is a mistake.
func TestDataDir(t *testing.T) {
	t.Parallel()
	there := file(t, "x", "")
	for dir, problem := range map[string]string{filepath.Dir(there): "", filepath.Join(filepath.Dir(there), "new"): "",
		there: "is not a directory", filepath.Join(there, "below"): "not a directory"} {
		_, _, err := Load([]string{"-node=n1", "-bind=127.0.0.1", "-data-dir", dir})
		if problem == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, problem)
		}
	}
}

// The bounds themselves are allowed.
func TestBounds(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`server = true  ports { expose_min_port = 5000  expose_max_port = 5000 }  raft_logstore { wal { segment_size_mb = 1 } }  locality { region = "r" }`,
		`server = true  raft_logstore { wal { segment_size_mb = 1024 } }  locality { region = "r"  zone = "z" }  cache { entry_fetch_max_burst = 1 }`,
		`ui_config { metrics_provider = "a-1"  metrics_provider_options_json = "{}"  metrics_proxy { base_url = "http://a" } }`,
	} {
		load(t, "-hcl", text)
	}
	require.False(t, load(t).Agent.Telemetry.Prometheus)
	require.True(t, load(t, "-hcl", `telemetry { prometheus_retention_time = "1ns" }`).Agent.Telemetry.Prometheus)
}

// A feature that does not exist is off already, so switching it off is no mistake.
func TestWhatIsOffAsksForNothing(t *testing.T) {
	t.Parallel()
	off, count := map[string]any{}, 0
	for name, k := range keys {
		if _, ok := k.to.(*bool); ok && (k.standing == unserved || k.standing == refused) && k.successor == "" {
			put(off, name, false)
			count++
		}
	}
	require.Greater(t, count, 2)
	text, err := json.Marshal(off)
	require.NoError(t, err)
	path := file(t, "c.json", string(text))
	_, warnings, err := Load([]string{"-node=n1", "-bind=127.0.0.1", "-data-dir=/data", "-config-file", path})
	require.NoError(t, err)
	require.Empty(t, warnings)
}

// Any name is a node's, but DNS cannot carry all of them.
func TestNamesOfNodes(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"a-1": "", strings.Repeat("a", 63): "",
		strings.Repeat("a", 64): "too long", "a_b": "invalid characters",
		strings.Repeat("a", swim.MaxName): "too long", strings.Repeat("a", swim.MaxName+1): "the maximum is"} {
		_, warnings, err := Load([]string{"-dev", "-node", name})
		require.Equal(t, want == "the maximum is", err != nil, name)
		require.Contains(t, fmt.Sprint(warnings, err), want)
		require.Equal(t, want == "", len(warnings) == 0 && err == nil, name)
	}
}

// Consul reads names of keys in any case of letters.
func TestSpellings(t *testing.T) {
	t.Parallel()
	shown := load(t, "-hcl",
		`DataCenter = "dc9"  Services { name = "web" }  SERVICE { name = "db" }  Ports { HTTP = 8501 }`).Agent.Debug
	require.Equal(t, "dc9", shown["Datacenter"])
	require.Equal(t, 8501, shown["HTTPPort"])
	require.Len(t, shown["Services"], 2)
}

// HCL writes lists of objects as repeated blocks. All of them count.
func TestRepeatedBlocks(t *testing.T) {
	t.Parallel()
	const proxy = `
		upstreams { destination_name = "a" local_bind_port = 1 config { protocol = "http" } }
		upstreams { destination_name = "b" local_bind_port = 2 }
		expose { paths { path = "/a" listener_port = 3 } paths { path = "/b" listener_port = 4 } }
		envoy_extensions { name = "builtin/lua" } envoy_extensions { name = "builtin/wasm" }
		config { one { a = 1 } } config { two = [{ a = 1 }, 2] }`
	p := load(t, "-hcl", `
		service { name = "web" port = 80 meta { a = "1" } meta { b = "2" }
			checks { ttl = "1s" } checks { ttl = "2s" header { A = ["b"] } }
			connect { sidecar_service { proxy {`+proxy+`} } } }
		services { name = "gateway" port = 81 kind = "connect-proxy" proxy { destination_service_name = "c" `+proxy+`} }
		config_entries {
			bootstrap { kind = "service-defaults" name = "a" }
			bootstrap { kind = "service-intentions" name = "b"
				sources { name = "x" action = "allow" } sources { name = "y" action = "allow" } } }`).Agent
	require.Len(t, p.Services, 2)
	web := p.Services[0]
	require.Equal(t, map[string]string{"a": "1", "b": "2"}, web.Meta)
	require.Len(t, web.Checks, 2)
	for _, c := range []catalog.ProxyConfig{web.Sidecar.Proxy.Config(), p.Services[1].Proxy.Config()} {
		require.Len(t, c.Upstreams, 2)
		require.Equal(t, map[string]any{"protocol": "http"}, c.Upstreams[0].Config)
		require.Len(t, c.Expose.Paths, 2)
		require.Len(t, c.EnvoyExtensions, 2)
		require.Equal(t, map[string]any{"one": map[string]any{"a": 1.0}, "two": []any{map[string]any{"a": 1.0}, 2.0}},
			c.Config)
	}
	require.Len(t, p.Node.ConfigEntries, 2)
	require.Len(t, p.Node.ConfigEntries[1].Entry().(*entry.ServiceIntentions).Sources, 2)
}

// An entry that proxies would refuse is left out. It may be there from an earlier release, so the agent starts.
func TestBootstrapEntryThatProxiesRefuse(t *testing.T) {
	t.Parallel()
	rt, warnings, err := Load([]string{"-dev", "-hcl", `config_entries { bootstrap { kind = "service-defaults" name = "a"
		envoy_extensions { name = "builtin/lua" } } bootstrap { kind = "service-defaults" name = "b" } }`})
	require.NoError(t, err)
	require.Len(t, rt.Agent.Node.ConfigEntries, 1)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "config_entries.bootstrap[0] is not written: EnvoyExtensions[0]: ")
}

// The same settings are allowed as JSON, whose lists mean what they say.
func TestJSONInPlaceOfHCL(t *testing.T) {
	t.Parallel()
	p := load(t, "-hcl", `{"config_entries": {"bootstrap": [{"Kind": "service-router", "Name": "a", "Routes": [
		{"Match": {"HTTP": {"PathPrefix": "/b"}}, "Destination": {"Service": "b"}}]}]}}`).Agent
	require.Len(t, p.Node.ConfigEntries[0].Entry().(*entry.ServiceRouter).Routes, 1)
}

// DNS answers questions for A with lan_ipv4, so an agent with an IPv6 address has none.
func TestTaggedAddresses(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]map[string]string{
		"10.0.0.1":    {"lan": "10.0.0.1", "wan": "10.0.0.1", "lan_ipv4": "10.0.0.1", "wan_ipv4": "10.0.0.1"},
		"2001:db8::1": {"lan": "2001:db8::1", "wan": "2001:db8::1", "lan_ipv6": "2001:db8::1", "wan_ipv6": "2001:db8::1"},
	} {
		require.Equal(t, want, load(t, "-advertise", address).Agent.Node.Agent.TaggedAddresses)
	}
}

// What is written and has no effect is told.
func TestWithoutEffect(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kept := filepath.Join(dir, "acl-tokens.json")
	require.NoError(t, os.WriteFile(kept, []byte(`{"agent": "new", "dns": "same"}`), 0o600))
	_, warnings, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", dir, "-client", "", "-hcl",
		`acl { enable_token_persistence = true, tokens { agent = "old", dns = "same", default = "other" } }`})
	require.NoError(t, err)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "client_addr is empty")
	require.Contains(t, warnings[1], "acl.tokens.agent has no effect")
}

func TestOnlyALiteralAdvertisedAddressMayFloat(t *testing.T) {
	t.Parallel()
	for hcl, fails := range map[string]bool{
		``:                             true,
		`fail_on_lost_address = false`: false,
		`advertise_addr = "10.0.0.1"`:  false,
		`advertise_addr = "10.0.0.1", fail_on_lost_address = true`: true,
		`advertise_addr = "{{ print \"10.0.0.1\" }}"`:              true,
	} {
		require.Equal(t, fails, load(t, "-hcl", hcl).Agent.Node.Agent.FailOnLostAddress, hcl)
	}
	require.False(t, load(t, "-advertise", "10.0.0.1").Agent.Node.Agent.FailOnLostAddress)
}
