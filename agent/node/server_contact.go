package node

import (
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
)

// leaderContact notices when a follower is cut off from its leader. Its calls then take a detour through another
// server, or are redirected (package forward).
type leaderContact struct {
	timer
	s     *server
	heard time.Duration // when the leader was last heard

	// After a pause of the leader that ended by itself, longer ones are tolerated for a while.
	tolerated, tolerantUntil time.Duration
}

// tolerance is for how long one pause of the leader is remembered.
const tolerance = 30 * time.Second

func newLeaderContact(s *server) *leaderContact {
	d := &leaderContact{s: s}
	d.follow()
	return d
}

// silence is for how long a follower hears nothing of the leader before it counts as cut off.
func (d *leaderContact) silence() time.Duration {
	usual := max(forward.AttemptTimeout, 4*d.s.n.cfg.Raft.HeartbeatInterval)
	if d.heard < d.tolerantUntil {
		return max(usual, d.tolerated)
	}
	return usual
}

// heardAgain notes a message of a leader that this server knew before. A congested leader is heard in bursts. If each
// pause took back the reads that wait for it, none would complete.
func (d *leaderContact) heardAgain() {
	n := d.s.n
	pause, slow := n.now-d.heard, d.cutOff()
	if d.heardLeader(); slow && pause < n.cfg.Raft.ElectionTimeout {
		d.tolerated, d.tolerantUntil = min(2*pause, n.cfg.Raft.ElectionTimeout), n.now+tolerance
	}
}

func (d *leaderContact) cutOff() bool { return !d.s.leads() && d.s.n.now-d.heard >= d.silence() }

func (d *leaderContact) lead(leadership) { d.at = never }
func (d *leaderContact) follow()         { d.heard, d.at = d.s.n.now, d.s.n.now+d.silence() }

// heardLeader notes a message of the leader.
func (d *leaderContact) heardLeader() {
	if d.cutOff() {
		d.s.n.calls.OnLeaderBack()
		d.follow()
	}
	d.heard = d.s.n.now
}

// tick takes back what waits for a leader that has fallen silent.
func (d *leaderContact) tick() {
	s := d.s
	if d.at = d.heard + d.silence(); d.at > s.n.now {
		return
	}
	if d.at = never; d.cutOff() {
		s.reads.reroute()
		s.n.calls.OnCutOff(s.addrs[s.leader])
	}
}

// whoAreYou responds with this server's name and cluster, whether it hears the leader, and the age of its state.
func (s *server) whoAreYou(c *call, p *wire.WhoAreYou) {
	ages := s.n.calls.WaitingAges(p.Waiting[:min(len(p.Waiting), maxWaiting)], c.Req.Forwarded)
	var condition *wire.Condition
	conn := c.Origin.Conn
	if len(p.Waiting) == 0 { // the many probes of readers do not need it
		condition, conn = s.condition(), 0
	}
	s.n.calls.Respond(c, &wire.Response{KnownLeader: s.hasLeader(), LastContact: s.stateAge(),
		Reply: &wire.Reply{Servers: []wire.RaftServer{{ID: s.n.cfg.ID, Node: s.n.cfg.Name}},
			Cluster: string(s.n.Cluster()), Level: s.n.cfg.Level, Left: s.n.lan.left, Ages: ages, Conn: conn,
			Condition: condition, Writes: s.n.calls.UnderWay(p.Writes), Exposed: s.n.cfg.Exposed}})
	s.checkups.ask(raft.ID(p.AskBack))
}

// maxWaiting bounds the datacenters in one probe, which needs no token.
const maxWaiting = 1024

// standsForReads tells whether a request is a probe that must fare as the reads of its sender do. It takes their
// connection, and a server of another cluster refuses it.
func standsForReads(req *wire.Request) bool {
	p, is := req.Procedure.(*wire.WhoAreYou)
	return is && len(p.Waiting) > 0
}

// hasLeader tells whether this server leads, or hears a leader.
func (s *server) hasLeader() bool { return s.leaderAddr() != "" && !s.contact.cutOff() }
