package identity

import (
	"net/netip"
	"slices"
	"time"

	"concord/agent/node/clusterid"
)

// kinship is what another cluster is to an agent.
type kinship uint8

const (
	stranger  kinship = iota
	heir              // the agent follows it once its own cluster has no live server
	successor         // by a recovery: its own cluster yields unless it has a leader
)

func (a *Agent) kinship(o *Other) kinship {
	id, own := o.Cluster, a.Cluster
	restored := id.Root() != a.Pool.Root() && (o.Restored == a.Pool.Root() || slices.Contains(a.Origins, o.Restored))
	named := o.Via.IsValid() && len(a.RetryJoin) == 0 || slices.Contains(a.Named, o.Via)
	switch {
	case id.Pending():
		return stranger
	case !a.HasData() && named && o.Replaces == a.Pool:
		return heir
	case own.Replaces(id), slices.Contains(a.Neighbours, id) && (a.HasData() || !a.respondsAtAll(id, a.Named)):
		return stranger
	case o.verified && id.Replaces(own):
		return successor
	case a.HasData():
		return stranger
	case o.verified && (id.Heir() || id.HasAncestors()):
		return heir
	case named && (restored || o.Replaces == clusterid.Any): // unlike an ID, Any does not make an heir of a neighbour
		return heir
	case named && own == "" && len(a.Servers) == 0: // it has never heard of a server, so it has none to wait for
		return heir
	}
	return stranger
}

// Succeeds tells whether the server's cluster descends from another one, or is meant to replace it. That is how other
// datacenters judge it.
func (s Server) Succeeds(old clusterid.ID) bool {
	if id := s.Cluster; id.Root() == old.Root() {
		return s.Replaces == old || !old.Replaces(id) && (id.Heir() || id.HasAncestors())
	}
	return s.Replaces.Covers(old) || s.Restored == old.Root()
}

// respondsAtAll tells whether a server of a cluster has responded at each of some addresses.
func (a *Agent) respondsAtAll(id clusterid.ID, addrs []netip.AddrPort) bool {
	others := a.Others(a.now)
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(at netip.AddrPort) bool {
		return !slices.ContainsFunc(others, func(o Other) bool { return o.Via == at && o.Cluster == id })
	})
}

// isTold tells whether an operator wants the agent in the cluster at an address. A name or a cloud's tag may come to
// stand for another cluster by mistake, so new addresses count only if retry_join was edited, or the agent has left.
func (a *Agent) isTold(at netip.AddrPort) bool {
	known := func(at netip.AddrPort) bool { return slices.Contains(a.Seeds, at) || slices.Contains(a.Addresses, at) }
	edited := a.Digest != "" && a.Digest != digestOf(a.RetryJoin)
	return slices.Contains(a.invited, at) ||
		(edited || a.Left) && slices.Contains(a.Named, at) && !slices.ContainsFunc(a.Named, known)
}

// Alone is how long gossip has had no live server of the agent's cluster. It is negative while there is one.
func (a *Agent) Alone(now time.Duration) time.Duration { return now - a.alone }

// Invite notes an operator's join. An agent that has left or has lost all its servers moves to the cluster at the
// addresses, and with force any agent without data does. That holds for each address until EndInvitation.
func (a *Agent) Invite(now time.Duration, addrs []netip.AddrPort, force bool) {
	if force || a.alone != never && (a.Left || a.Cluster == "" || a.Alone(now) >= Patience) {
		a.invited = append(a.invited, addrs...)
	}
}

// EndInvitation notes that the join at an address has ended.
func (a *Agent) EndInvitation(at netip.AddrPort) {
	a.invited = slices.DeleteFunc(a.invited, func(p netip.AddrPort) bool { return p == at })
}
