package node

import (
	"errors"
	"fmt"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
)

var errServersOnly = errors.New("Permission denied: only servers may make this request, " +
	"and the certificate is not a server certificate")

// notItsOwn tells why the agent that a request came from may not do that, whatever its token allows; nil: it may. With
// TLS, an agent is who its certificate says (transport/DESIGN.md).
func (n *Node) notItsOwn(c *call) error {
	_, authority := c.Req.Procedure.(*wire.SignAuthority)
	authority = authority && !c.Origin.Remote       // that is how the other datacenters get theirs
	_, asksWho := c.Req.Procedure.(*wire.WhoAreYou) // that is how client agents learn their cluster
	if c.Origin.Client && !asksWho && (authority || c.Req.Procedure != nil && procedureOf(c.Req).at == atReceiver) {
		return errServersOnly
	}
	if c.Req.Agent == "" {
		return nil
	}
	if subjects := subjects(c.Req); len(subjects) > 0 {
		return n.othersNode(c.Req.Agent, subjects)
	}
	return nil
}

// subjects are the nodes whose records a request changes.
func subjects(req *wire.Request) []catalog.ChangedNode {
	if p, ok := req.Procedure.(*wire.CoordinateUpdate); ok && p.Node() != "" {
		return []catalog.ChangedNode{{Name: p.Node()}}
	}
	if req.Command == nil || wire.IsRestore(req.Command) {
		return nil
	}
	cmd, err := wire.DecodeCommand(req.Command)
	if err != nil {
		return nil // the next check refuses it
	}
	return catalog.ChangedNodes(cmd)
}

// othersNode is an error if one of the nodes is a member that lives, and another one than the agent. Nodes without an
// agent belong to nobody, so clients may register them anywhere.
func (n *Node) othersNode(agent string, subjects []catalog.ChangedNode) error {
	for _, m := range n.Members() {
		if strings.EqualFold(wanName(m.Name, n.cfg.Datacenter), agent) || nameIsFree(&m) {
			continue
		}
		for _, s := range subjects {
			if strings.EqualFold(m.Name, s.Name) || s.ID != "" && strings.EqualFold(m.Tags[tagID], s.ID) {
				return fmt.Errorf("Permission denied: the certificate of this agent is for the node %q, "+
					"and %q has an agent of its own: send the request to that agent, or to a server", agent, m.Name)
			}
		}
	}
	return nil
}
