package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/gossip"
)

// Only servers reach the WAN pool and other datacenters, so a client agent forwards key operations. Requests and
// responses contain keys, and are sealed with the key of the LAN pool.

// keyringWait is how long a server may take for all pools.
const keyringWait = 5 * node.KeyringTimeout

// keyringAtServer has a server carry out a key operation. That checks the token again: the key of one pool must not be
// enough to learn or change those of the others.
func (c *authorizedAgent) keyringAtServer(ctx context.Context, req endpoint.KeyringRequest) (
	all []endpoint.KeyringResponse, err error) {
	plain := wire.AppendKeyringRequest(nil, &wire.KeyringRequest{Op: uint8(req.Op), Key: req.Key, Relay: int64(req.Relay)})
	sealed, err := c.agent.inLAN(ctx, (*node.Keys).SealInLAN, plain)
	if errors.Is(err, gossip.ErrNotEncrypted) { // no key leaves in the clear, and the pool words the refusal
		req.LocalOnly = true
		return c.agent.keyringFor(ctx, c.token, req)
	} else if err != nil {
		return nil, err
	}
	resp := c.Do(ctx, &wire.Request{Procedure: allKeys(req.Op, sealed), Timeout: keyringWait})
	if resp.Code == wire.Denied {
		return nil, catalog.Deny(resp.Err)
	}
	if resp.Code != wire.OK || resp.Reply == nil {
		return nil, fmt.Errorf("the key operation failed at a server: %w", resp.AsError())
	}
	if plain, err = c.agent.inLAN(ctx, (*node.Keys).OpenInLAN, resp.Reply.Keyring); err != nil {
		return nil, fmt.Errorf("cannot decrypt the server's response to the key operation: %w", err)
	}
	return all, json.Unmarshal(plain, &all)
}

func allKeys(op gossip.KeyOp, sealed []byte) wire.Procedure {
	if op == gossip.ListKeys {
		return &wire.ListAllKeys{Sealed: sealed}
	}
	return &wire.ChangeAllKeys{Sealed: sealed}
}

// consent is a datacenter's reply to the question whether a token may carry out a key operation there.
type consent struct {
	datacenter string
	silent     error // it did not tell, so its keys are neither read nor changed
}

// askConsent asks all other datacenters before any pool changes, so that a denial leaves no rotation half done. The
// question is the procedure without content: a server checks the permission, and then refuses it. A release without
// that procedure refuses it, too, and has never checked tokens for this.
func (a *Agent) askConsent(ctx context.Context, token string, op gossip.KeyOp) (all []consent, err error) {
	var datacenters []string
	if err := a.runner.Call(ctx, func(n *node.Node) { datacenters = n.Datacenters() }); err != nil {
		return nil, err
	}
	for _, dc := range datacenters[1:] { // the first is this one
		c := consent{datacenter: dc}
		switch resp := a.Do(ctx, &wire.Request{Datacenter: dc, Token: token, Procedure: allKeys(op, nil)}); resp.Code {
		case wire.Refused:
		case wire.Denied:
			return nil, catalog.Deny(fmt.Sprintf("Permission denied: key operations apply to all datacenters, and %q "+
				"refuses this token: use a global token, or list with local-only (%s)", dc, resp.Err))
		default:
			c.silent = errors.New(resp.Err)
		}
		all = append(all, c)
	}
	if len(all) > 0 && a.isLocal(ctx, token) { // a datacenter that is away has not refused it
		return nil, catalog.Deny("Permission denied: key operations apply to all datacenters, and this token is local: " +
			"use a global token, or list with local-only")
	}
	return all, nil
}

func (a *Agent) isLocal(ctx context.Context, token string) bool {
	if !a.cfg.Node.ACL.Enabled || token == "" {
		return false
	}
	read := &wire.Read{Query: &catalog.TokensQuery{Secret: token}, Consistency: wire.Stale}
	resp := a.Do(ctx, &wire.Request{Token: token, Read: read})
	return resp.Code == wire.OK && slices.ContainsFunc(resp.Answer.Value.([]*catalog.Token), func(t *catalog.Token) bool {
		return t.Local
	})
}

// keyringForClient is the server's side. mayChange tells which permission the node has checked.
func (a *Agent) keyringForClient(ctx context.Context, token string, sealed []byte, mayChange bool) *wire.Response {
	refuse := func(err error) *wire.Response { return &wire.Response{Code: wire.Refused, Err: err.Error()} }
	plain, err := a.inLAN(ctx, (*node.Keys).OpenInLAN, sealed)
	if err != nil {
		return refuse(fmt.Errorf("cannot decrypt the request, so run the command at a server: %w", err))
	}
	req, err := wire.DecodeKeyringRequest(plain)
	if err != nil {
		return refuse(err)
	}
	op := gossip.KeyRequest{Op: gossip.KeyOp(req.Op), Key: req.Key, Relay: int(req.Relay)}
	if op.Op != gossip.ListKeys && !mayChange {
		return refuse(errors.New("a request to list keys cannot change them"))
	}
	all, err := a.keyringFor(ctx, token, endpoint.KeyringRequest{KeyRequest: op})
	if denied := new(catalog.Denied); errors.As(err, &denied) {
		return &wire.Response{Code: wire.Denied, Err: err.Error()}
	}
	if err == nil {
		plain, err = json.Marshal(all)
	}
	if err == nil {
		sealed, err = a.inLAN(ctx, (*node.Keys).SealInLAN, plain)
	}
	if err != nil {
		return refuse(err)
	}
	return &wire.Response{Reply: &wire.Reply{Keyring: sealed}}
}

// inLAN seals or opens in the event loop, which owns the keys.
func (a *Agent) inLAN(ctx context.Context, f func(*node.Keys, []byte) ([]byte, error), in []byte) ([]byte, error) {
	var out []byte
	var failed error
	if err := a.runner.Call(ctx, func(n *node.Node) { out, failed = f(n.Keys(), in) }); err != nil {
		return nil, err
	}
	return out, failed
}
