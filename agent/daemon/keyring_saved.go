package daemon

import (
	"fmt"
	"time"

	"concord/agent/node"
	"concord/internal/sys/sleep"
)

// This file explains a gossip key that was corrected in vain, because a saved keyring takes precedence. Every key
// rotation leaves the same difference, so it is suspect only while no member responds.

// firstResponseTime is how long members may take to respond to an agent that has just started.
const firstResponseTime = 3 * time.Second

// savedKeyringError is the possible reason why no member of a pool responds; nil: its keyring has the configured key.
func (a *Agent) savedKeyringError(wan bool) error {
	file, lacks := a.lackingKey[poolName(wan)]
	if !lacks {
		return nil
	}
	return fmt.Errorf("no member responds, and the saved keyring %s lacks the gossip key in encrypt: if the cluster "+
		"uses that key, stop the agent, move serf/*.keyring out of its data directory, and start it", file)
}

// isolatingKeyring is the path of a saved keyring that may keep this agent out of its cluster; empty: there is none.
func (a *Agent) isolatingKeyring(n *node.Node) string {
	file := a.lackingKey[poolName(false)]
	if file == "" || n.LeaderAddr() != "" || len(n.Members()) > 1 {
		return ""
	}
	return file
}

// watchKeyring warns until a member responds. A failed join says the same, but an agent may only look for the members
// of its last run, or reach itself through retry_join.
func (a *Agent) watchKeyring() {
	reason := a.savedKeyringError(false)
	for pause := firstResponseTime; reason != nil && sleep.For(a.ctx, pause); pause = time.Minute {
		var file string
		if a.runner.Call(a.ctx, func(n *node.Node) { file = a.isolatingKeyring(n) }) != nil || file == "" {
			return
		}
		a.log.Warn("agent: " + reason.Error())
	}
}
