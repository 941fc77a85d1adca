package identityworld

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/internal/tick"
	"concord/sim/explore"
	"concord/swim"
)

// agent drives one identity.Agent, and is its host. It panics if that breaks a rule.
type agent struct {
	world *world
	name  string
	core  *identity.Agent // nil: it is down
	now   time.Duration
	disk  string
	sent  []explore.Message

	leaderLost time.Duration // when it last had a leader; tick.Never: it has one; negative: never since its start
	failed     bool          // gossip has declared the old servers failed

	// What the rules need to know, kept apart from the core.
	ledBeside bool          // its cluster had a leader when it met the other one
	lastLed   time.Duration // when an old server last responded with a leader; negative: never
	lastHeard time.Duration // when one last responded at all
	moves     int
	fenced    bool
}

// response is the body of one to Ask.
type response struct {
	cluster   clusterid.ID
	hasLeader bool
}

const long = -time.Hour

func (a *agent) start() {
	saved, _ := identity.Parse([]byte(a.disk)) // the core has written it
	cfg, logged := identity.Config{Name: a.name, Server: a.name != client}, a.world.server(a.name).Cluster
	if a.name == client {
		cfg.RetryJoin = []string{"servers"}
	}
	var err error
	if a.core, err = identity.New(cfg, saved, logged, a, a.now); (err != nil) != a.fenced {
		panic(explore.Violation(fmt.Sprintf("Fencing Lasts: %s starts with the error %v", a.name, err)))
	}
	if a.leaderLost, a.lastLed, a.lastHeard = long, long, long; a.core != nil {
		a.core.Named = a.world.retryJoin
		a.core.OnServers(a.now, false)
	}
}

// Command carries out one of the moves in scenarios.go.
func (a *agent) Command(line string) []explore.Message {
	a.sent = nil
	switch verb := strings.Fields(line)[0]; {
	case verb == "restart":
		a.start()
	case a.core == nil:
	case verb == "stop":
		a.core = nil
	case verb == "elect" && !a.core.Abstains():
		a.leaderLost = tick.Never
	case verb == "depose":
		a.leaderLost = min(a.leaderLost, a.now)
	case verb == "fail":
		a.failed = true
		a.core.OnServers(a.now, false)
	case verb == "hear": // gossip reaches only its own pool
		if other := a.world.server(successor); other.Cluster.Root() == a.core.Pool.Root() && a.core.Cluster == old {
			a.core.OnClaim(a.now, other)
		}
	case verb == "seek":
		for _, at := range a.world.retryJoin {
			a.Contact(at)
		}
	case verb == "wait":
		a.pass(identity.AskTimeout)
	case verb == "sleep":
		a.pass(identity.Patience + identity.AskTimeout)
	}
	return a.take()
}

func (a *agent) pass(d time.Duration) {
	end := a.now + d
	for a.core != nil && a.core.NextDeadline() <= end {
		a.now = a.core.NextDeadline()
		a.core.Tick(a.now)
	}
	a.now = end
}

// Receive takes a request or a push/pull, or the response to one.
func (a *agent) Receive(m explore.Message) []explore.Message {
	if a.core == nil {
		return nil
	}
	from := a.world.server(m.From)
	switch m.Type {
	case "Ask":
		a.send(m.From, "Response", response{a.core.Cluster, a.leaderLost == tick.Never})
	case "Contact":
		a.send(m.From, "Reply", nil)
	case "Response":
		r := m.Body.(response)
		if r.cluster == old {
			if a.lastHeard = a.now; r.hasLeader {
				a.lastLed = a.now
			}
		}
		a.ledBeside = a.ledBeside || r.cluster != old && a.leaderLost == tick.Never
		a.core.OnResponse(a.now, from, r.cluster, r.hasLeader)
	case "Reply":
		if from.Via = from.Gossip; from.Cluster == a.core.Cluster {
			a.core.OnOwnReply(from.Via)
		} else if !a.core.OnReply(a.now, from, from.Cluster) {
			a.core.OnClaim(a.now, from)
		}
	}
	return a.take()
}

// View is the agent's cluster. The rules are checked where the core acts.
func (a *agent) View() any {
	if a.core == nil {
		return clusterid.ID("")
	}
	return a.core.Cluster
}

// send drops the repetitions within one input, which the search would only multiply.
func (a *agent) send(to, kind string, body any) {
	if m := (explore.Message{From: a.name, To: to, Type: kind, Body: body}); !slices.Contains(a.sent, m) {
		a.sent = append(a.sent, m)
	}
}

func (a *agent) take() []explore.Message {
	sent := a.sent
	a.sent = nil
	return sent
}

func (a *agent) Servers() (all []identity.Server) {
	for _, name := range a.world.servers {
		s := a.world.server(name)
		if a.failed && s.Cluster == old {
			s.State = swim.StateDead
		}
		if s.Cluster == a.core.Cluster {
			all = append(all, s)
		}
	}
	return all
}

func (a *agent) Leaderless() time.Duration {
	if a.leaderLost == tick.Never {
		return 0
	}
	return max(1, a.now-a.leaderLost)
}

func (a *agent) Ask(s identity.Server)     { a.send(s.ID, "Ask", nil) }
func (a *agent) Contact(at netip.AddrPort) { a.send(names[at.Port()], "Contact", nil) }
func (a *agent) Expel(netip.AddrPort)      {}
func (a *agent) Changed(bool)              {}
func (a *agent) Met(identity.Other)        {}
func (a *agent) Save(text []byte)          { a.disk = string(text) }

func (a *agent) Moved(clusterid.ID, identity.Server, string) {
	a.moves++
	w := a.world
	switch {
	case a.name != client || !w.follows:
		panic(explore.Violation("No Stranger: " + a.name + " moves to a cluster that does not replace its own"))
	case a.moves > 1:
		panic(explore.Violation("No Way Back: the client agent moves twice"))
	case w.edited:
	case a.now-a.lastLed < identity.AskTimeout || !w.recovered() && a.now-a.lastHeard < identity.Patience:
		panic(explore.Violation("Stays While It Works: the client agent leaves a cluster that has just responded"))
	}
}

func (a *agent) Stop(error, identity.Server) {
	switch {
	case a.name == successor || !a.world.recovered():
		panic(explore.Violation("Only a Recovery Fences: " + a.name + " stops"))
	case a.ledBeside || a.Leaderless() < identity.Patience || a.now-a.lastLed < identity.AskTimeout:
		panic(explore.Violation("No Leader Yields: " + a.name + " stops, although its cluster has a leader, or had one beside the other"))
	}
	a.fenced = true
}
