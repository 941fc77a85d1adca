package node

import "concord/swim"

// provesEarly tells whether to prove a member's failure during its suspicion (swim.Config.ProveEarly). The leader does
// so for client agents, whose services then leave the catalog sooner. A failed server may be removed from Raft, so it
// keeps the whole time.
func (n *Node) provesEarly(u *swim.Update) bool {
	return n.server != nil && n.server.leads() && u.Tags[tagRole] == roleClient
}

// witnesses names the members through which this server proves another that it cannot reach (swim.Config.Witnesses).
// Anybody can claim to be a server, so they are those of the Raft configuration, at the addresses that it has.
// Before the first cluster they are the proven servers that expect to form it, which could join it anyway.
func (n *Node) witnesses() (names []string) {
	if n.server == nil {
		return nil
	}
	if len(n.server.config.Servers) == 0 {
		for _, v := range n.servers() {
			if v.Expect > 1 && v.Expect == n.cfg.Expect && v.ID != n.cfg.ID {
				names = append(names, v.Name)
			}
		}
	}
	for _, v := range n.server.config.Servers {
		m, _ := n.lan.Member(n.roster.server(string(v.ID)).Name)
		if info, ok := n.cfg.serverOf(m); ok && info.ID == string(v.ID) && string(info.Addr) == v.Address {
			names = append(names, m.Name)
		}
	}
	return names
}
