package node

import (
	"errors"
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/gossip"
	"concord/transport"
)

// ManageKeys carries out an operation on the keys of all members of the LAN pool or, with wan, of the WAN pool. It
// calls done once with the result.
func (n *Node) ManageKeys(wan bool, req gossip.KeyRequest, done func(gossip.KeyResponse)) {
	n.begin()
	p := n.lan
	if wan {
		p = n.wan
	}
	if p == nil {
		done(gossip.KeyResponse{Err: ErrNoWAN})
		return
	}
	id, err := p.ManageKeys(n.now, req)
	if err != nil {
		done(gossip.KeyResponse{Err: err})
		return
	}
	p.keyOps[id] = done
}

// Keys are the gossip keys of a node's pools. Like the node, they may only be used in its event loop.
type Keys struct {
	lan, wan  *pool
	published [2]*gossip.Keyring
}

// Keys returns the node's gossip keys.
func (n *Node) Keys() *Keys { return &n.keys }

// Encrypted tells for each pool whether it sends encrypted messages.
func (k *Keys) Encrypted() (lan, wan bool) {
	return k.lan.Encrypted(), k.wan != nil && k.wan.Encrypted()
}

// LANKeys are the present keys of the LAN pool, the primary one first; nil if it is not encrypted. They are secret.
func (k *Keys) LANKeys() []string {
	if k.lan.Keyring() == nil {
		return nil
	}
	return k.lan.Keyring().List()
}

// Keyrings are the present keys of both pools; nil: that pool does not exist, or is not encrypted.
func (k *Keys) Keyrings() (lan, wan *gossip.Keyring) {
	if k.wan != nil {
		wan = k.wan.Keyring()
	}
	return k.lan.Keyring(), wan
}

// ReplaceLANKeys gives this agent alone other keys for the LAN pool, which must be encrypted.
func (n *Node) ReplaceLANKeys(ring *gossip.Keyring) {
	n.begin()
	n.lan.SetKeyring(ring)
	n.keys.publish(n.env)
	if n.cfg.LAN.KeepKeyring {
		n.env.Save(SavedKeyring, ring.Marshal())
	}
}

// SealInLAN encrypts something that only members of the LAN pool may read. The network may not encrypt requests.
func (k *Keys) SealInLAN(data []byte) ([]byte, error) { return k.lan.SealSecret(data) }

// OpenInLAN decrypts that, once.
func (k *Keys) OpenInLAN(sealed []byte) ([]byte, error) { return k.lan.OpenSecret(sealed) }

func (d *KeyringDone) tell(n *Node) {
	for _, p := range n.pools {
		if p.keyring == d.Task.Name {
			p.KeyringSaved(n.now, d.Task.Seq, d.Err)
		}
	}
}

// rpcPurpose is the purpose of the secrets that are derived for connections between agents. Both sides prove one that
// they have in common, so a release with another purpose has to derive secrets for this one, too.
const rpcPurpose = "server RPC, version 1"

// publish tells the transports what connections have to prove. Agents of a datacenter share the keys of its
// LAN pool. Servers of all datacenters share those of the WAN pool. A new key is everywhere before an old one is
// removed, so two agents always have one in common.
func (k *Keys) publish(env Env) {
	var now [2]*gossip.Keyring
	now[0], now[1] = k.Keyrings()
	if now == k.published {
		return
	}
	k.published = now
	c := transport.Credentials{Required: k.lan.Strict()}
	for _, ring := range now {
		if ring == nil {
			continue
		}
		for _, secret := range ring.Derive(rpcPurpose) {
			c.Secrets = append(c.Secrets, secret)
		}
	}
	env.Trust(c)
}

// WANSecret is what a connection proves with the primary key of the WAN pool; false if that pool has no keys.
func (k *Keys) WANSecret() (transport.Secret, bool) {
	if k.wan == nil || k.wan.Keyring() == nil {
		return transport.Secret{}, false
	}
	return k.wan.Keyring().Derive(rpcPurpose)[0], true
}

// KeyringRequest is a request for a key operation in the LAN pool of another datacenter. The network does not encrypt
// requests, so this one is sealed with the key of the WAN pool, which all servers have.
func (k *Keys) KeyringRequest(datacenter string, req gossip.KeyRequest) (*wire.Request, error) {
	if k.wan == nil {
		return nil, ErrNoWAN
	}
	sealed, err := k.wan.SealSecret(wire.AppendKeyringRequest(nil, &wire.KeyringRequest{Op: uint8(req.Op), Key: req.Key,
		Relay: int64(req.Relay)}))
	if err != nil {
		return nil, fmt.Errorf("keys are not sent to other datacenters, because the WAN pool is not encrypted: %w", err)
	}
	return &wire.Request{Datacenter: datacenter, Timeout: KeyringTimeout, Procedure: &wire.Keyring{Sealed: sealed}}, nil
}

// KeyringTimeout is how long a key operation in another datacenter may take: a rehearsal and the operation, with three
// questions each.
const KeyringTimeout = time.Minute

// KeyringAnswer opens the answer to a KeyringRequest.
func (k *Keys) KeyringAnswer(resp *wire.Response) gossip.KeyResponse {
	if resp.Code != wire.OK || resp.Reply == nil || k.wan == nil {
		return gossip.KeyResponse{Err: errors.New(resp.Err)}
	}
	data, err := k.wan.OpenSecret(resp.Reply.Keyring)
	if err != nil {
		return gossip.KeyResponse{Err: err}
	}
	a, err := wire.DecodeKeyringAnswer(data)
	if err != nil {
		return gossip.KeyResponse{Err: err}
	}
	out := gossip.KeyResponse{Messages: a.Messages, NumNodes: int(a.Nodes), NumResp: int(a.Resp), NumErr: int(a.Errs),
		Keys: counts[int](a.Keys), PrimaryKeys: counts[int](a.PrimaryKeys)}
	if a.Err != "" {
		out.Err = errors.New(a.Err)
	}
	return out
}

func counts[To, From int | int64](m map[string]From) map[string]To {
	out := make(map[string]To, len(m))
	for k, v := range m {
		out[k] = To(v)
	}
	return out
}

// manageKeys carries out a key operation for a server of another datacenter.
func (s *server) manageKeys(c *call, p *wire.Keyring) {
	refuse := func(err error) { s.n.calls.Respond(c, refused(err.Error())) }
	if s.n.wan == nil {
		refuse(ErrNoWAN)
		return
	}
	data, err := s.n.wan.OpenSecret(p.Sealed)
	if err != nil {
		refuse(fmt.Errorf("key operation: %w", err))
		return
	}
	req, err := wire.DecodeKeyringRequest(data)
	if err != nil {
		refuse(fmt.Errorf("key operation: %w", err))
		return
	}
	if s.foreign.On && gossip.KeyOp(req.Op) != gossip.ListKeys { // only the driver reaches that pool
		refuse(errors.New("this datacenter has Consul agents: run the same command on one of its servers"))
		return
	}
	s.n.ManageKeys(false, gossip.KeyRequest{Op: gossip.KeyOp(req.Op), Key: req.Key, Relay: int(req.Relay)},
		func(r gossip.KeyResponse) {
			a := wire.KeyringAnswer{Messages: r.Messages, Nodes: int64(r.NumNodes), Resp: int64(r.NumResp), Errs: int64(r.NumErr),
				Keys: counts[int64](r.Keys), PrimaryKeys: counts[int64](r.PrimaryKeys)}
			if r.Err != nil {
				a.Err = r.Err.Error()
			}
			sealed, err := s.n.wan.SealSecret(wire.AppendKeyringAnswer(nil, &a))
			if err != nil {
				refuse(err)
				return
			}
			s.n.calls.Respond(c, &wire.Response{Reply: &wire.Reply{Keyring: sealed}})
		})
}
