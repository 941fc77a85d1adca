package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
	raftquorum "concord/raft/quorum"
	"concord/swim"
	"concord/transport"
)

// This file keeps a server that leaves from taking the quorum with it.

// ErrVoteNeeded says that a server has not left, because the others would have no quorum then.
var ErrVoteNeeded = errors.New("the other servers need this one for their quorum")

// errNotRemoved is the result of a departure that is overdue.
var errNotRemoved = fmt.Errorf("%w, and no leader has removed it yet: start or reconnect them. It exits once it is "+
	"removed. If you stop it before, keep its data, and start it again", ErrVoteNeeded)

// RecheckServers precedes MayLeave, because a server may have died since its last checkup. It calls done when those that
// seemed alive have responded, or failed to.
func (n *Node) RecheckServers(done func()) {
	n.begin()
	pending := 1
	ended := func() {
		if pending--; pending == 0 {
			done()
		}
	}
	defer ended()
	if n.server == nil {
		return
	}
	for _, id := range n.server.config.VoterIDs() {
		if p := n.server.checkups.peers[id]; p != nil && !p.missed && n.server.remains(id) {
			pending++
			n.server.checkups.check(id, p, ended)
		}
	}
}

// MayLeave fails if the cluster works now, but would have no quorum after the removal of this server.
func (n *Node) MayLeave() error {
	s := n.server
	if s == nil || n.leave.phase != staying || !s.isVoter() {
		return nil
	}
	fit, unfit := s.stayingVoters(s.config)
	if fit > len(unfit) || len(unfit) == 0 || fit+1 < raftquorum.Size(s.config.Voters()) {
		return nil
	}
	return fmt.Errorf("%w: first repair or remove %s", ErrVoteNeeded, strings.Join(unfit, ", "))
}

// remains tells whether a server is another one, which does not leave.
func (s *server) remains(id raft.ID) bool {
	state := s.n.roster.server(string(id)).State
	return id != s.n.cfg.Raft.ID && state != swim.StateLeaving && state != swim.StateLeft && !s.checkups.of(id).left
}

// stayingVoters counts the remaining voters that can acknowledge an entry, and names those that cannot.
func (s *server) stayingVoters(config raft.Configuration) (fit int, unfit []string) {
	for _, id := range config.VoterIDs() {
		switch p := s.checkups.of(id); {
		case !s.remains(id):
		case p.missed && !s.onlyLeaderReaches(id) || p.condition.DiskWait >= s.maxSilence():
			unfit = append(unfit, s.nameOf(id))
		default:
			fit++
		}
	}
	return fit, unfit
}

// onlyLeaderReaches tells whether a server that does not respond to this one works all the same. If it had died when it
// fell silent here, the leader would have reported that by now.
func (s *server) onlyLeaderReaches(id raft.ID) bool {
	leader := s.checkups.of(s.leader)
	return !leader.missed && leader.fresh > s.checkups.of(id).heard+forward.MaxAge+checkupInterval &&
		!slices.Contains(leader.condition.Unreachable, string(id))
}

// isNeeded tells whether servers that remain would lose their quorum, now or for good, if this one exited.
func (s *server) isNeeded() bool {
	config := s.raft.Status().Config
	// A leader whose disk is stuck would forget the removal in a restart.
	remover := s.n.leave.remover
	removed := remover != "" && s.checkups.of(remover).condition.DiskWait < s.maxSilence()
	if removed || !config.HasVoter(s.n.cfg.Raft.ID) {
		return false
	}
	fit, unfit := s.stayingVoters(config)
	if fit+len(unfit) == 0 { // a nonvoter needs a leader to get its vote
		return slices.ContainsFunc(config.Servers, func(v raft.Server) bool {
			return s.remains(v.ID) && !s.gossipMisses(v.ID) && !s.checkups.of(v.ID).missed && s.maySucceed(config, v.ID)
		})
	}
	size := raftquorum.Size(config.Voters())
	gone := func(id raft.ID) bool { return !s.remains(id) && s.checkups.of(id).missed }
	if len(slices.DeleteFunc(config.VoterIDs(), gone)) < size { // only a recovery helps, and that needs all stopped
		return false
	}
	return fit+len(unfit) < size || fit+1 == size
}

// askIfRemoved asks the other servers for their configuration, because a leader sends no entry to the server that it
// removes.
func (s *server) askIfRemoved() {
	n := s.n
	for _, v := range s.config.Servers {
		addr := s.addrs[v.ID]
		if v.ID == n.cfg.Raft.ID || addr == "" {
			continue
		}
		n.askAt(addr, &wire.Peers{}, checkupInterval, func(resp *wire.Response) {
			if resp.Reply != nil && s.isRemovedBy(addr, resp.Reply.Servers) {
				n.leave.remover = v.ID
			}
		})
	}
}

// isRemovedBy tells whether a server leads a configuration without this one.
func (s *server) isRemovedBy(addr transport.Addr, peers []wire.RaftServer) bool {
	return slices.ContainsFunc(peers, func(v wire.RaftServer) bool { return v.Leader && v.Address == string(addr) }) &&
		!slices.ContainsFunc(peers, func(v wire.RaftServer) bool { return v.Address == string(s.n.cfg.RPCAddr) })
}
