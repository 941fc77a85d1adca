package config

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"concord/agent/daemon/discover"
	"concord/internal/version"
)

// show returns the part of /v1/agent/self about the configuration, under Consul's names: the keys that allow it, and
// some facts. Services and checks have endpoints of their own.
func (b *builder) show(all []key) map[string]any {
	p := &b.out.Agent
	out := map[string]any{
		"GRPCAddrs":                    urls("tcp", p.GRPC.Addrs),
		"GRPCTLSAddrs":                 urls("tcp", p.GRPCTLS.Addrs),
		"ClientAddrs":                  b.client,
		"DNSAddrs":                     append(urls("tcp", p.DNSAddrs), urls("udp", p.DNSAddrs)...),
		"DevMode":                      b.dev,
		"Version":                      version.Version,
		"HTTPAddrs":                    append(urls("tcp", p.HTTPAddrs), urls("unix", p.HTTPSockets.Paths)...),
		"HTTPSAddrs":                   append(urls("tcp", p.HTTPSAddrs), urls("unix", p.HTTPSPaths)...),
		"RPCAdvertiseAddr":             at(p.Advertise, p.ServerPort),
		"RPCBindAddr":                  at(p.Bind, p.ServerPort),
		"SerfAdvertiseAddrLAN":         at(p.Advertise, p.SerfPort),
		"SerfAdvertiseAddrWAN":         at(p.AdvertiseWAN, p.SerfWANPort),
		"SerfBindAddrLAN":              at(p.BindLAN, p.SerfPort),
		"SerfBindAddrWAN":              at(p.BindWAN, p.SerfWANPort),
		"TaggedAddresses":              p.Node.Agent.TaggedAddresses,
		"Watches":                      make([]struct{}, len(p.Watches)), // their number alone: they may have tokens
		"Services":                     named(b.services),
		"Checks":                       named(b.checks),
		"Locality":                     nil,
		"TLS":                          map[string]any{"AutoTLS": false},
		"RequestLimitsMode":            p.RPC.Mode,
		"ACLTokens":                    map[string]any{},
		"ConsulRaftElectionTimeout":    p.Node.Raft.ElectionTimeout.String(),
		"ConsulRaftHeartbeatTimeout":   p.Node.Raft.ElectionTimeout.String(),
		"ConsulRaftLeaderLeaseTimeout": p.Node.Raft.LeaseTimeout.String(),
		"RaftLogStoreConfig":           map[string]any{"WAL": map[string]any{"SegmentSize": b.segmentSize << 20}},
	}
	// Consul says of secrets not even whether there are any.
	for name := range strings.FieldsSeq(`EncryptKey ACLInitialManagementToken ACLTokens.ACLAgentRecoveryToken
		ACLTokens.ACLAgentToken ACLTokens.ACLConfigFileRegistrationToken ACLTokens.ACLDNSToken ACLTokens.ACLDefaultToken
		ACLTokens.ACLReplicationToken TLS.GRPC.KeyFile TLS.HTTPS.KeyFile TLS.InternalRPC.KeyFile`) {
		put(out, name, "hidden")
	}
	put(out, "Telemetry.Disable", false)
	put(out, "Telemetry.AllowedPrefixes", p.Telemetry.Allowed)
	put(out, "Telemetry.BlockedPrefixes", append(slices.Clip(p.Telemetry.Blocked), p.Telemetry.Prefix+".rpc.server.call"))
	for name, names := range map[string]string{"GRPC": p.TLS.GRPC.CipherSuites, "HTTPS": p.TLS.HTTPS.CipherSuites,
		"InternalRPC": p.TLS.RPC.CipherSuites} {
		put(out, "TLS."+name+".CipherSuites", suites(names))
	}
	put(out, "UIConfig.HCPEnabled", false)
	put(out, "UIConfig.MetricsProxy.AddHeaders", []string{})
	for _, k := range all {
		if k.shown != "" {
			put(out, k.shown, hidden(k.plain()))
		}
	}
	return out
}

// named are the names of definitions. The rest may have tokens.
func named(definitions []map[string]any) []map[string]any {
	out := make([]map[string]any, len(definitions))
	for i, d := range definitions {
		out[i] = map[string]any{"ID": d["id"], "Name": d["name"]}
	}
	return out
}

// hidden hides values whose names sound like secrets, and the arguments of providers of addresses.
func hidden(v any) any {
	switch v := v.(type) {
	case map[string]string:
		out := make(map[string]string, len(v))
		for name, text := range v {
			out[name] = when(secret.MatchString(name), "hidden", text)
		}
		return out
	case []string:
		out := make([]string, len(v))
		for i, text := range v {
			out[i] = when(discover.Is(text), "hidden", text)
		}
		return out
	}
	return v
}

var secret = regexp.MustCompile(`(?i)key|token|secret`)

func at(ip netip.Addr, port int) string {
	return "tcp://" + netip.AddrPortFrom(ip, uint16(max(port, 0))).String()
}

func urls(network string, addrs []string) []string {
	out := []string{}
	for _, a := range addrs {
		out = append(out, network+"://"+a)
	}
	return out
}
