package node

import (
	"concord/agent/node/clusterid"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
)

// This file connects duty.PrimaryWatch with the WAN pool, the log, the other servers and the mesh CA.

// FollowsPrimary tells whether this leader may replace what it has with an answer of the primary datacenter. It may not
// while that has lost its data.
func (n *Node) FollowsPrimary(a *catalog.Answer) bool {
	n.begin()
	kept, ok := n.server.led.Primary.Observe(a)
	return ok && kept == 0
}

// learnPrimary takes the reply of a server to a checkup. The indexes of another cluster would mean nothing here.
func (s *server) learnPrimary(r *wire.Reply) {
	if r.Condition != nil && clusterid.ID(r.Cluster) == s.n.Cluster() {
		s.led.Primary.Learn(r.Condition.Primary)
	}
}

func (h dutyHost) PrimaryInGossip() (id clusterid.ID, replaces []clusterid.ID) {
	primary := h.s.n.federation.remote[h.s.n.cfg.ACL.Primary]
	for _, s := range primary.servers {
		if s.Replaces != "" {
			replaces = append(replaces, s.Replaces)
		}
	}
	return primary.id, replaces
}

func (dutyHost) IsEpochOf(e catalog.Epoch, id clusterid.ID) bool {
	return e.Cluster == machine.EpochOfCluster(string(id))
}

func (h dutyHost) LogEnd() (term, index uint64, known bool) {
	return h.s.term, h.s.raft.LastIndex() + h.s.offset, h.s.dedup.term == h.s.term
}

// HasAskedOthers waits for a majority, so that a server that is down delays nothing.
func (h dutyHost) HasAskedOthers() bool {
	peers, heard, missed := h.s.checkups.peers, 0, 0
	for _, p := range peers {
		if p.missed {
			missed++
		} else if p.answered {
			heard++
		}
	}
	return 2*heard >= len(peers) || heard+missed == len(peers)
}

func (h dutyHost) SavedPrimary() wire.Primary { return h.s.n.identity.Primary }

// SavePrimary makes the followers ask for it at once, because one may lead before its next checkup. They would not
// believe a request, which needs no token.
func (h dutyHost) SavePrimary(p wire.Primary) {
	s := h.s
	s.n.identity.SetPrimary(p)
	for _, v := range s.config.Servers {
		if addr := s.addrs[v.ID]; s.leads() && addr != "" && v.ID != s.n.cfg.Raft.ID {
			s.n.askAt(addr, &wire.WhoAreYou{AskBack: s.n.cfg.ID}, checkupInterval, func(*wire.Response) {})
		}
	}
}
