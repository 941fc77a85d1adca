package daemon

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"path/filepath"

	"concord/agent/daemon/admission"
	"concord/agent/node"
	"concord/gossip"
	"concord/swim"
)

// keyrings sets the encryption of each pool. As in Consul, the key of the configuration only makes a keyring if the
// data directory has none. After that the keyring counts, because operators change keys in the cluster, not in
// configurations.
func (a *Agent) keyrings(cfg *node.Config) error {
	cfg.LAN.Random, cfg.WAN.Random = rand.Reader, rand.Reader
	a.lackingKey = map[string]string{}
	keep := a.files != nil && !a.cfg.DisableKeyringFile
	cfg.LAN.KeepKeyring, cfg.WAN.KeepKeyring = keep, keep
	var err error
	if a.cfg.Secure {
		if a.renewer.signer, err = admission.In(a.cfg.DataDir).Signer(); err != nil {
			return err
		}
		cfg.LAN.Authority = a.renewer.signer
		cfg.LAN.Swim.MaxEvent = cmp.Or(cfg.LAN.Swim.MaxEvent, swim.LAN().MaxEvent) + admission.ProofSize
	}
	cfg.LAN.Keyring, err = a.keyring(cfg, "LAN", node.SavedKeyring, nil)
	a.encrypted = cfg.LAN.Keyring != nil && !cfg.LAN.SendPlaintext
	if err != nil || !a.hasWAN() {
		return err
	}
	cfg.WAN.Keyring, err = a.keyring(cfg, "WAN", node.SavedRemoteKeyring, cfg.LAN.Keyring)
	return err
}

// Encrypted tells whether gossip is encrypted.
func (a *Agent) Encrypted() bool { return a.encrypted }

// keyring is that of a pool, nil if it is not encrypted. A server that has only the keyring of the other pool, like,
// begins with that. An agent that becomes a server must not talk to the others in the clear.
func (a *Agent) keyring(cfg *node.Config, pool, name string, like *gossip.Keyring) (*gossip.Keyring, error) {
	if ring := a.cfg.inherited.keyrings[name]; ring != nil {
		return ring, nil
	}
	var given *gossip.Keyring
	var err error
	if a.cfg.EncryptKey != "" {
		if given, err = gossip.NewKeyring(a.cfg.EncryptKey); err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
	}
	if !cfg.LAN.KeepKeyring {
		return given, nil
	}
	text, err := a.files.Read(name)
	if err != nil {
		return nil, fmt.Errorf("%s keyring: %w. Or remove the file to start over with the key from -encrypt", pool, err)
	}
	if text == nil {
		if given == nil && like != nil {
			given = like.Clone()
		}
		if given == nil {
			return nil, nil
		}
		return given, a.files.Write(name, given.Marshal())
	}
	ring, err := gossip.ParseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("%s keyring %s: %w: repair it, or remove it to start over with the key from -encrypt",
			pool,
			filepath.Join(a.cfg.DataDir, "serf", name), err)
	}
	if given != nil && !ring.Has(given.Primary().Sum()) {
		a.log.Warn("agent: " + pool + " keyring exists but -encrypt given, using keyring")
		if !a.cfg.Secure { // with secure, the agent fetches the right key by itself
			a.lackingKey[pool] = filepath.Join(a.cfg.DataDir, "serf", name)
		}
	}
	return ring, nil
}
