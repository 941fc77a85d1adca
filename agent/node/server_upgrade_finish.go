package node

import (
	"slices"
	"strings"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft"
	"concord/transport"
)

const (
	// rollCallTimeout is how long a server may take to tell its level when an upgrade is finished.
	rollCallTimeout = 800 * time.Millisecond
	// rollCallPause is the pause before a server is asked again within that time.
	rollCallPause = 100 * time.Millisecond
)

// finishUpgrade raises the level of the data to that of the servers. A recorded level is not enough for that, because
// the server may have been rolled back since. So the leader asks each one now.
func (l leadership) finishUpgrade(c *call, _ *wire.FinishUpgrade) {
	if !l.dedup.ready() {
		l.n.calls.Retry(c)
		return
	}
	servers := l.raft.Status().Config.Servers
	told, left := make([]*wire.Response, len(servers)), len(servers)
	for i, v := range servers {
		note := func(resp *wire.Response) {
			told[i] = resp
			if left--; left == 0 {
				l.endRollCall(c, servers, told)
			}
		}
		switch own := l.n.cfg.Level; {
		case v.ID == l.n.cfg.Raft.ID:
			note(nil)
		case l.levels.Stored() >= own && l.levels.LevelOf(string(v.ID)) <= own: // there is nothing to finish
			note(nil)
		default:
			l.levels.callUp(l.addrs[v.ID], l.n.now+rollCallTimeout, note)
		}
	}
}

// callUp asks a server for its level until a deadline. One failure says little: after a failed dial, the transport
// refuses messages for a moment, even if the server is back.
func (l *levels) callUp(server transport.Addr, deadline time.Duration, done func(*wire.Response)) {
	n := l.s.n
	n.askAt(server, &wire.WhoAreYou{}, max(deadline-n.now, rollCallPause), func(resp *wire.Response) {
		if resp.Code == wire.OK || n.now+2*rollCallPause > deadline {
			done(resp)
			return
		}
		l.recalls = append(l.recalls, func() { l.callUp(server, deadline, done) })
		l.by(n.now + rollCallPause)
	})
}

// tick asks the servers again that have not responded to a roll call.
func (l *levels) tick() {
	recalls := l.recalls
	l.recalls, l.at = nil, never
	for _, recall := range recalls {
		recall()
	}
}

// endRollCall takes the responses of the servers; nil: that one was not asked.
func (l leadership) endRollCall(c *call, servers []raft.Server, told []*wire.Response) {
	n, levels := l.n, l.levels
	sameID := func(a, b raft.Server) bool { return a.ID == b.ID }
	if !l.leadsIn(l.term) || !slices.EqualFunc(servers, l.raft.Status().Config.Servers, sameID) {
		n.calls.Retry(c)
		return
	}
	if l.endsExpired(c) {
		return
	}
	for i, resp := range told {
		if why := l.objection(servers[i].ID, resp); why != "" {
			n.calls.Respond(c, needsUpgrade("the upgrade cannot be finished: "+why))
			return
		}
	}
	if names := l.exposedServers(told); len(names) > 0 {
		n.calls.Respond(c, needsUpgrade("the upgrade cannot be finished: at "+strings.Join(names, ", ")+", "+ExposedCause+
			": "+ExposedRemedy))
		return
	}
	if levels.Stored() < n.cfg.Level {
		from := levels.Allowed()
		if levels.propose(wire.Levels{Allowed: n.cfg.Level, Final: true}) != nil {
			n.calls.Retry(c)
			return
		}
		n.log(Warn, "server", "finishing the upgrade on an operator's request, which ends the rollback",
			"from", level.Name(from), "to", level.Name(n.cfg.Level))
	}
	levels.finishing = append(levels.finishing, c)
	levels.confirmFinish()
}

// objection says why a server's response does not let the upgrade end; "": it does.
func (l leadership) objection(id raft.ID, resp *wire.Response) string {
	if resp == nil {
		return ""
	}
	r, name := resp.Reply, l.nameOf(id)
	if resp.Code != wire.OK || r == nil || len(r.Servers) != 1 || r.Servers[0].ID != string(id) {
		return "the server " + name + " does not respond, so its release is unknown: start it, or wait until it " +
			`has failed and run "concord operator raft remove-peer -id=` + string(id) + `", and upgrade all servers first`
	}
	if r.Level > l.n.cfg.Level {
		name = l.n.cfg.Name
	}
	if r.Level != l.n.cfg.Level {
		return "the server " + name + " runs an earlier release: upgrade all servers first"
	}
	return ""
}

// exposedServers names the exposed servers among this server and those that have responded to a roll call. Such a server
// always starts with its data, so the end of an upgrade is where its operator has to choose.
func (l leadership) exposedServers(told []*wire.Response) (names []string) {
	if l.n.cfg.Exposed {
		names = append(names, l.n.cfg.Name)
	}
	for _, resp := range told {
		if resp != nil && resp.Code == wire.OK && resp.Reply.Exposed {
			names = append(names, resp.Reply.Servers[0].Node)
		}
	}
	slices.Sort(names)
	return names
}

// confirmFinish responds to the calls that wait, once the raised level is applied.
func (l *levels) confirmFinish() {
	if len(l.finishing) == 0 || l.Committed() < l.s.n.cfg.Level {
		return
	}
	calls := l.finishing
	l.finishing = nil
	for _, c := range calls {
		l.s.n.calls.Respond(c, &wire.Response{Reply: l.s.upgradeStatus()})
	}
}

// abandonFinish responds to them when the leader steps down. The next one may still commit the entry.
func (l *levels) abandonFinish() {
	calls := l.finishing
	l.finishing = nil
	for _, c := range calls {
		l.s.n.calls.Respond(c, forward.LeadershipLost())
	}
}
