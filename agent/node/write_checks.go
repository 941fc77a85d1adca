package node

import (
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/level"
)

// This file has the checks that belong to no larger mechanism, in the order of write_stages.go.

// mayRestore checks the permission for a step of a restore. The log does not, because such a step has no client there.
func (p *proposals) mayRestore(w *write) decision {
	s := p.s
	if !wire.IsRestore(w.Req.Command) {
		return pass()
	}
	client := s.n.Client(w.Req)
	if client == nil {
		return pass()
	}
	return await(querying, func(then func(decision)) {
		s.readRights(client, func(rights *wire.Response) {
			then(passUnless(demand{kind: acl.ACL, access: acl.Write}.refusal(rights, s.n.wallTime())))
		})
	})
}

// passUnless responds with a refusal, if there is one.
func passUnless(refusal *wire.Response) decision {
	if refusal != nil {
		return respond(refusal)
	}
	return pass()
}

// knownFormat refuses a command that an agent of a later release has sent.
func (p *proposals) knownFormat(w *write) decision {
	if cfg := &p.s.n.cfg; wire.CommandKind(w.Req.Command) > cfg.Level {
		return respond(tooOld(cfg.Name, cfg.Level))
	}
	return pass()
}

// spareReplicas keeps the deletion of an auth method from deleting replicated tokens.
func (p *proposals) spareReplicas(w *write) decision {
	if cfg := &p.s.n.cfg; !cfg.copiesACLs() || !cfg.ACL.CopyTokens || wire.IsKVWrite(w.Req.Command) {
		return pass()
	}
	cmd, _ := wire.DecodeCommand(w.Req.Command)
	if d, ok := cmd.(*catalog.DeleteAuthMethod); ok {
		d.LocalOnly = true
		w.rewrite(d)
	}
	return pass()
}

// hasHistory refuses a command that needs a history while there is none.
func (p *proposals) hasHistory(w *write) decision {
	if p.s.history.isMissingFor(w.Req.Command) {
		return respond(refused(catalog.ErrHistoryOff.Error()))
	}
	return pass()
}

func (p *proposals) valid(w *write) decision {
	if err := acceptable(w.call, p.s.n.cfg.SessionTTLMin); err != nil {
		return respond(refused(err.Error()))
	}
	return pass()
}

// longCommand is how long a command must be for the leader to try its permissions first. The log decides, but a refused
// command in it costs all disks its length, and anybody can send one.
const longCommand = 4 << 10

// permitted checks the client's permission for a command that is long, that no rate limit bounds, that is of a later
// kind than the everyday commands, or for which needsEarlyDenial says so. The servers check the permissions again when
// they apply the entry.
func (p *proposals) permitted(w *write) decision {
	n, text := p.s.n, w.Req.Command
	client := n.Client(w.Req)
	if client == nil || wire.IsRestore(text) {
		return pass()
	}
	if len(text) < longCommand && !w.Req.Exempt && wire.CommandKind(text) <= level.Oldest && !needsEarlyDenial(w.call) {
		return pass()
	}
	cmd, err := wire.DecodeCommand(text)
	if err != nil {
		return respond(refused(err.Error()))
	}
	if catalog.MayMoveBorder(cmd) && !p.s.dedup.ready() { // a new leader's state may lack the gateway, or the export
		return retry()
	}
	q := &catalog.Trial{Guarded: catalog.Guarded{Client: *client, Time: n.wallTime(), Command: cmd}}
	return p.awaitQuery(querying, q, func(result any) decision {
		if denial := result.(*catalog.Result); denial != nil {
			return respond(outcome(denial))
		}
		return pass()
	})
}

// needsEarlyDenial tells whether a command brings code into proxies, may move the cluster's border, or is a transaction
// with an idempotency key. If such a transaction were denied in the log, its receipt would take room.
func needsEarlyDenial(c *call) bool {
	if wire.IsKVWrite(c.Req.Command) { // most commands are
		return false
	}
	cmd, err := wire.DecodeCommand(c.Req.Command)
	_, txn := cmd.(*catalog.TxnWrite)
	return err == nil && (txn && c.Write.Key != nil || catalog.BringsCode(cmd) || catalog.MayMoveBorder(cmd))
}

// stillWanted drops a write whose client has left, and a command of the leader whose client's procedure has expired.
func (p *proposals) stillWanted(w *write) decision {
	if w.Abandoned() || w.onBehalf != nil && p.s.n.calls.Expired(w.onBehalf) {
		return respond(final(forward.Unknown("the request was canceled by its caller")))
	}
	return pass()
}

// stillNew gives a write up if this server has stepped down since it found the write to be new.
func (p *proposals) stillNew(w *write) decision {
	switch {
	case p.s.n.calls.MayPropose(w.client()):
		return pass()
	case w.onBehalf != nil:
		return respond(forward.LeadershipLost())
	}
	return retry()
}

func (p *proposals) formatAllowed(w *write) decision {
	return passUnless(p.s.levels.refusal(wire.CommandKind(w.command)))
}
