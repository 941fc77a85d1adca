package node

import "concord/agent/wire"

// Verification says whether this server's files are intact; nil: nothing verifies them.
func (n *Node) Verification() *wire.Verification {
	if n.server == nil || n.cfg.Verification == nil {
		return nil
	}
	v := n.cfg.Verification()
	v.Server, v.StateDamaged, v.LostUpTo = n.cfg.ID, n.server.repair.IsNeeded(), n.server.lostUpTo()
	return v
}

// verifications are those of this server, and of the others that respond to its checkups.
func (s *server) verifications() (all []wire.Verification) {
	if own := s.n.Verification(); own != nil {
		all = append(all, *own)
	}
	for _, v := range s.config.Servers {
		if p := s.checkups.of(v.ID); p.condition.Verification != nil && p.responds(s.n.now) {
			all = append(all, *p.condition.Verification)
		}
	}
	return all
}
