package pool

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/serf/serf"

	"concord/gossip"
)

// Keys carries out an operation on the keys of all members.
func (p *Pool) Keys(req gossip.KeyRequest) gossip.KeyResponse {
	m := p.member.Load()
	if m == nil {
		return gossip.KeyResponse{Err: cmp.Or(p.Refusal(), errOutside)}
	}
	keys, options := m.KeyManager(), &serf.KeyRequestOptions{RelayFactor: uint8(req.Relay)}
	var r *serf.KeyResponse
	var err error
	switch req.Op {
	case gossip.InstallKey:
		r, err = keys.InstallKeyWithOptions(req.Key, options)
	case gossip.UseKey:
		r, err = keys.UseKeyWithOptions(req.Key, options)
	case gossip.RemoveKey:
		r, err = keys.RemoveKeyWithOptions(req.Key, options)
	default:
		r, err = keys.ListKeysWithOptions(options)
	}
	delete(r.PrimaryKeys, "") // agents before 1.8.4 do not tell theirs
	return gossip.KeyResponse{Messages: r.Messages, NumNodes: r.NumNodes, NumResp: r.NumResp, NumErr: r.NumErr,
		Keys: r.Keys, PrimaryKeys: r.PrimaryKeys, Err: err}
}

// Rehearse tells whether an operation would cut members off. Serf would carry it out all the same.
func (p *Pool) Rehearse(req gossip.KeyRequest) gossip.KeyResponse {
	if m := p.member.Load(); m == nil || m.ring == nil || req.Op != gossip.UseKey && req.Op != gossip.RemoveKey {
		return gossip.KeyResponse{}
	}
	r := p.Keys(gossip.KeyRequest{Op: gossip.ListKeys, Relay: req.Relay})
	switch {
	case r.Err != nil:
		r.Err = fmt.Errorf("no key was changed: %w", r.Err)
	case req.Op == gossip.UseKey && r.Keys[req.Key] < r.NumNodes:
		r.Err = fmt.Errorf("no key was changed: %d/%d nodes do not have this key: install it first",
			r.NumNodes-r.Keys[req.Key],
			r.NumNodes)
	case req.Op == gossip.RemoveKey && r.PrimaryKeys[req.Key] > 0:
		r.Err = fmt.Errorf("no key was changed: this is the primary key of %d/%d nodes: make another key primary first",
			r.PrimaryKeys[req.Key], r.NumNodes)
	}
	r.Keys, r.PrimaryKeys = nil, nil
	return r
}
