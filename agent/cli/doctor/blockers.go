package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/node"
)

// blocker is the agent's own reason why it is in no working cluster; empty: it knows none.
func (v *view) blocker() node.BlockerKind {
	kind := node.BlockerKind(v.self.Stats["consul"]["blocker"])
	if v.leader != "" && kind != node.TwoClusters {
		return ""
	}
	if needsRecovery(kind) && (v.leftOut() != "" || v.ledPeer != "") || refusedCredentials(v) != "" {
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

// readBlocker asks an agent that has not accepted the token. That may have used up the time for its answers.
func readBlocker(ctx context.Context, api API) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	_, header, _, _ := api.Read(ctx, "/v1/agent/ready", nil) // without a response there is no header
	name := header.Get(endpoint.BlockerHeader)
	if !slices.ContainsFunc(rules, func(r rule) bool { return r.name == name && r.cluster != nil }) {
		return "" // such as a finding of a later release
	}
	return name
}

// toldWithoutToken finds the agents that tell nothing but the name of a finding.
func (c *cluster) toldWithoutToken(name string) (out []string) {
	for _, v := range c.silent {
		if v.told == name {
			out = append(out, fmt.Sprintf("The agent at %s is in no working cluster. It has not accepted the token, so it "+
				"tells only the name of this finding. Its log has the details.", v.address))
		}
	}
	return out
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
	if !v.unexplained() || v.ledPeer != "" || !v.known[members] || len(down) == 0 || len(up) > len(down) {
		return blocked(node.QuorumLost)(v)
	}
	return fmt.Sprintf("The quorum is lost, so there is no leader. Voters alive: %d of %d. Down: %s.", len(up),
		len(up)+len(down), strings.Join(down, ", "))
}

func noLeader(v *view) string {
	if !v.unexplained() || quorumLost(v) != "" {
		text, with := blocked(node.NoLeader)(v), v.self.Stats["consul"]["servers_with_data"]
		if names := strings.Split(with, ","); text != "" && with != "" && !slices.Contains(names, v.name()) {
			text += fmt.Sprintf(" Ask the doctor at %s too, which has data and knows whether the quorum is lost.", names[0])
		}
		return text
	}
	if v.ledPeer != "" {
		return fmt.Sprintf("%s knows no leader, although %s has one. Do not recover the cluster.", v.name(), v.ledPeer)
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
