package doctor

import (
	"context"
	"fmt"
	"net/url"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/agent/wire"
)

var unconfirmedRule = rule{"member-unconfirmed", Warning,
	"A member is alive in gossip, but has not responded to the servers for ten seconds.", unconfirmedMembers, nil,
	"At that agent, " + wire.UnconfirmedRemedy + ". In a container, advertise the host's address, and publish the port. " +
		"Until then its services stay in DNS, unless its host has lost the address, and its sessions may end."}

var lostAddressRule = rule{"address-lost", Warning,
	"The host of an agent that you named has lost the address that the agent advertises.",
	each(func(v *view) string {
		effect := map[string]string{"critical": "The instances at that address are critical.",
			"served": "DNS still returns the instances at that address, because fail_on_lost_address is off."}
		if text := effect[v.self.Stats["agent"]["address_lost"]]; text != "" {
			return fmt.Sprintf("The host of %s has lost the address %s. %s", v.name(), v.self.DebugConfig.AdvertiseAddrLAN, text)
		}
		return ""
	}), nil,
	"At that agent, " + local.LostAddressRemedy + "."}

// leaderFindings are what only the leader knows.
type leaderFindings struct {
	Unconfirmed endpoint.Unconfirmed
	CATrouble   endpoint.CATrouble
	Stall       *endpoint.Stall
}

// askLeader leaves errors to the other reads, which need the same permission and route.
func askLeader(ctx context.Context, api API) (found leaderFindings) {
	_ = get(ctx, api, configuration, url.Values{"unconfirmed": {""}, "ca": {""}, "stall": {""}}, &found)
	return found
}

// unconfirmedMembers takes one view of each datacenter.
func unconfirmedMembers(c *cluster) (out []string) {
	told := map[string]bool{}
	for _, v := range c.views {
		u, dc := &v.ofLeader.Unconfirmed, v.self.Config.Datacenter
		if told[dc] || u.Count == 0 {
			continue
		}
		told[dc] = true
		for _, m := range u.Members {
			out = append(out, fmt.Sprintf("The member %s is alive in gossip, but does not respond to the servers of %s at %s.",
				m.Node, dc, m.Address))
		}
		if more := int(u.Count) - len(u.Members); more > 0 {
			out = append(out, fmt.Sprintf("%d more members do not respond to the servers of %s.", more, dc))
		}
	}
	return out
}
