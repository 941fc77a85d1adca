package sim

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/raft"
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
func (u *upgrade) elected(h *Host, _ uint64) {
	u.cover("a leader of " + u.nameOf(u.Runs(h.raftID())))
}

// committed sees each entry that a server is about to apply.
func (u *upgrade) committed(e *raft.Entry) { u.w.checks.verify("upgrade", u.Committed(e)) }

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
