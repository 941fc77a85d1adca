package daemon

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/gossip"
	"concord/swim"
)

// keyringFor carries out a key operation in the WAN pool and in the LAN pools of all datacenters, one after the other.
// The token has the permission here, and needs it in the other datacenters. A client agent reaches only its own pool.
func (a *Agent) keyringFor(ctx context.Context, token string, req endpoint.KeyringRequest) (
	out []endpoint.KeyringResponse, err error) {
	var others []consent
	if !req.LocalOnly {
		if others, err = a.askConsent(ctx, token, req.Op); err != nil {
			return nil, err
		}
	}
	own := a.cfg.Node.Datacenter
	add := func(wan bool, dc string, r gossip.KeyResponse) {
		v := endpoint.KeyringResponse{WAN: wan, Datacenter: dc, Messages: r.Messages, Keys: r.Keys, PrimaryKeys: r.PrimaryKeys,
			NumNodes: r.NumNodes}
		var notBase64 base64.CorruptInputError
		switch {
		case r.Err == nil:
		case errors.As(r.Err, &notBase64):
			v.Error = notBase64.Error()
		case r.NumNodes == 0 && dc == own: // this server refused, and asked no other
			name := a.cfg.Node.Name
			if wan {
				name += "." + own
			}
			v.Error, v.Messages = "1/1 nodes reported failure", map[string]string{name: r.Err.Error()}
		case req.Op == gossip.InstallKey && r.NumResp > r.NumErr: // it is not rehearsed
			v.Error = fmt.Sprintf("%v: the key was installed on %d of them", r.Err, r.NumResp-r.NumErr)
		default:
			v.Error = r.Err.Error()
		}
		out = append(out, v)
	}
	if r := a.foreignKeys(req.KeyRequest, true); r != nil && r[0].Error != "" {
		return r, nil
	}
	if a.hasWAN() && !req.LocalOnly {
		r, err := a.manageKeys(ctx, true, req.KeyRequest)
		if err != nil {
			return nil, err
		}
		add(true, own, r)
	}
	r, err := a.manageKeys(ctx, false, req.KeyRequest)
	if err != nil {
		return nil, err
	}
	add(false, own, r)
	if r.Err == nil || req.Op == gossip.ListKeys { // a server has one keyring on its disk, for both pools
		out = append(out, a.foreignKeys(req.KeyRequest, false)...)
	}
	for _, c := range others {
		r := gossip.KeyResponse{Err: c.silent}
		if c.silent == nil {
			if r, err = a.manageKeysAbroad(ctx, c.datacenter, req.KeyRequest); err != nil {
				return nil, err
			}
		}
		add(false, c.datacenter, r)
	}
	if req.Op == gossip.ListKeys {
		return out, nil
	}
	return append(out, a.leftDatacenters(ctx)...), nil
}

// leftDatacenters have a response without nodes. They miss a change of keys, although they may return.
func (a *Agent) leftDatacenters(ctx context.Context) (out []endpoint.KeyringResponse) {
	var present []string
	var members []swim.Member
	if a.runner.Call(ctx, func(n *node.Node) { present, members = n.Datacenters(), n.WANMembers() }) != nil {
		return nil // the keys have changed in any case
	}
	for _, m := range members {
		if dc := m.Tags["dc"]; dc != "" && !slices.Contains(present, dc) {
			present, out = append(present, dc), append(out, endpoint.KeyringResponse{Datacenter: dc})
		}
	}
	return out
}

// foreignKeys carries out a key operation in the pool of foreign agents, or rehearses it; nil: there is none.
func (a *Agent) foreignKeys(req gossip.KeyRequest, rehearsal bool) (out []endpoint.KeyringResponse) {
	a.foreign.with(func(f foreignAgents) {
		if r, on := f.Keys(req, rehearsal); on {
			out = []endpoint.KeyringResponse{{Datacenter: a.cfg.Node.Datacenter, Segment: "consul-agents",
				Messages: r.Messages, Keys: r.Keys, PrimaryKeys: r.PrimaryKeys, NumNodes: r.NumNodes}}
			if r.Err != nil {
				out[0].Error = r.Err.Error()
			}
		}
	})
	return out
}

// manageKeys carries out a key operation in one of this agent's own pools.
func (a *Agent) manageKeys(ctx context.Context, wan bool, req gossip.KeyRequest) (gossip.KeyResponse, error) {
	if err := ctx.Err(); err != nil { // the loop might begin with it all the same
		return gossip.KeyResponse{}, err
	}
	done := make(chan gossip.KeyResponse, 1)
	err := a.runner.Call(ctx, func(n *node.Node) { n.ManageKeys(wan, req, func(r gossip.KeyResponse) { done <- r }) })
	if err != nil {
		return gossip.KeyResponse{}, err
	}
	select {
	case r := <-done:
		return r, nil
	case <-a.runner.Stopped():
		return gossip.KeyResponse{}, errors.New("the agent is shutting down")
	case <-ctx.Done():
		return gossip.KeyResponse{}, ctx.Err()
	}
}

// manageKeysAbroad lets a server of another datacenter carry it out there.
func (a *Agent) manageKeysAbroad(ctx context.Context, dc string, req gossip.KeyRequest) (
	r gossip.KeyResponse, err error) {
	var sealed *wire.Request
	var failed error
	err = a.runner.Call(ctx, func(n *node.Node) { sealed, failed = n.Keys().KeyringRequest(dc, req) })
	if err != nil || failed != nil {
		return gossip.KeyResponse{Err: failed}, err
	}
	resp := a.Do(ctx, sealed)
	err = a.runner.Call(ctx, func(n *node.Node) { r = n.Keys().KeyringAnswer(resp) })
	return r, err
}
