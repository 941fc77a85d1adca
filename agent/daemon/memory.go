package daemon

import (
	"strings"

	"concord/agent/node"
)

// reportMemory logs that an agent stores nothing. -dev is the image's default, so an operator may not know.
func (a *Agent) reportMemory() {
	const inMemory = "agent: this agent is in memory (-dev), and loses all data when it exits"
	if dir := a.cfg.IgnoredDataDir; dir != "" {
		a.log.Warn(inMemory+". It ignores data_dir: start it without -dev to use that directory", "data_dir", dir)
	} else {
		a.log.Info(inMemory)
	}
}

// addMemoryStats tells the doctor what -dev does to this agent and its cluster.
func (a *Agent) addMemoryStats(n *node.Node, stats map[string]string) {
	if dir := a.cfg.IgnoredDataDir; dir != "" {
		stats["ignored_data_dir"] = dir
	}
	if names := n.ServersInMemory(); names != nil {
		stats["servers_in_memory"] = strings.Join(names, ",")
	}
}
