package admission

import (
	"context"
	"net/netip"

	"concord/agent/node/clusterid"
)

// Side is one of two secure clusters that both have a client agent's token, so one has restored the other's snapshot.
type Side struct {
	Cluster clusterid.ID
	Server  netip.Addr
}

// valid tells whether a client agent's report is fit to print.
func (s *Side) valid() bool {
	return (s.Cluster == "" || s.Cluster.Valid()) && s.Server.IsValid() && s.Server.Zone() == ""
}

// FindRival looks at other addresses for a second cluster that has a leader and this client agent's token; nil: there is
// none, or the agent's own has no leader. It tells each cluster of the other, since their servers share no key.
func (r *Renewal) FindRival(ctx context.Context, own, others []string) *Side {
	rival, at := r.compare(ctx, others, false, nil)
	if rival == nil {
		return nil
	}
	home, _ := r.compare(ctx, own, true, rival)
	if home == nil {
		return nil
	}
	r.compare(ctx, at, false, home)
	return rival
}

// compare reports a side to servers. It returns those that have the agent's own CA, or those that have another.
func (r *Renewal) compare(ctx context.Context, addrs []string, own bool, report *Side) (found *Side, at []string) {
	q := question{Node: r.Node, Datacenter: r.Datacenter, ByToken: true, Compares: true, Rival: report}
	got, from := r.welcomes(ctx, addrs, secretOf(r.Member.Token), q, false)
	for i, a := range got {
		server, _ := netip.ParseAddrPort(from[i]) // valid notices a failure
		side := &Side{a.Cluster, server.Addr()}
		if side.valid() && own == (a.Member.Authority == r.Member.Authority) {
			found, at = side, append(at, from[i])
		}
	}
	return found, at
}
