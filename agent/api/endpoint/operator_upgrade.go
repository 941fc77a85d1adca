package endpoint

import (
	"cmp"
	"slices"
	"strings"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft/autopilot"
)

// The values of Upgrade.Phase.
const (
	PhaseUnknown   = "unknown"
	PhaseUpgrading = "upgrading"
	PhaseReady     = "ready"
	PhaseFinished  = "finished"
)

// Upgrade tells how far the upgrade of a datacenter is.
type Upgrade struct {
	Datacenter string // The datacenter that is described.
	// `upgrading`: some server is not known to run the release in `Target`. `ready`: all do, and the upgrade can be
	// finished. `finished`: the data has that release's format. `unknown`: no server has told the format.
	Phase      string
	Format     string // The first release with the cluster's data format, such as `concord.7`. Empty if it is unknown.
	Target     string // The newest release of a server. Empty if the phase is unknown.
	RollbackTo string // The earliest release that a server can go back to. Empty if there is nothing to finish.
	FromLeader bool   // The leader has told the format. Another server's knowledge may be out of date.

	Servers  []AgentRelease // The servers of the Raft configuration.
	NotAdded []AgentRelease // The live servers that are not in it. Empty for another datacenter.
	Clients  []AgentRelease // The client agents that have not left. Empty for another datacenter.
}

// AgentRelease is the release that an agent runs, or that it ran last.
type AgentRelease struct {
	Name    string // The node name, or the ID of a server that gossip does not know.
	ID      string // The node ID.
	Status  string // `alive`, `leaving`, `left`, `failed` or `unknown`.
	Release string // Such as `concord.8`, or `Consul` for Consul's own agents. Empty if it is unknown.
	Version string // Such as `1.22.0+concord.8`. Empty if it is unknown.
}

// Before tells whether the agent is known to run an earlier release of Concord than the named one.
func (a AgentRelease) Before(release string) bool { return level.Before(a.Release, release) }

// FinishedUpgrade is the result of finishing an upgrade.
type FinishedUpgrade struct {
	Upgrade
	FormerFormat string // The format before this request. It equals `Format` if there was nothing to finish.
}

func readUpgrade(q *request) (any, error) {
	config, err := q.procedure(&wire.RaftConfigurationHere{})
	if err != nil {
		return nil, err
	}
	levels, fromLeader, err := q.levels(q.asksLeader(config.Servers))
	if err != nil {
		return nil, err
	}
	u, err := q.describeUpgrade(config.Servers, levels, fromLeader)
	if q.has("servers-only") {
		u.Clients = []AgentRelease{}
	}
	return u, err
}

// asksLeader tells whether there is a leader to ask. Without one, a call would wait for an election.
func (q *request) asksLeader(config []wire.RaftServer) bool {
	return q.call.Consistency != wire.Stale &&
		slices.ContainsFunc(config, func(s wire.RaftServer) bool { return s.Leader })
}

// levels asks the leader, if there is one, and else any server. It returns nil if none can tell.
func (q *request) levels(led bool) (_ *wire.Upgrade, fromLeader bool, _ error) {
	if led {
		switch resp := q.call.Send(&wire.Request{Procedure: &wire.UpgradeStatus{}}); resp.Code {
		case wire.OK:
			return resp.Reply.Upgrade, true, nil
		case wire.Denied, wire.Busy:
			return nil, false, call.ErrorOf(resp)
		}
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.UpgradeStatusHere{}})
	if err := call.ErrorOf(resp); err != nil || len(resp.Reply.Upgrade.Servers) == 0 { // there is no cluster yet
		return nil, false, err
	}
	return resp.Reply.Upgrade, false, nil
}

func finishUpgrade(q *request) (any, error) {
	before := q.call.Send(&wire.Request{Procedure: &wire.UpgradeStatus{}})
	if c := before.Code; c != wire.OK && c != wire.Refused && c != wire.Denied { // the next call explains these better
		return nil, call.ErrorOf(before)
	}
	after, err := q.procedure(&wire.FinishUpgrade{})
	if err != nil {
		return nil, err
	}
	var out FinishedUpgrade
	if before.Code == wire.OK {
		out.FormerFormat = level.Name(before.Reply.Upgrade.Level)
	}
	config, err := q.procedure(&wire.RaftConfigurationHere{})
	if err == nil {
		out.Upgrade, err = q.describeUpgrade(config.Servers, after.Upgrade, true)
	}
	if err != nil { // its own status and text would say that nothing was applied
		q.api.log.Warn("http: failed to describe the finished upgrade", "error", err)
		return nil, serverError("the write was applied, but the status of the upgrade cannot be read")
	}
	return out, nil
}

// describeUpgrade merges what Raft and gossip know. The levels are nil if no server has told them.
func (q *request) describeUpgrade(config []wire.RaftServer, levels *wire.Upgrade, fromLeader bool) (Upgrade, error) {
	u := Upgrade{Datacenter: q.call.Datacenter(), Phase: PhaseUnknown, FromLeader: fromLeader,
		Servers:  []AgentRelease{},
		NotAdded: []AgentRelease{}, Clients: []AgentRelease{}}
	for _, s := range config {
		u.Servers = append(u.Servers, AgentRelease{Name: s.Node, ID: s.ID, Status: "unknown"})
	}
	if q.call.RemoteDC == "" {
		members, partial, err := q.agent().Members(q.ctx(), false)
		if err != nil {
			return u, err
		}
		q.call.Meta.NoteFiltered(partial)
		u.addMembers(members)
	}
	// The leader's gossip has the servers of another datacenter, and those that the token may not read as nodes.
	if q.asksLeader(config) && slices.ContainsFunc(u.Servers, func(s AgentRelease) bool { return s.Version == "" }) {
		if r, err := q.procedure(&wire.AutopilotHealth{}); err == nil && r.Health != nil { // the rest is of use without it
			u.addHealth(r.Health)
		}
	}
	if levels != nil {
		u.addLevels(levels)
	}
	slices.SortFunc(u.Servers, func(a, b AgentRelease) int { return strings.Compare(a.Name, b.Name) })
	return u, nil
}

// server finds one of the Raft configuration, or returns nil.
func (u *Upgrade) server(id string) *AgentRelease {
	if i := slices.IndexFunc(u.Servers, func(s AgentRelease) bool { return s.ID == id }); i >= 0 {
		return &u.Servers[i]
	}
	return nil
}

func (u *Upgrade) addMembers(members []Member) {
	for _, m := range members {
		a := AgentRelease{Name: m.Name, ID: m.Tags["id"], Status: memberStates[m.Status]}
		a.Version, _, _ = strings.Cut(m.Tags["build"], ":")
		if a.Release = releaseIn(a.Version); m.Tags["agent"] == "consul" {
			a.Release = "Consul"
		}
		switch s := u.server(a.ID); {
		case m.Tags["role"] != "consul":
			if m.Status != MemberLeft {
				u.Clients = append(u.Clients, a)
			}
		case s != nil:
			if s.Status != "alive" { // a renamed server is a member under its former name, too
				*s = a
			}
		case m.Status == MemberAlive:
			u.NotAdded = append(u.NotAdded, a)
		}
	}
}

func (u *Upgrade) addHealth(health *autopilot.Health) {
	for _, h := range health.Servers {
		if s := u.server(h.ID); s != nil && s.Version == "" && h.Version != "" {
			s.Status, s.Version, s.Release = h.SerfStatus, h.Version, releaseIn(h.Version)
		}
	}
}

// addLevels takes the servers' releases from Raft, and sets the phase. A follower seldom hears other followers, so
// gossip knows live servers better than it does.
func (u *Upgrade) addLevels(levels *wire.Upgrade) {
	newest := levels.Newest
	for _, told := range levels.Servers {
		s, name := u.server(told.ID), level.Name(told.Level)
		if s == nil || told.Level == 0 || !u.FromLeader && s.Status == "alive" && s.Release != "" {
			continue
		}
		// Only gossip has the name of a later release, and tells apart those that share a level.
		if has := level.Named(s.Release); has == told.Level || has == 0 && told.Level >= level.Newest {
			name = cmp.Or(s.Release, name)
		}
		if name != s.Release {
			s.Release, s.Version = name, ""
		}
		if told.Level > newest {
			newest, u.Target = told.Level, name
		}
	}
	u.Format, u.Target, u.Phase = level.Name(levels.Level), cmp.Or(u.Target, level.Name(newest)), PhaseFinished
	for _, s := range u.Servers {
		if level.Named(s.Release) == newest && level.Before(u.Target, s.Release) {
			u.Target = s.Release
		}
	}
	if levels.Level < newest {
		u.RollbackTo, u.Phase = u.Format, PhaseReady
	}
	if len(u.Behind()) > 0 {
		u.Phase = PhaseUpgrading
	}
}

// Behind returns the servers that are still to be upgraded to the Target.
func (u *Upgrade) Behind() []AgentRelease {
	return slices.DeleteFunc(slices.Clone(u.Servers), func(s AgentRelease) bool {
		if has := level.Named(s.Release); u.RollbackTo == "" || has != 0 && has == level.Named(u.Target) {
			return s.Version == "" || !s.Before(u.Target) // It has the format, so only its version can tell.
		}
		return s.Release == u.Target
	})
}

// releaseIn is the name of the release in a version such as "1.22.0+concord.8".
func releaseIn(version string) string {
	_, release, _ := strings.Cut(version, "+")
	return release
}
