package node

import (
	"cmp"
	"fmt"
	"strconv"

	"concord/agent/node/machine"
	"concord/agent/node/upgrade"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
	"concord/transport"
)

// levels connects package upgrade, which decides what the cluster may write, with Raft.
type levels struct {
	*upgrade.Gate
	timer     // of the recalls
	s         *server
	recalls   []func() // see callUp
	finishing []*call  // wait until the end of the upgrade is applied
}

func newLevels(s *server, a *machine.Applied) *levels {
	l := &levels{s: s, timer: timer{never}, Gate: upgrade.New(upgrade.Config{ID: s.n.cfg.ID, Level: s.n.cfg.Level})}
	l.OnApplied(a.Newest, &a.Levels)
	return l
}

func (l *levels) lead(leadership) {}

func (l *levels) follow() {
	l.OnStepDown()
	l.abandonFinish()
}

func (l *levels) applied(a *machine.Applied) {
	l.OnApplied(a.Newest, &a.Levels)
	l.confirmFinish()
}

func (l *levels) onConfiguration(c raft.Configuration) {
	ids := make([]string, len(c.Servers))
	for i, v := range c.Servers {
		ids[i] = string(v.ID)
	}
	l.OnServers(ids)
}

// refusesOlder tells whether a message is from a server whose release is too old, and logs that.
func (l *levels) refusesOlder(m *raft.Message, from transport.Addr) bool {
	n := l.s.n
	if m.Level >= n.cfg.OldestLevel {
		return false
	}
	if n.roster.reports.due(n.now, "older "+string(m.From)) {
		n.log(Warn, "raft", "ignored a server that runs a release before "+level.Name(n.cfg.OldestLevel)+
			": stop that server, and upgrade it", "id", string(m.From), "address", string(from))
	}
	return true
}

// founds tells whether the cluster is new. Data of a release that recorded no levels has had commands.
func (l *levels) founds() bool { return l.IsNew() && !l.s.history.used }

// outdated tells whether the data has a format that no leader writes any more.
func (l *levels) outdated() bool { return l.Stored() < l.s.n.cfg.OldestLevel && !l.founds() }

// undecided tells that the leader cannot tell yet what it may write. Commands wait until it can.
func (l *levels) undecided() bool {
	return l.s.leads() && (l.outdated() || !l.s.dedup.ready() && l.Stored() < l.s.n.cfg.Level)
}

// record puts what the leader has learnt into the log. It comes before the commands that it permits. If a proposal
// fails, the next drain tries again.
func (l *levels) record() {
	n := l.s.n
	switch from := l.Allowed(); {
	case !l.s.dedup.ready():
	case l.founds():
		_ = l.propose(wire.Levels{Allowed: l.ofFounders(), Final: true})
	case l.outdated():
		if l.propose(wire.Levels{Allowed: n.cfg.OldestLevel, Final: true}) == nil {
			n.log(Warn, "server", "raising the data format, which ends the rollback to releases with an older format",
				"from", level.WithFormatOf(level.Name(from)), "to", level.Name(n.cfg.OldestLevel))
			n.calls.WakeSoon()
		}
	default:
		if record, due := l.Record(); due {
			_ = l.propose(record)
		}
	}
}

func (l *levels) propose(record wire.Levels) error {
	_, _, err := l.s.raft.Propose(l.s.n.now, wire.AppendLevels(nil, &record))
	if err == nil {
		l.OnProposed(record)
	}
	return err
}

// ofFounders is the level at which a new cluster begins. It has no release to go back to and no data to lose, so only
// a server that is known to run an earlier release lowers it.
func (l *levels) ofFounders() uint8 {
	lowest := l.s.n.cfg.Level
	for _, v := range l.s.config.Servers {
		id := string(v.ID)
		lowest = min(lowest, cmp.Or(l.LevelOf(id), l.s.n.roster.server(id).level, lowest))
	}
	return lowest
}

// refusal says why the log may not get an entry that needs a level; nil: it may.
func (l *levels) refusal(needs uint8) *wire.Response {
	if l.Permits(needs) {
		return nil
	}
	id, finish := l.Lacking(needs), runFinish(l.s.n.cfg.Datacenter)
	if id == "" {
		return needsUpgrade(fmt.Sprintf("this change needs the data format of %s, and the cluster keeps that of %s so "+
			"that you can roll back: to end the rollback, %s", level.Name(needs), level.Name(l.Allowed()), finish))
	}
	resp := tooOld(l.s.nameOf(raft.ID(id)), l.LevelOf(id))
	if needs > l.Allowed() {
		resp.Err += ", and then " + finish
	}
	return resp
}

// runFinish names the datacenter, because the request may have come from another one, and the step cannot be undone.
func runFinish(datacenter string) string {
	return `run "concord operator upgrade finish -datacenter=` + datacenter + `"`
}

// tooOld is the refusal of a change that a server with a level cannot apply. The level is 0 if it is unknown.
func tooOld(server string, has uint8) *wire.Response {
	if has == 0 {
		return needsUpgrade("the server " + server + " has not told its release, so it counts as an earlier release " +
			"that does not support this change: start or remove it, and upgrade all servers first")
	}
	return needsUpgrade("the server " + server + " runs an earlier release that does not support this change: " +
		"upgrade all servers first")
}

func needsUpgrade(why string) *wire.Response {
	return &wire.Response{Code: wire.Refused, Reason: wire.ReasonNeedsUpgrade, Err: why}
}

// confirmed lets a leader's procedure wait for a read of any key. A leader that is deposed, or that still applies the
// log, would otherwise promise a rollback that has ended.
func confirmed(p procedure) procedure {
	do := p.do
	p.do = func(s *server, c *call) {
		term, read := s.term, &wire.Read{Query: &catalog.KVGetQuery{Key: "any"}}
		s.n.start(&call{Req: &wire.Request{Trusted: true, Read: read}, Done: func(resp *wire.Response) {
			if resp.Code != wire.OK || !s.leadsIn(term) {
				s.n.calls.Retry(c)
				return
			}
			do(s, c)
		}})
	}
	return p
}

// upgradeStatus answers UpgradeStatus and UpgradeStatusHere.
func (s *server) upgradeStatus() *wire.Reply {
	l := s.levels
	u := &wire.Upgrade{Level: l.Allowed(), Newest: s.n.cfg.Level}
	for _, v := range s.config.Servers {
		has := l.LevelOf(string(v.ID))
		if has == 0 && l.Stored() >= u.Newest { // the record leaves out the servers that have the level of the data
			has = l.Stored()
		}
		u.Servers = append(u.Servers, wire.ServerLevel{ID: string(v.ID), Level: has})
	}
	return &wire.Reply{Upgrade: u}
}

// levelOfTag reads TagLevel.
func levelOfTag(tag string) uint8 {
	n, err := strconv.ParseUint(tag, 10, 8)
	if err != nil {
		return level.Oldest
	}
	return max(uint8(n), level.Oldest)
}
