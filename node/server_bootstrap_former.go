package node

import (
	"maps"
	"slices"

	"concord/swim"
)

// formerServers are the servers with a cluster that a server without a log has heard of. They may be stopped only for
// a recovery, and client agents would follow an empty cluster that took their place. So this server bootstraps none
// until each is given up: by force-leave, or because an empty server has taken its name.
//
// The value tells whether a server may still come back. Gossip alone would not do, because it forgets at a restart.
type formerServers map[string]bool

// maxFormerServers bounds them, since any member can invent servers.
const maxFormerServers = 256

// newFormerServers begins with the servers of the last run.
func newFormerServers(n *Node) formerServers {
	f := formerServers{}
	for _, name := range n.identity.Servers {
		f[name] = name != n.cfg.Name
	}
	return f
}

// note takes in what gossip says about a member.
func (f formerServers) note(cfg *Config, m swim.Member) {
	v, server := cfg.serverOf(m)
	_, known := f[m.Name]
	switch {
	case !server || !known && (v.Cluster == "" || len(f) >= maxFormerServers):
	case v.Cluster == "" || m.Name == cfg.Name || m.State == swim.StateLeft && m.From != m.Name:
		f[m.Name] = false
	case m.State != swim.StateLeft || !known: // one that has left by itself still has its data
		f[m.Name] = true
	}
}

// noteFormerServers brings them up to date, as long as this server has no cluster.
func (b *bootstrap) noteFormerServers() {
	if b.hasCluster() {
		return
	}
	for _, m := range b.s.n.lan.Members() {
		b.former.note(&b.s.n.cfg, m)
	}
}

// noteState takes the former servers from another member's state. Gossip never lists the one whose name this server
// has taken, and it lists none while that name is contested. Other empty servers may have joined by then.
func (b *bootstrap) noteState(state []*swim.Update) {
	if b.hasCluster() {
		return
	}
	for _, u := range state {
		if _, known := b.former[u.Name]; !known { // the state may be older than what this server knows
			b.former.note(&b.s.n.cfg, swim.Member{Update: *u})
		}
	}
	b.noteFormerServers()
}

// giveUp is force-leave for a former server, which gossip may have forgotten. It tells whether the name is of one.
func (b *bootstrap) giveUp(name string) bool {
	if _, known := b.former[name]; !known || b.hasCluster() {
		return false
	}
	b.former[name] = false
	b.decideAgain()
	b.check()
	return true
}

// awaited names the former servers that may come back, and tells whether this server must not bootstrap. It may have
// to wait without knowing a name: client agents that have restarted tell only that their pool had a cluster.
func (b *bootstrap) awaited() (names []string, waits bool) {
	n := b.s.n
	live, failed := b.holders()
	names = slices.Concat(live, failed)
	for _, name := range slices.Sorted(maps.Keys(b.former)) {
		if b.former[name] && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, len(names) > 0 || len(b.former) == 0 && n.identity.pool != ""
}
