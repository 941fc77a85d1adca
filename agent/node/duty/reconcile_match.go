package duty

import (
	"maps"
	"slices"
	"strings"

	"concord/catalog"
	"concord/swim"
)

// WEB1 and web1 are two members in gossip, and one name in the catalog. A pass acts on only one member for each name of
// the catalog, its match. Otherwise the members would overwrite each other's health.

// poolMember is a member of the LAN pool, or a foreign agent.
type poolMember struct {
	swim.Member
	foreign bool
}

// hasID reports whether there is a node, and it has this ID.
func hasID(node *catalog.Node, id string) bool {
	return node != nil && id != "" && strings.EqualFold(node.ID, id)
}

// countsFor reports whether the liveness of the member with an ID counts for a node of its name.
func countsFor(node *catalog.Node, id string) bool {
	return node.ID == "" || id == "" || hasID(node, id)
}

// match returns the best member for each name of the catalog, and the live members that have to wait for their name.
func (r *Reconciler) match(reg memberRecords) (matches, waiting []poolMember) {
	own, foreign := r.split(reg)
	members := append(own, foreign...)
	best := make(map[string]*swim.Member, len(members))
	for i := range members {
		m := &members[i]
		node, other := reg.node(m.Name), best[fold(m.Name)]
		if r.mayMatch(m, reg) && (other == nil || matchesBetter(node, m, other)) {
			best[fold(m.Name)] = m
		}
	}
	matches = make([]poolMember, 0, len(best))
	for i, m := range members {
		if best[fold(m.Name)] == &members[i] {
			matches = append(matches, poolMember{m, i >= len(own)})
		} else if m.State == swim.StateAlive {
			waiting = append(waiting, poolMember{m, i >= len(own)})
		}
	}
	return matches, waiting
}

// isMatched reports whether the last pass found a match for a folded name.
func (r *Reconciler) isMatched(name string) bool { return r.matched[name] != 0 }

// mayMatch reports whether a member says anything about the node of its name. One with exactly that name always does:
// if it has another ID, then gossip has taken the name from the node's agent.
func (r *Reconciler) mayMatch(m *swim.Member, reg memberRecords) bool {
	switch node := reg.node(m.Name); {
	case node == nil || node.Node == m.Name:
		return true
	case r.cfg.Closed: // a node's token is for one spelling, and gossip must not change that
		return false
	default: // the catalog reserves no name for a node without serfHealth
		return countsFor(node, m.ID) || m.State.IsLive() && reg.check(m.Name) == nil
	}
}

// matchesBetter decides between two members of one name. The node's ID goes first, then liveness, then its spelling.
func matchesBetter(node *catalog.Node, m, other *swim.Member) bool {
	switch {
	case hasID(node, m.ID) != hasID(node, other.ID):
		return hasID(node, m.ID)
	case m.State.IsLive() != other.State.IsLive():
		return m.State.IsLive()
	}
	return node != nil && node.Node == m.Name
}

// freeNames removes the failed nodes whose names live members wait for. If such a member took the node over instead,
// the failed machine's services would be healthy until the new agent's next sync.
func (r *Reconciler) freeNames(l Leadership, waiting []poolMember, reg memberRecords) {
	before := r.awaited
	r.awaited = map[string]bool{}
	for _, m := range waiting {
		name := fold(m.Name)
		node := reg.node(name)
		if node == nil || r.awaited[name] || !m.foreign && !r.roster.Confirmed(m.Member) {
			continue
		}
		r.awaited[name] = true
		switch live := r.isMatched(name) && r.matched[name].IsLive(); {
		case !live && node.ID != "" && reg.critical(name):
			r.deregister(l, node.Node, "replaced", reg)
		case !before[name] && !hasID(node, m.ID):
			l.Log(Warn, "server", "a member cannot register, because its name differs from another node's only in "+
				"letter case: rename it, or stop the other one", "member", m.Name, "id", m.ID, "other", node.Node)
		}
	}
}

// reapedIDs has the IDs of the members that a pool has given up, by folded name, until the catalog has done so too.
type reapedIDs map[string][]string

func (ids reapedIDs) add(m swim.Member) { ids[fold(m.Name)] = append(ids[fold(m.Name)], m.ID) }

// has reports whether a node's own member was given up.
func (ids reapedIDs) has(node *catalog.Node) bool {
	return slices.ContainsFunc(ids[fold(node.Node)], func(id string) bool { return countsFor(node, id) })
}

// keep forgets each name whose node is no longer waiting to be removed.
func (ids reapedIDs) keep(pending func(name string) bool) {
	maps.DeleteFunc(ids, func(name string, _ []string) bool { return !pending(name) })
}
