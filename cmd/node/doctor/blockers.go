package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"concord/node"
)

// blocker is the agent's own reason why it is in no working cluster; empty: it knows none, or is of an earlier release.
func (v *view) blocker() node.BlockerKind {
	kind := node.BlockerKind(v.self.Stats["consul"]["blocker"])
	if v.leader != "" && kind != node.TwoClusters {
		return ""
	}
	if (kind == node.QuorumLost || kind == node.DataLost) && v.leftOut() != "" || refusedCredentials(v) != "" {
		return "" // the operator gets one remedy, that for the cause
	}
	return kind
}

// blocked finds the agents that report a kind of reason.
func blocked(kind node.BlockerKind) func(*view) string {
	return func(v *view) string {
		if v.blocker() != kind {
			return ""
		}
		return fmt.Sprintf("%s reports: %s.", v.name(), v.self.Stats["consul"]["blocker_cause"])
	}
}

// once is each for a problem of the whole cluster, which one agent is enough to tell.
func once(find func(*view) string) func(*cluster) []string {
	return func(c *cluster) []string {
		found := each(find)(c)
		return found[:min(1, len(found))]
	}
}

// unexplained tells whether an agent has no leader and knows no reason. A client agent does not know who votes, for
// example. The doctor then compares the voters with gossip.
func (v *view) unexplained() bool {
	return v.leader == "" && v.blocker() == "" && incompleteRecovery(v) == "" && refusedCredentials(v) == ""
}

func quorumLost(v *view) string {
	up, down := v.voters()
	if !v.unexplained() || !v.known[members] || len(down) == 0 || len(up) > len(down) {
		return blocked(node.QuorumLost)(v)
	}
	return fmt.Sprintf("The quorum is lost, so there is no leader. Voters alive: %d of %d. Down: %s.", len(up),
		len(up)+len(down), strings.Join(down, ", "))
}

func noLeader(v *view) string {
	if !v.unexplained() || quorumLost(v) != "" {
		return blocked(node.NoLeader)(v)
	}
	return v.name() + " knows no leader, and no reason for that."
}

// servers divides the servers that gossip knows into those that are alive, and those that have failed.
func (v *view) servers() (up, down []string) {
	for _, m := range v.members {
		switch {
		case !m.server():
		case m.Status == alive:
			up = append(up, m.Name)
		case m.Status == failed:
			down = append(down, m.Name)
		}
	}
	return up, down
}

// voters divides the voters into those that gossip says are alive, and the others. If no server is left to tell a
// client who votes, all servers count.
func (v *view) voters() (up, down []string) {
	if !v.known[configuration] {
		return v.servers()
	}
	for _, s := range v.raft.Servers {
		if !s.Voter {
			continue
		}
		lives := slices.ContainsFunc(v.members,
			func(m member) bool { return m.Tags["id"] == s.ID && m.Status == alive })
		switch {
		case lives:
			up = append(up, s.Node)
		case s.Node == s.ID && s.Address != "": // gossip has forgotten its name
			down = append(down, s.Address)
		default:
			down = append(down, cmp.Or(s.Node, s.Address))
		}
	}
	return up, down
}
