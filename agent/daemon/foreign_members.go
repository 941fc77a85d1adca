package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// requester sends a request with the rights of a client, or of this server.
type requester func(context.Context, *wire.Request) *wire.Response

// trusted is the requester of a server that reads for itself.
func (a *Agent) trusted(ctx context.Context, req *wire.Request) *wire.Response {
	req.Trusted = true
	return a.runner.Do(ctx, req)
}

// markedNodes are the nodes that the catalog has as those of foreign agents. Their ports are 0.
func markedNodes(ctx context.Context, do requester) (out []swim.Member, err error) {
	checks := &catalog.StateChecksQuery{State: catalog.HealthAny, OfNodes: true}
	resp := do(ctx, &wire.Request{Read: &wire.Read{Query: checks, Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return nil, resp.AsError()
	}
	states := map[string]swim.State{}
	for _, c := range resp.Answer.Value.([]*catalog.HealthCheck) {
		switch {
		case !c.MarksForeign():
		case c.Status == catalog.HealthCritical:
			states[strings.ToLower(c.Node)] = swim.StateDead
		default:
			states[strings.ToLower(c.Node)] = swim.StateAlive
		}
	}
	if len(states) == 0 {
		return nil, nil
	}
	resp = do(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return nil, resp.AsError()
	}
	for _, n := range resp.Answer.Value.([]*catalog.Node) {
		if state, marked := states[strings.ToLower(n.Node)]; marked {
			ip, _ := netip.ParseAddr(n.Address)
			tags := map[string]string{"role": "node", "dc": n.Datacenter, "id": n.ID, "vsn": "2", "segment": "",
				"build": cmp.Or(n.Meta["consul-version"], "unknown")}
			out = append(out, swim.Member{Update: swim.Update{Name: n.Node, ID: n.ID, State: state, Tags: tags,
				Addr: netip.AddrPortFrom(ip, 0)}})
		}
	}
	return out, nil
}

// catalogTime is how long a list of members waits for the catalog. Operators need it most when no server answers.
const catalogTime = time.Second

// withForeign adds the foreign agents to the members of the LAN pool. A server has them from their pool. The catalog
// has the rest, and is only asked if some server is in that pool, or if this one is told to stay out.
func (a *Agent) withForeign(ctx context.Context, own, heard []swim.Member, do requester) []endpoint.Member {
	serves := func(m swim.Member) bool { return m.Tags[node.TagForeign] != "" && m.State.IsLive() }
	refuses := a.cfg.ConsulAgents != nil && !*a.cfg.ConsulAgents && a.cfg.Node.Server && !a.cfg.Node.Closed
	if refuses || slices.ContainsFunc(own, serves) {
		ctx, cancel := context.WithTimeout(ctx, catalogTime)
		defer cancel()
		marked, err := markedNodes(ctx, do)
		if err != nil {
			a.log.Debug("agent: failed to add the Consul agents to the member list", "error", err)
		}
		heard = append(marked, heard...)
	}
	all := map[string]endpoint.Member{}
	for _, m := range heard {
		if m.Addr.Port() == 0 {
			m.Addr = netip.AddrPortFrom(cmp.Or(m.Addr.Addr(), netip.IPv4Unspecified()), uint16(a.cfg.SerfPort))
		}
		shown := a.member(m)
		shown.Tags[node.TagAgent] = "consul"
		all[m.Name] = shown
	}
	for _, m := range own { // a host that changes its agent is in both pools for a while
		if other, both := all[m.Name]; !both || m.State == swim.StateAlive || other.Status != endpoint.MemberAlive {
			all[m.Name] = a.member(m)
		}
	}
	out := slices.AppendSeq([]endpoint.Member{}, maps.Values(all))
	slices.SortFunc(out, func(a, b endpoint.Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// joinForeign joins those of the addresses that have foreign agents, and returns how many these are.
func (a *Agent) joinForeign(seeds []netip.AddrPort) (joined int, err error) {
	var errs []error
	a.foreign.with(func(f foreignAgents) {
		errs = make([]error, len(seeds))
		var all errgroup.Group
		all.SetLimit(maxLookups)
		for i, seed := range seeds {
			all.Go(func() error { errs[i] = f.Join(seed); return nil })
		}
		_ = all.Wait() // the errors are in errs
	})
	for i, why := range errs {
		switch {
		case why == nil:
			joined++
		case !errors.Is(why, errors.ErrUnsupported):
			err = errors.Join(err, fmt.Errorf("Failed to join %s as a Consul agent: %w", seeds[i], why))
		}
	}
	return joined, err
}

// forceForeign is ForceLeave for a foreign agent; false: there is none of that name. Only servers are in their pool,
// and it forgets a failed agent when they restart. Then the node is deregistered, which needs node:write.
func (a *Agent) forceForeign(ctx context.Context, name string, prune bool, do requester) (known bool, err error) {
	if a.foreign.with(func(f foreignAgents) { known, err = f.ForceLeave(name, prune) }); known {
		return true, err
	}
	members, _ := a.members(ctx, false, do) // if it fails, so has the call before
	i := slices.IndexFunc(members, func(m endpoint.Member) bool { return m.Name == name && m.Tags[node.TagAgent] != "" })
	if i < 0 || members[i].Status != endpoint.MemberFailed { // one that lives would come back
		return i >= 0, nil
	}
	cmd := &catalog.Deregister{Node: name, NodeID: members[i].Tags["id"]}
	return true, do(ctx, &wire.Request{Command: wire.AppendCommand(nil, cmd)}).Failure(nil)
}
