package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// drainAgent carries out the local agent's output, and tells whether there was any.
func (n *Node) drainAgent() bool {
	out := n.local.Output()
	if len(out.Persist)+len(out.Start)+len(out.Stop) > 0 || out.ServicesChanged {
		n.env.Agent(AgentTask{Persist: out.Persist, Start: out.Start, Stop: out.Stop, ServicesChanged: out.ServicesChanged})
	}
	if out.Address != nil {
		text, _ := json.Marshal(out.Address) // never fails
		n.env.Save(SavedAddress, text)
	}
	if out.StrandedChanged {
		n.advertiseStranded()
	}
	for _, l := range out.Logs {
		n.log(agentLevels[l.Level], "agent", l.Message, l.Args...)
	}
	for _, op := range out.Requests {
		switch {
		case op.Synced:
			n.reportSynced(op)
		case op.Command != nil:
			n.syncCommand(op)
		default:
			n.syncQueries(op, local.Reply{}, op.Queries)
		}
	}
	return len(out.Requests) > 0 || out.StrandedChanged
}

// tagStranded has an agent's local.Stranded. It leaves spareTagRoom bytes for the tags that are set later.
const (
	tagStranded  = "stranded"
	spareTagRoom = 64
)

// advertiseStranded tells the leader what no token may tell the catalog.
func (n *Node) advertiseStranded() {
	tags := maps.Clone(n.lan.Local().Tags)
	before := tags[tagStranded]
	tags[tagStranded] = ""
	stranded, leftOut := n.local.Stranded(swim.MaxTags - spareTagRoom - swim.TagsSize(tags))
	if tags[tagStranded] = string(stranded); stranded == "" {
		delete(tags, tagStranded)
	}
	if err := n.lan.SetTags(n.now, tags); err != nil && !errors.Is(err, swim.ErrLeft) || leftOut > 0 && string(stranded) != before {
		n.log(Error, "agent", "Failing services may still get traffic, because no token may report them, and gossip has no "+
			"room for more: replace the agent's token with 'acl set-agent-token agent'", "services", leftOut)
	}
}

var agentLevels = map[local.Level]Level{local.LevelDebug: Debug, local.LevelInfo: Info, local.LevelWarn: Warn,
	local.LevelError: Error}

// errOutsideGossip keeps a node that was removed from registering again. It would have no serfHealth, so its services
// would stay healthy after its end.
var errOutsideGossip = errors.New("all servers have failed in gossip: open the LAN gossip port for UDP and TCP")

func (n *Node) syncCommand(op local.Op) {
	if n.routes.outsideGossip() {
		n.local.Replied(n.now, op.ID, local.Reply{Err: errOutsideGossip})
		return
	}
	req := &wire.Request{Token: op.Token, Command: wire.AppendCommand(nil, op.Command),
		Origin: wire.Origin{For: op.For, Definitions: op.Definitions}}
	if op.Unattributed && n.cfg.ACL.Enabled {
		req.Origin.For = catalog.Unattributed + op.For
	}
	n.askToSync(req, func(resp *wire.Response) {
		var r local.Reply
		switch resp.Code {
		case wire.OK:
			r.Result = *resp.Result
		case wire.Refused, wire.Denied: // the command is wrong, not the way to the servers
			r.Result = catalog.Result{Err: resp.Err, Denied: resp.Code == wire.Denied}
		default:
			r.Err = ResponseError(resp)
		}
		n.local.Replied(n.now, op.ID, r)
	})
}

// reportSynced tells the leader that this agent's node may turn healthy.
func (n *Node) reportSynced(op local.Op) {
	synced := wire.Synced{Node: n.cfg.Name, ID: n.cfg.ID, Incarnation: n.lan.Local().Incarnation}
	n.askToSync(&wire.Request{Token: op.Token, Procedure: &wire.CoordinateUpdate{Synced: synced}}, func(resp *wire.Response) {
		n.local.Replied(n.now, op.ID, local.Reply{Err: ResponseError(resp)})
	})
}

func (n *Node) askToSync(req *wire.Request, done func(*wire.Response)) {
	if n.cfg.Syncs != nil {
		n.cfg.Syncs(req)
	}
	n.ask(req, done)
}

// syncQueries asks one query after the other and answers the op with all of them.
func (n *Node) syncQueries(op local.Op, r local.Reply, rest []catalog.Query) {
	if len(rest) == 0 {
		n.local.Replied(n.now, op.ID, r)
		return
	}
	read := &wire.Read{Query: rest[0], ForWrite: op.After == 0}
	if op.After != 0 {
		read.MinIndex, read.Wait, read.Consistency = op.After, op.Wait, wire.Stale
	}
	n.askToSync(&wire.Request{Token: op.Token, Read: read}, func(resp *wire.Response) {
		if err := ResponseError(resp); err != nil {
			n.local.Replied(n.now, op.ID, local.Reply{Err: err, Denied: resp.Code == wire.Denied})
			return
		}
		r.Answers = append(r.Answers, *resp.Answer)
		n.syncQueries(op, r, rest[1:])
	})
}

// ErrRefused is wrapped by the error of a response that says that the request itself is wrong.
var ErrRefused = errors.New("refused")

// ResponseError returns the error of a request, nil if there is none. The refusal of a command is no such error: it is
// in the Result.
func ResponseError(resp *wire.Response) error {
	switch resp.Code {
	case wire.OK:
		return nil
	case wire.Refused:
		return fmt.Errorf("%s: %w", resp.Err, ErrRefused)
	}
	return resp.AsError()
}
