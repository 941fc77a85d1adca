package node

import (
	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/catalog"
)

// tellStanding says what a restore would replace. The agent that restores decides by it.
func (l leadership) tellStanding(c *call, _ *wire.AskStanding) {
	l.readFor(c, l.n.contentsQuery(), func(l leadership, a *catalog.Answer) {
		l.n.calls.Respond(c, &wire.Response{Reply: &wire.Reply{Standing: l.standing(a.Value.(*catalog.Contents))}})
	})
}

func (n *Node) contentsQuery() *catalog.ContentsQuery {
	return &catalog.ContentsQuery{Bootstrapped: n.cfg.ConfigEntries, Secondary: n.cfg.copiesEntries()}
}

func (s *server) standing(contents *catalog.Contents) *wire.Standing {
	st := &wire.Standing{Cluster: string(s.n.Cluster()), Datacenter: s.n.cfg.Datacenter, Data: contents.Data,
		Ledger: s.levels.Stored() >= catalog.SinceLedger}
	if replaced := s.n.identity.Replaces; replaced != "" && replaced != clusterid.Any {
		st.Formers = append(st.Formers, string(replaced))
	}
	st.Formers = append(st.Formers, contents.RebuiltFrom...)
	return st
}

// ownSnapshot is about the agents of concord.7, which check nothing. They may not restore another cluster's snapshot over
// data. With ACLs, they may restore nothing once the upgrade is finished, because they would revive revoked tokens.
func (p *proposals) ownSnapshot(w *write) decision {
	if !wire.IsRestore(w.Req.Command) {
		return pass()
	}
	step, err := wire.DecodeRestore(w.Req.Command)
	if err != nil || step.Step != wire.RestoreBegin || step.Checked {
		return pass()
	}
	if !p.s.dedup.ready() { // a new leader's state may lack the data
		return retry()
	}
	const remedy = "restore through an agent with the servers' release"
	if p.s.n.cfg.ACL.Enabled && p.s.levels.Stored() >= catalog.SinceLedger {
		return respond(refused("this agent would make revoked tokens valid again: " + remedy))
	}
	return p.awaitQuery(querying, p.s.n.contentsQuery(), func(result any) decision {
		st := p.s.standing(result.(*catalog.Contents))
		if st.Data == "" || clusterid.ID(st.Cluster).Owns(clusterid.ID(step.Origin()), st.Formers) {
			return pass()
		}
		return respond(refused("the snapshot is not this cluster's own, and this cluster has " + st.Data +
			": to overwrite them, " + remedy))
	})
}
