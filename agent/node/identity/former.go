package identity

import (
	"maps"
	"slices"

	"concord/agent/node/clusterid"
	"concord/swim"
)

// former has the servers with a cluster that an agent without one has heard of, and tells whether each may come back.
// They may be stopped only for a recovery, and client agents would follow an empty cluster that took their place.
// Gossip alone would not do, because it forgets at a restart.
type former map[string]bool

// maxFormer bounds them, since any member can invent servers.
const maxFormer = 256

// newFormer does not await the given name.
func newFormer(names []string, own string) former {
	f := former{}
	for _, name := range names {
		f[name] = name != own
	}
	return f
}

// OnMember takes in what gossip says about a member, as long as this agent has no cluster. s is the zero value for a
// client agent. With old, the claim may be older than what the agent knows.
func (a *Agent) OnMember(s Server, pool clusterid.ID, forcedOut, old bool) {
	if a.Cluster != "" {
		return
	}
	if pool.Supersedes(a.Pool) {
		a.Pool = pool
	}
	_, known := a.former[s.Name]
	switch {
	case s.ID == "" || known && old || !known && (s.Cluster == "" || len(a.former) >= maxFormer):
	case forcedOut:
		a.former[s.Name] = false
	case s.Cluster == "": // it has the name of a former server, whose volume may only be missing
	case s.State != swim.StateLeft || !known: // one that has left by itself still has its data
		a.former[s.Name] = true
	}
	// Its pool is not abandoned just because it cannot reach the servers. A restart must not shorten their list.
	if s.Cluster == "" || old || a.Pool == "" || a.alone == never || !s.State.IsLive() && len(a.Servers) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(a.former)) {
		if a.former[name] && len(a.Servers) < maxKnown {
			a.Servers = remember(a.Servers, name)
		}
	}
	a.save()
}

// GiveUp is force-leave for a former server, which gossip may have forgotten. It tells whether the name is of one.
func (a *Agent) GiveUp(name string) bool {
	_, known := a.former[name]
	if known {
		a.former[name] = false
	}
	return known
}

// Awaited names the former servers that may come back, and tells whether this server must not bootstrap. It may have to
// wait without knowing a name: client agents that have restarted tell only that their pool had a cluster. It then goes
// by the other new servers, which advertise what they have given up.
func (a *Agent) Awaited() (names []string, waits bool) {
	if a.Replaces.Covers(a.Pool) {
		return nil, false
	}
	names = slices.DeleteFunc(slices.Sorted(maps.Keys(a.former)), func(name string) bool { return !a.former[name] })
	givesUp := func(s Server) bool { return s.Replaces == a.Pool && s.Name != a.Name && s.State.IsLive() }
	return names, len(names) > 0 || len(a.former) == 0 && a.Pool != "" && !slices.ContainsFunc(a.host.Servers(), givesUp)
}
