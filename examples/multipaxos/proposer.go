package multipaxos

import (
	"encoding/json"
	"errors"
	"slices"

	"concord/protocol"
	"concord/transport"
)

// maxBatch bounds the proposals in one accept, and maxOpen those that wait to be chosen.
const maxBatch, maxOpen = 256, 1 << 16

type proposer struct {
	seen    int // the highest ballot of any node
	elected int // the ballot with which it became the leader; 0: it sends no heartbeats
	ballot  int
	phase   int // of that ballot; 0: it is given up
	peers   map[protocol.Addr]*peer
	highest []proposal // in phase 1, for each open slot
}

// peer is what a proposer knows of an acceptor in one ballot.
type peer struct {
	promised       bool
	sent, accepted int  // all slots below these
	resent         bool // since the last heartbeat
}

func (n *node) follow() {
	n.elected, n.phase = 0, 0
	n.env.SetTimer(n.env.Rand.Duration(n.Election, n.Election+n.Spread))
}

// notice gives up a ballot that can no longer count on a majority.
func (n *node) notice(ballot int) {
	if ballot <= n.seen {
		return
	}
	if n.seen, n.phase = ballot, 0; n.StepDown && n.elected > 0 {
		n.follow()
	}
}

func (n *node) OnTimer() {
	if n.elected > 0 {
		n.heartbeat()
	} else {
		n.follow()
	}
	if n.phase == 0 {
		n.newBallot()
	}
	for _, to := range n.env.Peers {
		switch p := n.peers[to]; {
		case to == n.env.Self:
		case n.phase == 2: // the response shows whether a proposal was lost
			p.resent = false
			n.env.SendJSON(to, message{Type: "accept", Ballot: n.ballot, Slot: p.sent, Chosen: n.chosen})
		case !p.promised: // phase 1a; with the ballot on disk, a restart cannot use it again
			n.sendAfterSync(to, message{Type: "prepare", Ballot: n.ballot, Slot: n.chosen})
		}
	}
}

func (n *node) heartbeat() {
	n.env.SetTimer(n.Heartbeat)
	for _, to := range n.env.Peers {
		if to != n.env.Self {
			data, _ := json.Marshal(message{Type: "heartbeat", Ballot: n.elected}) // a message always has an encoding
			n.env.SendOn(transport.Urgent, to, data)
		}
	}
}

// newBallot takes one of this node's own: those with its place among the peers as the remainder.
func (n *node) newBallot() {
	size := len(n.env.Peers)
	n.ballot = (n.seen/size+1)*size + slices.Index(n.env.Peers, n.env.Self)
	n.seen, n.phase, n.highest, n.peers = n.ballot, 1, nil, map[protocol.Addr]*peer{}
	for _, addr := range n.env.Peers {
		n.peers[addr] = &peer{sent: n.chosen}
	}
	n.onProposer(n.env.Self, message{Type: "prepare", Ballot: n.ballot, Slot: n.chosen})
}

func (n *node) majority(has func(*peer) bool) bool {
	count := 0
	for _, p := range n.peers {
		if has(p) {
			count++
		}
	}
	return 2*count > len(n.peers)
}

func (n *node) onPromise(from protocol.Addr, m message) {
	if n.phase != 1 || m.Ballot != n.ballot {
		return
	}
	n.peers[from].promised, n.highest = true, grow(n.highest, len(m.Proposals))
	for i, p := range m.Proposals {
		if p.Ballot > n.highest[i].Ballot && (!n.bug || from == n.env.Self) { // this value may be chosen already
			n.highest[i] = p
		}
	}
	if !n.majority(func(p *peer) bool { return p.promised }) {
		return
	}
	if n.phase = 2; n.elected == 0 {
		n.elected = n.ballot
		n.heartbeat()
	}
	n.propose(n.chosen, n.highest...)
}

func (n *node) OnRequest(c *protocol.Call) {
	switch access, ok := protocol.ParseAccess(c.Request); {
	case !ok:
		c.Refuse(errors.New(`say "read KEY" or "write KEY VALUE"`))
	case n.phase != 2:
		c.Refuse(errors.New("this node is not the leader: try another"))
	case len(n.log)-n.chosen >= maxOpen:
		c.Refuse(errors.New("too many commands wait for a majority: retry later"))
	default:
		n.waiters[len(n.log)] = waiter{c, n.ballot}
		n.propose(len(n.log), proposal{Origin: n.ballot, Command: access.String()})
	}
}

// propose is phase 2a at the leader's own acceptor. The others get the proposals from its log.
func (n *node) propose(slot int, proposals ...proposal) {
	n.onProposer(n.env.Self, message{Type: "accept", Ballot: n.ballot, Slot: slot, Proposals: proposals, Chosen: n.chosen})
}

// replicate is phase 2a at the others. One that is behind gets the chosen values as proposals, too.
func (n *node) replicate() {
	for _, to := range n.env.Peers {
		for p := n.peers[to]; n.phase == 2 && to != n.env.Self && p.sent < len(n.log); {
			batch := n.log[p.sent:min(p.sent+maxBatch, len(n.log))]
			n.env.SendJSON(to, message{Type: "accept", Ballot: n.ballot, Slot: p.sent, Proposals: batch, Chosen: n.chosen})
			p.sent += len(batch)
		}
	}
}

func (n *node) onAccepted(from protocol.Addr, m message) {
	if n.phase != 2 || m.Ballot != n.ballot {
		return
	}
	p := n.peers[from]
	if p.accepted = max(p.accepted, m.Slot); m.Gap && !p.resent {
		p.sent, p.resent = m.Slot, true
	}
	for n.chosen < len(n.log) && n.majority(func(p *peer) bool { return p.accepted > n.chosen }) {
		n.learn(n.chosen + 1)
	}
}
