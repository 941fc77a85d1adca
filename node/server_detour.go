package node

import (
	"strings"
	"time"

	"concord/raft"
	"concord/transport"
	"concord/wire"
)

// detour is the way to the leader of a server that is cut off from it: through another server. It is for the calls of
// this machine's own clients. Other agents are told to ask the next server themselves.
type detour struct {
	timer
	s     *server
	heard time.Duration  // when the leader was, last
	via   transport.Addr // a server that said it hears the leader
	until time.Duration  // how long that counts
	ask   time.Duration  // when to ask the servers again

	// After a pause of the leader that ended by itself, longer ones are tolerated for a while.
	tolerated, tolerantUntil time.Duration
}

// tolerance is for how long one pause of the leader counts.
const tolerance = 30 * time.Second

func newDetour(s *server) *detour {
	d := &detour{s: s}
	d.follow()
	return d
}

// silence is for how long a follower hears nothing of the leader before it counts as cut off.
func (d *detour) silence() time.Duration {
	usual := max(patience, 4*d.s.n.cfg.Raft.HeartbeatInterval)
	if d.heard < d.tolerantUntil {
		return max(usual, d.tolerated)
	}
	return usual
}

// heardAgain notes a message of a leader that this server knew before. A congested leader is heard in bursts. If each
// pause took the reads back that wait for it, none would end.
func (d *detour) heardAgain() {
	n := d.s.n
	pause, slow := n.now-d.heard, d.cutOff()
	if d.heardLeader(); slow && pause < n.cfg.Raft.ElectionTimeout {
		d.tolerated, d.tolerantUntil = min(2*pause, n.cfg.Raft.ElectionTimeout), n.now+tolerance
	}
}

func (d *detour) cutOff() bool { return !d.s.leads() && d.s.n.now-d.heard >= d.silence() }

func (d *detour) lead(leadership) { d.at = never }
func (d *detour) follow()         { d.heard, d.at = d.s.n.now, d.s.n.now+d.silence() }

// heardLeader notes a message of the leader.
func (d *detour) heardLeader() {
	if d.cutOff() {
		d.via, d.s.n.calls.retry = "", d.s.n.now
		d.follow()
	}
	d.heard = d.s.n.now
}

// tick takes back what waits for a leader that has fallen silent. Blocking reads stay until the connection breaks.
func (d *detour) tick() {
	s := d.s
	if d.at = d.heard + d.silence(); d.at > s.n.now {
		return
	}
	if d.at = never; d.cutOff() {
		s.reads.reroute()
		s.n.recall(func(c *call) bool { return c.target == s.addrs[s.leader] && c.blocked == 0 && c.hold != 0 })
		s.n.calls.retry = s.n.now
	}
}

// target is the server that gets a call for the leader; "": there is none now.
func (d *detour) target(c *call) transport.Addr {
	s, n := d.s, d.s.n
	if !d.cutOff() {
		return s.leaderAddr()
	}
	if c.relayed || c.req.Once() && !c.write.HasID() {
		return ""
	}
	if n.now >= d.ask {
		d.ask = n.now + promptly
		for _, id := range d.peers() {
			if addr := s.addrs[id]; id != n.cfg.Raft.ID && addr != "" {
				n.askAt(addr, &wire.WhoAreYou{}, 2*promptly, d.onSign)
			}
		}
	}
	if d.via == "" || n.now >= d.until {
		n.calls.retry = min(n.calls.retry, d.ask)
		return ""
	}
	return d.via
}

// peers are the servers of the configuration. If the first leader never reached this server, they are those that it
// promised to form a cluster with.
func (d *detour) peers() (ids []raft.ID) {
	for _, v := range d.s.config.Servers {
		ids = append(ids, v.ID)
	}
	if len(ids) == 0 {
		for id := range strings.SplitSeq(d.s.bootstrap.promise, ",") {
			ids = append(ids, raft.ID(id))
		}
	}
	return ids
}

func (d *detour) onSign(resp *wire.Response) {
	n, from := d.s.n, transport.Addr(resp.From)
	if !resp.KnownLeader || !d.cutOff() {
		return
	}
	if d.via == "" || n.now >= d.until {
		d.via, n.calls.retry = from, n.now
	}
	if d.via == from {
		d.until = n.now + 3*promptly
	}
}

// whoAreYou answers with this server's name and cluster, and whether it hears the leader.
func (s *server) whoAreYou(c *call, _ *wire.WhoAreYou) {
	s.n.answer(c, &wire.Response{KnownLeader: s.leaderAddr() != "" && !s.detour.cutOff(),
		Reply: &wire.Reply{Servers: []wire.RaftServer{{ID: s.n.cfg.ID, Node: s.n.cfg.Name}},
			Cluster: string(s.n.identity.Cluster)}})
}
