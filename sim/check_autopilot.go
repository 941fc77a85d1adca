package sim

import (
	"slices"

	"concord/catalog"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/swim"
)

// cleansUp checks autopilot's decision to remove a server by the rule in docs/guides/autopilot.md.
func (c *checkers) cleansUp(leader *Host, id raft.ID) {
	st, _ := leader.node.RaftStatus()
	settings := leader.autopilotSettings()
	if c.w.Now() < c.settingsChanged+100*ms { // the store has new ones a moment before the node hears of them
		settings = autopilot.Config{CleanupDeadServers: true, MinQuorum: 1}
	}
	// The default minimum yields to a leave, which gossip forgets after a prune.
	failed := func(m swim.Member) bool { return m.ID == string(id) && m.State == swim.StateDead }
	left := func(m swim.Member) bool { return m.State == swim.StateLeft && st.Config.HasVoter(raft.ID(m.ID)) }
	if members := leader.node.Members(); !slices.ContainsFunc(members, failed) || slices.ContainsFunc(members, left) {
		settings.MinQuorum = max(1, settings.MinQuorum)
	}
	c.w.cover("autopilot removes a server")
	if why := forbidsRemoval(settings, st.Config, id, leader.deadServers(&st)); why != "" && !c.forked {
		c.w.fail("autopilot", "%s removes %s from %v, although %s", leader.name, id, st.Config, why)
	}
}

// forbidsRemoval says why autopilot must keep a dead server, "" if it has to remove it.
func forbidsRemoval(settings autopilot.Config, config raft.Configuration, id raft.ID, dead []raft.ID) string {
	voters := config.Voters()
	alive := len(slices.DeleteFunc(config.VoterIDs(), func(v raft.ID) bool { return slices.Contains(dead, v) }))
	switch {
	case !settings.CleanupDeadServers:
		return "cleanup_dead_servers is off"
	case !config.HasVoter(id):
	case alive <= voters/2:
		return "half of the voters or more are dead"
	case voters-1 < int(settings.MinQuorum):
		return "fewer than min_quorum voters remain"
	case settings.MinQuorum == 0 && voters <= 3:
		return "fewer than three voters remain"
	}
	return ""
}

// autopilotSettings are those in a server's state, or else those of its configuration.
func (h *Host) autopilotSettings() autopilot.Config {
	if stored := readNow[*catalog.AutopilotConfig](h.disk.machine, &catalog.AutopilotQuery{}); stored != nil {
		return stored.Config
	}
	return h.started.Autopilot
}

// deadServers are the followers that neither respond to a leader nor are alive in its gossip.
func (h *Host) deadServers(st *raft.Status) (dead []raft.ID) {
	members := h.node.Members()
	for _, f := range st.Followers {
		alive := func(m swim.Member) bool { return m.ID == string(f.ID) && m.State.IsLive() }
		silent := f.LastContact == 0 || h.Now()-f.LastContact > max(second, h.started.Raft.ElectionTimeout)
		if silent && !slices.ContainsFunc(members, alive) {
			dead = append(dead, f.ID)
		}
	}
	return dead
}
