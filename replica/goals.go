package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
)

// goals are the calls of Add, Remove and Transfer. The server asks for each again and again, until it sees the result.
type goals struct {
	open []goal
	due  time.Duration
}

type goal struct {
	call *protocol.Call
	// server is the one to add, to remove, or to lead. For a transfer to any voter, it is the leader to replace.
	server raft.ID
	begun  time.Duration
	peers  []addr // of the server to add
	why    string // it may take long
}

// named returns the members that a caller may mean by an address or an ID.
func (s *server) named(server addr) []raft.Server {
	if member, ok := s.members().Server(raft.ID(server)); ok {
		return []raft.Server{member}
	}
	// A follower's directory may have an address from a late message, so it counts only until the leader has one.
	members := slices.DeleteFunc(slices.Clone(s.members().Servers), func(member raft.Server) bool {
		return recordedAddress(member) != server
	})
	if len(members) > 0 {
		return members
	}
	return s.directory.at(s.members(), server)
}

// heard notes which server runs at an invited address. A member there may be its predecessor.
func (gs *goals) heard(c *control) {
	for i, g := range gs.open {
		if q := requestOf(g.call); q.kind == addRequest && q.address == c.sender {
			gs.open[i].server, gs.open[i].peers = c.From, c.Peers
		}
	}
}

// addGoal begins a call, when this server's committed log is at least as new as the call.
func (s *server) addGoal(c *protocol.Call) {
	q, config := requestOf(c), s.members()
	var member raft.Server
	members := s.named(q.address)
	if len(members) > 0 {
		member = members[0]
	}
	g, why := goal{call: c, server: member.ID, begun: s.now}, ""
	switch {
	case q.kind == addRequest && q.address == "":
		c.Refuse(errors.New("the address of the server to add is empty"))
	case q.kind == addRequest:
		if g.server = ""; q.address == s.env.Self {
			g.server = s.self.ID
		}
		why = fmt.Sprintf("%s is no voter yet: it must run with an empty folder under this very address, have this "+
			"cluster's name and no other cluster's Peers, and catch up", q.address)
	case q.kind == transferRequest && q.address == "" && config.Voters() == 1:
		c.Refuse(errors.New("there is no other voter to take over"))
	case q.kind == transferRequest && q.address == "":
		g.server, why = s.view.Leader, "no other voter responds and has caught up"
	case len(members) == 0:
		c.Refuse(fmt.Errorf("%w: %q: the voters are %v", ErrUnknownServer, q.address, s.directory.all(config, raft.Voter)))
	case len(members) > 1:
		c.Refuse(fmt.Errorf("the members %s and %s both have this address: pass one of these IDs", member.ID,
			members[1].ID))
	case q.kind == transferRequest && staysNonvoter(member.ID):
		c.Refuse(fmt.Errorf("%s is a Nonvoter, and cannot lead", q.address))
	case q.kind == transferRequest:
		why = fmt.Sprintf("%s must be a voter that responds and has caught up", q.address)
	case member.Suffrage == raft.Voter && config.Voters() == 1:
		c.Refuse(errors.New("the last voter cannot be removed"))
	default:
		why = "the removal waits for a quorum of the remaining voters or for a promotion, and may still take effect"
	}
	if why != "" {
		g.why = why
		s.goals.open, s.goals.due = append(s.goals.open, g), s.now
	}
}

func (s *server) pursueGoals() {
	gs := &s.goals
	gs.open = slices.DeleteFunc(gs.open, func(g goal) bool {
		if s.reached(g) {
			g.call.Respond(nil)
		}
		return abandoned(g.call)
	})
	if len(gs.open) == 0 {
		gs.due = protocol.Never
	}
	if s.now < gs.due {
		return
	}
	gs.due = s.now + 2*s.cfg.Raft.HeartbeatInterval
	for _, g := range gs.open {
		why := g.why
		if requestOf(g.call).kind == addRequest && s.stalls.backup.Stuck() { // the new server needs a snapshot
			why = backupStuck
		}
		explain(g.call, cmp.Or(s.whyOrdersWait(), why))
		s.ask(g)
	}
}

// whyOrdersWait is "" if the server knows of no obstacle to Add, Remove and Transfer.
func (s *server) whyOrdersWait() string {
	switch {
	case s.stalls.disk.Stuck():
		return diskStuck
	case s.transfers.installing || s.transfers.last != nil:
		return "this server lacks the log until its state machine has restored the leader's snapshot: call another server"
	case s.view.Leader == "":
		return s.whyNoLeader()
	}
	return ""
}

func (s *server) reached(g goal) bool {
	switch q := requestOf(g.call); {
	case q.kind == addRequest:
		// A voter that is down does not respond to the invitation.
		silent := g.server == "" && s.now-g.begun >= s.cfg.Raft.ElectionTimeout
		return slices.ContainsFunc(s.named(q.address), func(member raft.Server) bool {
			return (member.ID == g.server || silent) && (member.Suffrage == raft.Voter || staysNonvoter(member.ID))
		})
	case q.kind == removeRequest:
		_, member := s.members().Server(g.server)
		return !member
	case q.address == "":
		return s.view.Leader != "" && s.view.Leader != g.server
	default:
		return s.view.Leader == g.server
	}
}

func (s *server) ask(g goal) {
	q := requestOf(g.call)
	order := control{Type: removeControl, Server: g.server, Term: s.view.Term}
	if q.kind == transferRequest {
		if order.Type = transferControl; q.address == "" {
			order.Server = ""
		}
	}
	switch {
	case q.kind == addRequest:
		s.sendControl(q.address, control{Type: statusControl, Server: s.view.Leader, Knows: s.knownPeer(g)})
	case s.leads():
		s.onOrder(&order)
	case s.view.Leader != "":
		s.sendControl(s.directory.of(s.view.Leader), order)
	}
}

// knownPeer returns one of the other Peers of an invited server at which this cluster has or has had a member.
func (s *server) knownPeer(g goal) addr {
	for _, peer := range g.peers {
		removed := slices.ContainsFunc(s.backlog.removed, func(id raft.ID) bool { return firstAddress(id) == peer })
		if peer != requestOf(g.call).address && (removed || len(s.named(peer)) > 0) {
			return peer
		}
	}
	return ""
}

// removed responds to the calls that have asked to remove this server.
func (gs *goals) removed(self raft.ID) {
	for _, g := range gs.open {
		if requestOf(g.call).kind == removeRequest && g.server == self {
			g.call.Respond(nil)
		}
	}
}
