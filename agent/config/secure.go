package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"concord/agent/daemon"
	"concord/agent/daemon/admission"
	"concord/agent/daemon/discover"
	"concord/internal/text/usertext"
)

func (b *builder) secureKeys() []key {
	return []key{
		{name: "secure", to: &b.out.Agent.Secure, flag: "secure",
			help: "Form or join a secure cluster, with gossip encryption, mTLS between agents, and ACLs that deny by " +
				"default. The first server generates the keys, the CA and a management token."},
		{name: "join_secret", to: &b.joinSecret, flag: "join-secret", exact: true,
			help: "With secure: the secret that admits a new agent, from keygen or invite. Prefer join_secret_file, because " +
				"other local users can see flags."},
		{name: "join_secret_file", to: &b.joinSecretFile, flag: "join-secret-file",
			help: "File with the join secret. An agent needs it only until it has joined. A client agent that " +
				"starts with a new one uses it if the servers do not have its token."},
	}
}

// decided are the keys and sections that secure decides itself.
var decided = []string{"encrypt", "encrypt_verify_incoming", "encrypt_verify_outgoing", "acl.enabled",
	"acl.default_policy", "acl.tokens.agent", "acl.tokens.initial_management", "acl.enable_token_replication",
	"auto_encrypt.", "auto_config.", "tls.defaults.", "tls.internal_rpc.", "primary_datacenter", "retry_join_wan"}

// close writes the settings of a closed cluster, as an operator would, with what this agent got when it came in.
func (b *builder) close() {
	in := admission.In(value[string](b, "data_dir"))
	if !value[bool](b, "secure") {
		if value[string](b, "data_dir") != "" && in.Exists() {
			b.failHere("data_dir belongs to a secure cluster, whose data would be unprotected without secure = true: " +
				"start this agent with -secure, or with another -data-dir")
		}
		return
	}
	for _, name := range names {
		if b.given(name) && slices.ContainsFunc(decided, func(d string) bool {
			return name == d || strings.HasSuffix(d, ".") && strings.HasPrefix(name, d)
		}) {
			b.fail("%s cannot be set together with secure, which sets it automatically", name)
		}
	}
	server := value[bool](b, "server")
	set := map[string]any{"acl.enabled": true, "acl.default_policy": "deny", "tls.defaults.ca_file": in.Authority(),
		"tls.internal_rpc.verify_server_hostname": true, "ports.serf_wan": -1}
	if b.given("ports.serf_wan") && value[int](b, "ports.serf_wan") > 0 {
		b.fail("ports.serf_wan cannot be set together with secure: a secure cluster has one datacenter")
	}
	if server {
		set["tls.defaults.cert_file"], set["tls.defaults.key_file"] = in.Certificate(), in.Key()
		set["tls.internal_rpc.verify_incoming"], set["auto_encrypt.allow_tls"] = true, true
	} else {
		set["auto_encrypt.tls"] = true
	}
	m, err := in.Member()
	switch {
	case err != nil:
		b.failHere("secure: %v", err)
	case m == nil:
		b.out.JoinSecret = new(admission.Secret)
	case server && m.Server == nil:
		b.failHere("secure: this agent joined as a client agent: a server needs a new data_dir and an invitation")
	default:
		set["encrypt"], set["acl.tokens.agent"] = m.GossipKey, m.Token
		if server {
			set["acl.tokens.initial_management"] = m.Token
		} else {
			b.noteInvitation(m)
		}
	}
	for name, v := range set {
		b.written[name] = v
	}
}

func (b *builder) secure() {
	p := &b.out.Agent
	p.Node.Closed, p.TLS.AnyDomain = p.Secure, p.Secure
	if !p.Secure {
		if b.joinSecret != "" || b.joinSecretFile != "" {
			b.fail("join_secret and join_secret_file have no effect without secure = true")
		}
		return
	}
	if b.dev || p.DataDir == "" {
		b.fail("secure needs a data_dir and does not work with -dev: agents must persist their keys")
	}
	if p.ACL.Down == daemon.DownAllow {
		b.fail(`acl.down_policy cannot be "allow" together with secure`)
	}
	if slices.ContainsFunc(p.LAN.Retry, discover.Is) {
		b.fail("retry_join cannot use cloud auto-join together with secure: use addresses or a DNS name")
	}
	for _, plain := range []struct {
		addrs   []string
		instead string
	}{{p.HTTPAddrs, "HTTPS on non-loopback addresses, for example with ports { http = -1, https = 8501 }"},
		{p.GRPC.Addrs, "gRPC with TLS on non-loopback addresses, for example with ports { grpc = -1, grpc_tls = 8503 }"}} {
		for _, addr := range plain.addrs {
			if a, err := netip.ParseAddrPort(addr); err == nil && !a.Addr().IsLoopback() {
				b.fail("secure: %s would expose tokens in plaintext: serve only %s", addr, plain.instead)
			}
		}
	}
	if b.out.JoinSecret == nil {
		return
	}
	var err error
	*b.out.JoinSecret, err = b.readJoinSecret()
	if errors.Is(err, errNoJoinSecret) || errors.As(err, new(*fs.PathError)) {
		b.failHere("%v", err)
	} else if err != nil {
		b.fail("%v", err)
	}
}

// noteInvitation passes on a join secret that a member has not used. A member needs none, so its file may be gone.
func (b *builder) noteInvitation(m *admission.Member) {
	switch s, err := b.readJoinSecret(); {
	case errors.Is(err, errNoJoinSecret), errors.Is(err, fs.ErrNotExist):
	case err != nil:
		b.warn("%v: ignored, because this agent has joined already", err)
	case !m.HasUsed(s):
		b.out.Agent.Invitation = &s
	}
}

var errNoJoinSecret = errors.New("secure: this agent has not joined a secure cluster yet: set join_secret_file to a " +
	"file with the cluster's join secret")

func (b *builder) readJoinSecret() (s admission.Secret, err error) {
	text, file := value[string](b, "join_secret"), value[string](b, "join_secret_file")
	switch {
	case text != "" && file != "":
		return s, errors.New("join_secret and join_secret_file are mutually exclusive")
	case text == "" && file == "":
		return s, errNoJoinSecret
	case text == "":
		raw, err := usertext.ReadFile(file)
		if err != nil {
			return s, fmt.Errorf("join_secret_file: %w", err)
		}
		text = string(raw)
	}
	if s, err = admission.ParseSecret(text); err != nil {
		return s, fmt.Errorf("join_secret: %w", err)
	}
	return s, nil
}
