package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"concord/transport/certs"
)

// tlsWritten are settings of TLS that others depend on.
type tlsWritten struct {
	defaults   certs.Settings
	serverName string
	// plainGRPCMeant tells a reload that the new files keep the plaintext gRPC port on purpose.
	plainGRPCMeant bool
}

// tlsDefaultKeys come first, because the sections take their defaults from them.
func (b *builder) tlsDefaultKeys() []key {
	return tlsSection("defaults", "", &b.tls.defaults, certs.Settings{MinVersion: "TLSv1_2"})
}

func (b *builder) tlsKeys() []key {
	c := &b.out.Agent.TLS
	web := b.tls.defaults
	web.VerifyServerHostname = false
	return slices.Concat(tlsSection("internal_rpc", "TLS.InternalRPC.", &c.RPC, b.tls.defaults),
		tlsSection("https", "TLS.HTTPS.", &c.HTTPS, web), tlsSection("grpc", "TLS.GRPC.", &c.GRPC, web), []key{
			{name: "server_name", to: &b.tls.serverName, shown: "ServerName", reloads: true,
				help: "With enable_agent_tls_for_checks: a name that the certificates of checked services may have " +
					"instead of their host's; by default the node name."},
			{name: "auto_encrypt.allow_tls", to: &c.Enrolls, shown: "AutoEncryptAllowTLS",
				help: "Let this server issue certificates to client agents."},
			{name: "auto_encrypt.tls", to: &c.Enroll, shown: "AutoEncryptTLS",
				help: "Request a certificate from the servers. A client agent then needs only ca_file and the gossip key."},
			{name: "auto_encrypt.dns_san", to: &b.out.Agent.Enrollment.DNS, shown: "AutoEncryptDNSSAN",
				help: "DNS name to add to the certificate, besides localhost."},
			{name: "auto_encrypt.ip_san", to: &b.out.Agent.Enrollment.IPs, shown: "AutoEncryptIPSAN",
				help: "IP address to add to the certificate, besides 127.0.0.1 and ::1."},
			{name: "enable_agent_tls_for_checks", to: &c.Checks, shown: "EnableAgentTLSForChecks", reloads: true,
				help: "Use the agent's certificate and CAs for health checks over TLS."},
		})
}

// tlsSection are the keys that sections of TLS share. A section shows its values, and the defaults are part of them.
func tlsSection(section, shown string, s *certs.Settings, def certs.Settings) []key {
	about := map[string]string{"internal_rpc": "for RPC between " +
		"agents", "https": "for HTTPS", "grpc": "for gRPC"}[section]
	keys := []key{
		{name: "ca_file", to: &s.CAFile, def: def.CAFile, shown: "CAFile", help: "File with the trusted CA certificates."},
		{name: "ca_path", to: &s.CAPath, def: def.CAPath, shown: "CAPath",
			help: "Directory with the trusted CA certificates. Used if ca_file is not set."},
		{name: "cert_file", to: &s.CertFile, def: def.CertFile, shown: "CertFile",
			help: "File with the agent's certificate."},
		{name: "key_file", to: &s.KeyFile, def: def.KeyFile, help: "File with the certificate's private key."},
		{name: "tls_min_version", to: &s.MinVersion, def: def.MinVersion, shown: "TLSMinVersion",
			help: "Minimum TLS version: TLSv1_0, TLSv1_1, TLSv1_2 or TLSv1_3."},
		{name: "tls_cipher_suites", to: &s.CipherSuites, def: def.CipherSuites,
			help: "Comma-separated cipher suites; by default those of Go."},
		{name: "verify_incoming", to: &s.VerifyIncoming, def: def.VerifyIncoming, shown: "VerifyIncoming",
			help: "Require a client certificate from a trusted CA (mTLS)."},
	}
	if section != "https" && section != "grpc" {
		keys = append(keys,
			key{name: "verify_outgoing", to: &s.VerifyOutgoing, def: def.VerifyOutgoing, shown: "VerifyOutgoing",
				help: "Use TLS for connections to servers, and verify their certificates."},
			key{name: "verify_server_hostname", to: &s.VerifyServerHostname, def: def.VerifyServerHostname,
				shown: "VerifyServerHostname",
				help:  "Trust a server only if its certificate has the name server.DATACENTER.DOMAIN. Implies verify_outgoing."})
	}
	for i := range keys {
		k := &keys[i]
		if k.shown = when(k.shown == "", "", shown+k.shown); shown == "" {
			k.shown = ""
		} else {
			k.help = "Overrides `tls.defaults." + k.name + "` " + about + "."
		}
		k.name, k.reloads = "tls."+section+"."+k.name, true
	}
	return keys
}

// tlsOtherKeys have no effect, or are wrong where they stand.
func tlsOtherKeys() []key {
	shown := "TLS.GRPC."
	return slices.Concat(
		group(pointless, "an intro token can be reused until it expires, as in Consul",
			other("auto_config.authorization.static.allow_reuse", false, "AutoConfig.Authorizer.AllowReuse")),
		group(deprecated, "The 'tls_prefer_server_cipher_suites' field is deprecated and will be ignored.",
			other("tls_prefer_server_cipher_suites", false, "")),
		group(pointless, "agents make no outgoing HTTPS connections to which it would apply",
			other("tls.https.verify_outgoing", false, "TLS.HTTPS.VerifyOutgoing")),
		group(pointless, "it is only valid in tls.grpc", other("tls.defaults.use_auto_cert", false, ""),
			other("tls.internal_rpc.use_auto_cert", false, "TLS.InternalRPC.UseAutoCert"),
			other("tls.https.use_auto_cert", false, "TLS.HTTPS.UseAutoCert")),
		group(pointless, "it is only valid in tls.defaults and tls.internal_rpc",
			other("tls.https.verify_server_hostname", false, "TLS.HTTPS.VerifyServerHostname"),
			other("tls.grpc.verify_server_hostname", false, shown+"VerifyServerHostname")),
		group(pointless, "an agent without a gRPC certificate generates a self-signed one",
			other("tls.grpc.use_auto_cert", false, shown+"UseAutoCert")),
		group(pointless, "it is not valid in tls.grpc", other("tls.grpc.verify_outgoing", false, shown+"VerifyOutgoing")),
	)
}

func (b *builder) finishTLS() {
	p := &b.out.Agent
	b.enrollment()
	p.TLS.Datacenter, p.TLS.Domain = p.Node.Datacenter, p.DNS.Domain
	p.TLS.ServerName = cmp.Or(b.tls.serverName, p.Node.Name)
	for _, section := range []string{"defaults", "internal_rpc", "https", "grpc"} {
		in := "tls." + section + "."
		version, suites := or(b, in+"tls_min_version", ""), or(b, in+"tls_cipher_suites", "")
		if _, err := certs.Version(version); err != nil {
			b.invalid(in+"tls_min_version", "%v", err)
		}
		if _, err := certs.Suites(suites); err != nil {
			b.invalid(in+"tls_cipher_suites", "%v", err)
		} else if suites != "" && version == "TLSv1_3" {
			b.invalid(in+"tls_cipher_suites", "%v", certs.ErrSuites13)
		}
		if section != "grpc" && b.given(in+"use_auto_cert") {
			b.fail("use_auto_cert is only valid in the tls.grpc stanza")
		}
		if (section == "grpc" || section == "https") && b.given(in+"verify_server_hostname") {
			b.fail("verify_server_hostname is only valid in the tls.defaults and tls.internal_rpc stanzas")
		}
	}
	if b.given("tls.grpc.verify_outgoing") {
		b.fail("verify_outgoing is not valid in the tls.grpc stanza")
	}
}

// plainGRPC refuses a plaintext gRPC port that may be meant to have TLS. Before Consul 1.14, ports.grpc used the
// agent's certificate. Only a configuration that also sets ports.grpc_tls shows that its author knows the difference.
func (b *builder) plainGRPC() {
	p := &b.out.Agent
	if len(p.GRPC.Addrs) == 0 || p.GRPCTLS.Given || b.tls.plainGRPCMeant {
		return
	}
	const advice = "For TLS, move the port to ports.grpc_tls and set ports.grpc = -1. To keep it in plaintext, set " +
		"ports.grpc_tls to another port, or to -1"
	// The certificate that secure adds does not count: secure itself keeps plaintext on loopback addresses.
	certified := p.TLS.GRPC.CertFile != "" && (!p.Secure || b.given("tls.grpc.cert_file"))
	switch {
	case certified || value[bool](b, "tls.grpc.use_auto_cert") || value[bool](b, "tls.grpc.verify_incoming"):
		b.fail("ports.grpc: the `ports.grpc` listener no longer supports TLS, but gRPC is configured to use TLS. " + advice)
	case !p.Secure && (p.TLS.Enroll || b.intro.on) && (p.TLS.GRPC.VerifyIncoming || len(p.HTTPSAddrs) > 0):
		// This is also the usual way to give a local Envoy a plaintext port, so Consul accepts it.
		b.warn("ports.grpc is plaintext, and does not use the certificate from auto_encrypt or auto_config. " + advice)
	}
}

// enrollment checks who may give certificates, and who may ask for one.
func (b *builder) enrollment() {
	c, p := &b.out.Agent.TLS, &b.out.Agent
	switch {
	case c.Enrolls && !p.Node.Server:
		b.fail("auto_encrypt.allow_tls can only be used on a server.")
	case c.Enroll && p.Node.Server:
		b.fail("auto_encrypt.tls can only be used on a client.")
	case c.Enrolls && !c.RPC.VerifyIncoming:
		b.warn("if auto_encrypt.allow_tls is turned on, tls.internal_rpc.verify_incoming should be enabled " +
			"(either explicitly or via tls.defaults.verify_incoming). It is necessary to turn it off during a migration to " +
			"TLS, but it should definitely be turned on afterwards.")
	}
	p.Enrollment.IPs = b.addressesOnly(p.Enrollment.IPs, "AutoEncrypt.IPSAN")
}

// addressesOnly warns of what is no address in a list, and leaves it out.
func (b *builder) addressesOnly(ips []string, from string) []string {
	return slices.DeleteFunc(ips, func(ip string) bool {
		_, err := netip.ParseAddr(ip)
		if err != nil {
			b.warn("Cannot parse ip %q from %s", ip, from)
		}
		return err != nil
	})
}

// suites is the list of a section as the API shows it.
func suites(names string) []string {
	return slices.DeleteFunc(strings.Split(strings.ReplaceAll(names, " ", ""), ","),
		func(s string) bool { return s == "" })
}
