package local

import "concord/catalog"

// Role says which of an agent's tokens is meant. The agent's own have the names of the keys in acl.tokens.
type Role string

// The roles.
const (
	RoleAgent Role = "agent"
)

// Roles lists all roles.
var Roles = []Role{RoleAgent}

// Denial says that the servers deny a token what the agent needs it for.
type Denial struct {
	Role Role
	// Subject is what the agent could not sync with it, such as: service "web".
	Subject string
	// Why is the servers' reason. It may have the token's accessor, but never its secret.
	Why string
}

// Denials lists the tokens that were denied when they were last used, and that nobody has replaced since.
func (l *State) Denials() (all []Denial) {
	// An agent may run without a token of its own.
	if why := l.sync.agentDenial; why != "" && l.tokens.Agent != catalog.Fingerprint("") {
		all = append(all, Denial{RoleAgent, "its node", why})
	}
	return all
}

// agentDenied notes that the agent's token may not read or write its node. Services can still be written with their
// own tokens, under the node that the catalog has.
func (l *State) agentDenied(message, why string) {
	l.sync.nodeDenied, l.sync.agentDenial = true, why
	if l.now-l.sync.refusalTold >= refusalSpacing {
		l.sync.refusalTold = l.now
		l.log(LevelWarn, message, "node", l.cfg.Node, "token", RoleAgent, "error", why)
	}
}
