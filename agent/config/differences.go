package config

import (
	"fmt"
	"slices"
	"strings"
)

// Differences names the settings among an agent's arguments and files that mean something else to Consul. Released
// setups may rely on Concord's meaning, so the agent only warns of them.
func Differences(args []string) ([]string, error) {
	_, warnings, err := fromArguments(args, true)
	return slices.DeleteFunc(warnings, func(w string) bool { return !strings.Contains(w, unlikeConsul) }), err
}

// CASettings are connect.ca_config and token_dirs of an agent with these arguments.
func CASettings(args []string) (ca map[string]any, tokenDirs string, err error) {
	rt, _, err := fromArguments(args, true)
	return rt.Agent.Connect.Settings, rt.Agent.Connect.TokenDirs, err
}

// impliedSwitches are deprecated keys that also turn something on in Consul, even if their file turns it off.
var impliedSwitches = []struct{ key, turnsOn string }{
	{"acl_datacenter", "acl.enabled"},
	{"acl_replication_token", "acl.enable_token_replication"},
}

// switchesLeftOff warns of each such switch that is on in Consul, and off here.
func (b *builder) switchesLeftOff() (warnings []string) {
	for _, implied := range impliedSwitches {
		place := ""
		for _, s := range b.sources {
			if slices.Contains(s.deprecated, implied.key) {
				place = s.at(implied.key)
			} else if find(s.values, implied.turnsOn) != nil {
				place = ""
			}
		}
		if place != "" && !value[bool](b, implied.turnsOn) {
			warnings = append(warnings, fmt.Sprintf("%s is off%s, where %s turns it on (%s): set it to true. Only if it "+
				"is meant to be off, use %s in place of that key", implied.turnsOn, unlikeConsul, implied.key, place,
				keys[implied.key].successor))
		}
	}
	return warnings
}

// verifiedGRPC warns if the deprecated verify_incoming is all that the configuration says about gRPC's clients. That key
// is older than mTLS for gRPC, so Consul turns that off wherever it finds the key, whatever tls.defaults has.
func (b *builder) verifiedGRPC() []string {
	p := &b.out.Agent
	if len(p.GRPCTLS.Addrs) == 0 || !p.TLS.GRPC.VerifyIncoming || b.given("tls.grpc.verify_incoming") {
		return nil
	}
	for _, s := range slices.Backward(b.sources) {
		if slices.Contains(s.deprecated, "verify_incoming") {
			return []string{fmt.Sprintf("ports.grpc_tls requires a client certificate%s, where verify_incoming (%s) leaves "+
				"gRPC open: set tls.grpc.verify_incoming to false to serve Envoys, dataplanes and peers that have none, or "+
				"to true to keep requiring one", unlikeConsul, s.at("verify_incoming"))}
		}
	}
	return nil
}

// flagsOverHCL warns of each flag that overrides -hcl.
func (b *builder) flagsOverHCL() (warnings []string) {
	for _, o := range overrides(b.sources, source.isHCLFlag) {
		warnings = append(warnings, fmt.Sprintf("%s comes from the flag %s%s, where -hcl overrides other flags: remove "+
			"one of the two", o.Key, o.Flag, unlikeConsul))
	}
	return warnings
}

// warnOfEmptyAddresses warns of each listener that only an empty address turns off.
func (b *builder) warnOfEmptyAddresses() {
	for _, l := range []struct {
		name            string
		port, addresses int
	}{
		{"http", b.httpPort, len(strings.Fields(b.httpOn))}, {"https", b.httpsPort, len(strings.Fields(b.httpsOn))},
		{"dns", b.dnsPort, len(b.onDNS)}, {"grpc", b.grpcPort, len(b.onGRPC)}, {"grpc_tls", b.grpcTLSPort, len(b.onGRPCTLS)},
	} {
		if b.given("addresses."+l.name) && l.addresses == 0 && l.port > 0 && len(b.client) > 0 {
			b.warn("addresses.%[1]s is empty, so its listener is off%[2]s, which uses client_addr: remove the key. If it is "+
				"meant to be off, set ports.%[1]s to -1", l.name, unlikeConsul)
		}
	}
}
