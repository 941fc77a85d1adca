package config

import (
	"encoding/base64"
	"net/netip"
	"strings"

	"concord/gossip"
	"concord/swim"
	"concord/transport/seal"
)

func (b *builder) encryptionKeys() []key {
	p := &b.out.Agent
	return []key{
		{name: "encrypt", to: &p.EncryptKey, flag: "encrypt",
			help: "Gossip encryption key, as keygen generates it. Ignored once the data directory has a keyring: rotate keys " +
				"with the keyring command."},
		{name: "encrypt_verify_incoming", to: &b.verifyIncoming, def: true,
			shown: "StaticRuntimeConfig.EncryptVerifyIncoming",
			help:  "Reject unencrypted gossip. Disable it while you enable encryption in a running cluster."},
		{name: "encrypt_verify_outgoing", to: &b.verifyOutgoing, def: true,
			shown: "StaticRuntimeConfig.EncryptVerifyOutgoing",
			help:  "Encrypt outgoing gossip. Disable it while you enable encryption in a running cluster."},
		{name: "disable_keyring_file", to: &p.DisableKeyringFile, flag: "disable-keyring-file", shown: "DisableKeyringFile",
			help: "Do not persist the keyring. Each start then uses the key in the configuration."},
		// The label is memberlist's. Consul has no key for it.
		{name: "gossip_lan.label", to: &p.Node.LAN.Label,
			help: "Label of the LAN pool. Packets with another label are dropped."},
		{name: "gossip_wan.label", to: &p.Node.WAN.Label,
			help: "Label of the WAN pool. Packets with another label are dropped."},
	}
}

func (b *builder) encryption() {
	p := &b.out.Agent
	p.DisableKeyringFile = p.DisableKeyringFile || b.dev
	if p.EncryptKey != "" {
		// Never show the key itself, not even a wrong one: it may be one typing error away from a right one.
		if _, err := base64.StdEncoding.DecodeString(p.EncryptKey); err != nil {
			b.fail("encrypt has invalid key: %v", err)
		} else if _, err := seal.ParseKey(p.EncryptKey); err != nil {
			b.fail("encrypt has invalid key: %v", err)
		}
	}
	for _, pool := range b.bothPools() {
		pool.AcceptPlaintext, pool.SendPlaintext = !b.verifyIncoming, !b.verifyOutgoing
		if len(pool.Label) > seal.MaxLabel {
			b.fail("%s.label: the label has %d bytes, and the maximum is %d", pool.section, len(pool.Label), seal.MaxLabel)
		}
	}
	if !b.verifyOutgoing && b.verifyIncoming {
		b.warn("encrypt_verify_outgoing is false but encrypt_verify_incoming is true: agents with this configuration " +
			"reject each other's gossip")
	}
}

// pool is a gossip pool, with the names of its keys.
type pool struct {
	*gossip.Config
	section, suffix, shown string
	preset                 *string
}

func (b *builder) bothPools() [2]pool {
	n := &b.out.Agent.Node
	return [...]pool{{&n.LAN, "gossip_lan", "", "LAN", &b.presetLAN}, {&n.WAN, "gossip_wan", "_wan", "WAN", &b.presetWAN}}
}

func (b *builder) presetKeys() []key {
	const help = "Base timing, which the other keys of the section override: lan, wan, or fast for members in one rack."
	return []key{
		{name: "gossip_lan.preset", to: &b.presetLAN, def: "lan", zero: usual, help: help},
		{name: "gossip_wan.preset", to: &b.presetWAN, def: "wan", zero: usual, help: help},
	}
}

func (b *builder) presets() {
	known := map[string]func() swim.Config{"lan": swim.LAN, "wan": swim.WAN, "fast": swim.Fast}
	for _, pool := range b.bothPools() {
		if timing := known[*pool.preset]; timing != nil {
			pool.Swim = timing()
		} else {
			b.fail("%s.preset: unknown preset %q: use lan, wan or fast", pool.section, *pool.preset)
		}
	}
}

func (b *builder) poolKeys() []key {
	pools := b.bothPools()
	return append(pools[0].keys(), pools[1].keys()...)
}

// keys are those of one pool. Consul has only some of them; the other names are Serf's.
func (p pool) keys() []key {
	c, section, shown := &p.Swim, p.section+".", "Gossip"+p.shown
	timing := []key{
		{name: section + "gossip_interval", to: &c.GossipInterval, shown: shown + "GossipInterval",
			help: "Interval between gossip rounds."},
		{name: section + "gossip_nodes", to: &c.GossipNodes, shown: shown + "GossipNodes",
			help: "Number of members that each gossip round is sent to."},
		{name: section + "gossip_to_the_dead_time", to: &c.GossipToTheDead,
			help: "How long failed members still receive gossip, so that they can refute."},
		{name: section + "probe_interval", to: &c.ProbeInterval, shown: shown + "ProbeInterval",
			help: "Interval between probes. Each probe tests one member."},
		{name: section + "probe_timeout", to: &c.ProbeTimeout, shown: shown + "ProbeTimeout",
			help: "Timeout of a direct ping. After it, indirect probes start."},
		{name: section + "indirect_checks", to: &c.IndirectChecks,
			help: "Number of members that are asked for an indirect probe."},
		{name: section + "suspicion_mult", to: &c.SuspicionMult, shown: shown + "SuspicionMult",
			help: "Minimum suspicion timeout, in probe intervals. It scales with the size of the pool. After it a suspect " +
				"member is declared failed."},
		{name: section + "suspicion_max_timeout_mult", to: &c.SuspicionMaxMult,
			help: "Suspicion timeout if no other member confirms the suspicion, as a multiple of the minimum."},
		{name: section + "awareness_max_multiplier", to: &c.AwarenessMax,
			help: "Maximum factor by which an agent slows its probes when it is unhealthy itself (Lifeguard)."},
		{name: section + "retransmit_mult", to: &c.RetransmitMult, shown: shown + "RetransmitMult",
			help: "Multiplier for how often a broadcast is retransmitted. The count scales with the size of the pool."},
		{name: section + "push_pull_interval", to: &c.PushPullInterval,
			help: "Interval between push/pull exchanges of the member list."},
		{name: section + "reconnect_interval", to: &c.ReconnectInterval,
			help: "Interval between attempts to reconnect to a failed member."},
	}
	for i := range timing {
		timing[i].zero = unsupported
	}
	return append(timing, key{name: "reconnect_timeout" + p.suffix, to: &c.ReconnectTimeout, zero: usual,
		shown: "ReconnectTimeout" + p.shown, help: "Time after which a failed member is reaped."})
}

func (b *builder) pools() {
	for _, pool := range b.bothPools() {
		if c := &pool.Swim; c.ProbeTimeout > 0 && c.ProbeTimeout >= c.ProbeInterval {
			c.ProbeInterval = 2 * c.ProbeTimeout
			b.warn("%s.probe_timeout is not below probe_interval: to leave time for indirect probes, this agent probes every %v",
				pool.section, c.ProbeInterval)
		}
		named := pool.Swim
		named.Name, named.Addr = "n", netip.MustParseAddrPort("127.0.0.1:1")
		if err := named.Validate(); err != nil {
			for line := range strings.SplitSeq(err.Error(), "\n") {
				b.fail("%s: %s", pool.section, line)
			}
		}
	}
}
