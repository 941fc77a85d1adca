package sim

import (
	"fmt"
	"strings"

	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/raft"
	"concord/wire"
)

// cover counts a situation of an upgrade.
func (u *upgrade) cover(what string) { u.w.cover("upgrade: " + what) }

func (u *upgrade) nameOf(has uint8) string {
	if has == level.Newest {
		return "this release"
	}
	return "the former release"
}

func (u *upgrade) phase() string {
	if u.Stored() == level.Newest {
		return "after the finish"
	}
	return "before the finish"
}

// elected sees each new leader.
func (u *upgrade) elected(h *Host, term uint64) {
	u.formerTerms[term] = h.runs.predatesLevels
	u.cover("a leader of " + u.nameOf(u.Runs(h.raftID())))
}

// committed sees each entry that a server is about to apply.
func (u *upgrade) committed(e *raft.Entry) {
	if u.formerTerms[e.Term] && wire.IsLevels(e.Data) { // see skipRecords
		e = &raft.Entry{Index: e.Index, Type: raft.EntryNoop}
	}
	before := u.Stored()
	u.w.checks.verify("upgrade", u.Committed(e))
	if now := u.Stored(); now > before && now <= u.former && !wire.IsLevels(e.Data) && !u.formerTerms[e.Term] {
		u.cover("this release writes above the stored level, within that of the former one")
	}
}

// anyUpgraded is an agent of this release that is up, or nil. Client agents have this release from the start.
func (u *upgrade) anyUpgraded(r *prng.Rand) *Host {
	agents := append(u.running(level.Newest), u.w.hosts[u.w.Options.Servers:]...)
	if len(agents) == 0 {
		return nil
	}
	if h := agents[r.IntN(len(agents))]; h.state == hostUp {
		return h
	}
	return nil
}

// finish asks an agent to finish the upgrade, and checks the response.
func (u *upgrade) finish(h *Host, done func(*wire.Response)) {
	u.FinishAsked()
	h.request(procedure(&wire.FinishUpgrade{}), func(resp *wire.Response) {
		var err error
		outcome := "fails"
		switch {
		case resp.Code == wire.Unknown:
			outcome = "has an unknown outcome"
		case resp.Code == wire.OK && resp.Reply.Upgrade.Level == level.Newest:
			outcome, err = "succeeds", u.FinishAcknowledged()
		case resp.Code == wire.OK, resp.Code == wire.Refused: // a leader of the former release finds nothing to finish
			outcome = "is refused"
			fallthrough
		default:
			err = u.FinishRefused()
		}
		u.cover("a finish " + outcome)
		u.w.Logf("the finish at %s %s: %s", h.name, outcome, resp.Err)
		if err != nil {
			u.w.fail("upgrade", "%s responds %q to a finish: %v", h.name, resp.Err, err)
		}
		done(resp)
	})
}

// statusOfCluster asks for the leader's status, which must know all that was committed before.
func (u *upgrade) statusOfCluster(h *Host, done func()) {
	needed := u.Stored()
	h.request(procedure(&wire.UpgradeStatus{}), func(resp *wire.Response) {
		if resp.Code == wire.OK {
			u.cover("the leader's status " + u.phase())
			who := fmt.Sprintf("the leader's status, at %s,", h.name)
			u.w.checks.verify("upgrade status", u.Promised(who, resp.Reply.Upgrade.Level, needed))
		}
		done()
	})
}

// statusOfServer asks a server for its own status, which may lag as far as the server does.
func (u *upgrade) statusOfServer(h *Host, done func()) {
	role := h.role
	h.request(procedure(&wire.UpgradeStatusHere{}), func(resp *wire.Response) {
		if resp.Code == wire.OK && h.role == role && role.role != raft.Leader {
			u.cover("a follower's status " + u.phase())
			u.w.checks.verify("upgrade status", u.Denied(h.name, resp.Reply.Upgrade.Level))
		}
		done()
	})
}

// replacesGatewayBeforeFinish tells whether a command is about to give a gateway's ID to an instance of another kind,
// while servers must still store what concord.4 stores. The upgrade guide says that the mesh's lists then keep their
// index. Only the committed log tells, because a request to finish may have been lost.
func (u *upgrade) replacesGatewayBeforeFinish(cmd catalog.Command) bool {
	r, _ := cmd.(*catalog.Register)
	if u.Stored() >= catalog.SinceReplacements || r == nil || r.Service == nil {
		return false
	}
	node := readNow[*catalog.NodeServices](u.w.checks.spare.machine, &catalog.NodeServicesQuery{Node: r.Node})
	if node == nil {
		return false
	}
	old := node.Services[r.Service.ID]
	return old != nil && strings.HasSuffix(old.Kind, "-gateway") && old.Kind != r.Service.Kind
}
