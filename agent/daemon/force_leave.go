package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// ForceLeave turns a failed member into one that has left. If the name is this agent's own, nothing happens: it lives.
func (a *Agent) ForceLeave(ctx context.Context, name string, wan, prune bool) error {
	return a.forceLeave(ctx, name, wan, prune, a.Do)
}

func (a *Agent) forceLeave(ctx context.Context, name string, wan, prune bool, do requester) error {
	var refused error
	if err := a.runner.Call(ctx, func(n *node.Node) { refused = n.ForceLeave(name, wan, prune) }); err != nil {
		return err
	}
	if !wan && (refused == nil || errors.Is(refused, swim.ErrUnknownMember)) {
		if known, err := a.forceForeign(ctx, name, prune, do); known {
			return err
		}
	}
	switch {
	case errors.Is(refused, swim.ErrSelf):
		a.log.Warn("agent: ignored force-leave for this agent itself: use leave", "node", name)
		return nil
	case errors.Is(refused, swim.ErrUnknownMember) && wan:
		return noSuchMember(name)
	case errors.Is(refused, swim.ErrUnknownMember):
		return forceOutOfCatalog(ctx, name, do)
	}
	return refused
}

// noSuchMember is an internal error to Consul's clients.
func noSuchMember(name string) error { return fmt.Errorf("agent: No node found with name '%s'", name) }

// forceOutOfCatalog deregisters an agent's node that gossip does not know, such as one from the snapshot of another
// cluster. That needs node:write. The leader must have marked it as failed, because this agent may be the one that is
// cut off. An external node has no agent, and stays.
func forceOutOfCatalog(ctx context.Context, name string, do requester) error {
	reading, cancel := context.WithTimeout(ctx, catalogTime)
	defer cancel()
	resp := do(reading, &wire.Request{Read: &wire.Read{Query: &catalog.NodeChecksQuery{Node: name}}})
	if resp.Code == wire.Busy {
		return resp.AsError()
	}
	if resp.Code != wire.OK {
		return noSuchMember(name)
	}
	checks := resp.Answer.Value.([]*catalog.HealthCheck)
	i := slices.IndexFunc(checks, func(c *catalog.HealthCheck) bool { return c.CheckID == catalog.SerfCheckID })
	switch {
	case i < 0:
		return noSuchMember(name)
	case checks[i].Status != catalog.HealthCritical:
		return fmt.Errorf("%w in gossip, and the catalog has it as alive: try again when the leader has marked it as "+
			"failed, which takes up to two minutes", noSuchMember(name))
	}
	return do(ctx, &wire.Request{Command: wire.AppendCommand(nil, &catalog.Deregister{Node: name})}).Failure(nil)
}
