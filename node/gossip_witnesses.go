package node

// witnesses names the members through which this server proves another that it cannot reach (swim.Config.Witnesses).
// Anybody can claim to be a server, so they are those of the Raft configuration, at the addresses that it has.
func (n *Node) witnesses() (names []string) {
	if n.server == nil {
		return nil
	}
	for _, v := range n.server.config.Servers {
		m, _ := n.lan.Member(n.roster.server(string(v.ID)).Name)
		if info, ok := n.cfg.serverOf(m); ok && info.ID == string(v.ID) && string(info.Addr) == v.Address {
			names = append(names, m.Name)
		}
	}
	return names
}
