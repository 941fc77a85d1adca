package doctor

import (
	"context"
	"fmt"
	"net/url"

	"concord/api/endpoint"
	"concord/wire"
)

var unconfirmedRule = rule{"member-unconfirmed", Warning,
	"A member is alive in gossip, but has not responded to the servers for ten seconds.", unconfirmedMembers, nil,
	"At that agent, " + wire.UnconfirmedRemedy + ". In a container, advertise the host's address, and publish the port. " +
		"Until then its services stay in DNS, and sessions there may fail."}

// readUnconfirmed asks the leader. Errors are left to the other reads, which need the same permission and route.
func readUnconfirmed(ctx context.Context, api API) endpoint.Unconfirmed {
	var answer struct{ Unconfirmed endpoint.Unconfirmed }
	_ = get(ctx, api, configuration, url.Values{"unconfirmed": {""}}, &answer)
	return answer.Unconfirmed
}

// unconfirmedMembers takes one view of each datacenter.
func unconfirmedMembers(c *cluster) (out []string) {
	told := map[string]bool{}
	for _, v := range c.views {
		u, dc := &v.unconfirmed, v.self.Config.Datacenter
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
