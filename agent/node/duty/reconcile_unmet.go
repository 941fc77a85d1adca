package duty

import (
	"net/netip"
	"slices"

	"concord/catalog"
	"concord/swim"
)

// expect has the pool probe the healthy nodes that it does not know. A leader that has met no other server may be cut
// off from gossip itself, so their silence would prove nothing.
func (r *Reconciler) expect(l Leadership, unknown []*catalog.Node, matches []poolMember, reg memberRecords) {
	otherServer := func(m poolMember) bool {
		return !m.foreign && m.Name != r.cfg.Name && m.State.IsLive() && r.roster.Describe(m.Member).Server
	}
	if len(unknown) > 0 && !r.roster.SoleVoter() && !slices.ContainsFunc(matches, otherServer) {
		unknown = nil
	}
	var expected []swim.Expected
	for _, node := range unknown {
		host, err := netip.ParseAddr(node.Address)
		if err != nil || !r.mayProbe(host) || node.ID == "" || node.Meta[metaVersion] == "" || reg.critical(node.Node) {
			continue
		}
		e := swim.Expected{Name: node.Node, ID: node.ID, Host: host}
		if reg.holders[fold(node.Node)] {
			e.Grace = returnTime
		}
		expected = append(expected, e)
	}
	r.pool.Expect(l.Now(), expected)
}

// mayProbe reports whether a member could have an address. Clients write the catalog, so it may have any.
func (r *Reconciler) mayProbe(host netip.Addr) bool {
	allowed := r.cfg.AllowedLAN
	if len(allowed) > 0 && !slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(host) }) {
		return false
	}
	return host.IsGlobalUnicast() || host.IsLoopback() && r.cfg.Host.IsLoopback()
}
