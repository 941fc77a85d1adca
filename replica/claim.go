package replica

import (
	"slices"
	"time"

	"concord/protocol"
)

// maxClaims bounds the clusters that a server remembers as claiming its address.
const maxClaims = 64

// claim says that a cluster sends to the address of a server with an empty folder. Either that server has lost its
// disk, or the address was reused.
type claim struct {
	by       addr
	relation relation
}

// relation says whether a claiming cluster is the one that this server belongs to.
type relation uint8

const (
	// unknownFounders: the cluster has not responded yet, or concord.3 formed it.
	unknownFounders relation = iota
	// ownCluster has this server's name or, without names, was formed by its Peers.
	ownCluster
	otherCluster
)

// claimant returns a server of a cluster in that relation to this server; "": there is none.
func (k *seeker) claimant(r relation) (by addr) {
	for _, c := range k.claims {
		if c.relation == r {
			by = max(by, c.by)
		}
	}
	return by
}

// inquire asks which cluster has sent a message to this address.
func (s *server) inquire(cluster string, sender addr) {
	k := &s.seeker
	c, known := k.claims[cluster]
	if c.relation == otherCluster || cluster == k.joins || !known && len(k.claims) >= maxClaims {
		return
	}
	k.claims[cluster] = claim{sender, c.relation}
	s.sendControl(sender, control{Type: inquiryControl})
}

func (s *server) sendClaim(to addr) {
	if s.cluster() != "" {
		member := len(s.directory.at(s.members(), to)) > 0
		s.sendControl(to, control{Type: claimControl, Server: s.view.Leader, Member: member})
	}
}

// onClaim rejoins the server's own cluster after the loss of its disk. Peers that can confirm a cluster are more
// reliable than a name, which a restored cluster may share.
func (s *server) onClaim(c *control) {
	k, peers := &s.seeker, s.env.Peers
	if _, known := k.claims[c.Cluster]; s.cluster() != "" || c.Cluster == "" || !known && len(k.claims) >= maxClaims {
		return
	}
	r, named := otherCluster, s.name() != ""
	switch {
	case c.Name != s.name():
	case named || len(peers) > 0 && slices.Equal(c.Founders, peers):
		r = ownCluster
	case len(c.Founders) == 0:
		r = unknownFounders
	}
	k.claims[c.Cluster] = claim{c.sender, r}
	hasPeers := slices.ContainsFunc(peers, func(peer addr) bool { return peer != s.env.Self })
	if r == ownCluster && c.Member && !(named && hasPeers) {
		s.follow(c)
	}
}

// claim tells addresses that get no heartbeats that this cluster exists, and returns when to do that again.
func (s *server) claim() time.Duration {
	interval := s.cfg.Raft.ElectionTimeout / 3
	targets, from := s.claimed(interval)
	if len(targets) == 0 {
		return protocol.Never
	}
	if s.now >= max(from, s.claimAt) {
		s.claimAt = s.now + interval
		for _, to := range targets {
			s.sendClaim(to)
		}
	}
	return max(from, s.claimAt)
}

// claimed returns the addresses to claim, and from when on.
//
// Without a name, the first founder would form a second cluster if it heard nothing with an empty folder. So the later
// members claim its address while the leader is silent, and the leader does once that server is removed. With a name,
// a cluster of one server claims its Peers, to reveal that Form was called there, too.
func (s *server) claimed(silence time.Duration) (targets []addr, from time.Duration) {
	config, founders := s.members(), s.applied.Founders
	if len(founders) == 0 {
		founders = s.env.Peers
	}
	switch {
	case s.name() != "" && s.leads() && len(config.Servers) == 1:
		return slices.DeleteFunc(slices.Clone(s.env.Peers), func(peer addr) bool { return peer == s.env.Self }), 0
	case s.name() != "" || s.cluster() == "" || len(founders) == 0 || slices.Contains(founders, s.env.Self):
		return nil, 0
	case !s.leads():
		return founders[:1], s.raft.LastContact() + silence
	case len(s.directory.at(config, founders[0])) == 0:
		return founders[:1], 0
	}
	return nil, 0
}
