// Package pigpaxos is the second phase of PigPaxos (Charapko, Ailijiang and Demirbas, SIGMOD 2021), for one register. The
// requests "write VALUE" and "read" both take a slot, and nothing is batched.
//
// The leader of Paxos handles two messages for each follower. Here it divides the followers into groups, and sends each
// proposal to one relay in each group. The relay passes the proposal on, and returns its group's votes in one message. The
// leader draws new relays for each slot, which spreads their work.
//
// The first node always leads, so there are no ballots, and nothing commits while that node is down. Package multipaxos has
// the first phase and an election.
package pigpaxos

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// Config chooses a variant.
type Config struct {
	// Groups is the number of relay groups. With 0, each follower is a group of its own, which is plain Paxos.
	Groups int `about:"relay groups; none: the leader sends to each follower itself, as in Paxos"`
	// FixedRelays makes the first node of each group its only relay.
	FixedRelays bool `about:"the first node of each group is its only relay"`
}

// patience is the time after which a relay returns the votes that it has, and the leader draws other relays.
const patience = 200 * time.Millisecond

// proposal has the register's value after its slot. So a vote for a slot covers all earlier slots, and a node needs no log.
type proposal struct {
	Slot  int
	Value string `json:",omitempty"`
}

type message struct {
	Type string
	proposal
	Voters []protocol.Addr `json:",omitempty"`
}

// waiter is a client whose response is due when its slot is chosen.
type waiter struct {
	call     *protocol.Call
	slot     int
	response string
}

type node struct {
	Config
	env      *protocol.Env
	groups   [][]protocol.Addr
	group    []protocol.Addr // this follower's own
	accepted proposal        // saved

	votes   map[protocol.Addr]int // at the leader: the highest slot of each node
	waiters []waiter
	rounds  []message // at a relay: the votes that it collects, the oldest slot first
	overdue int       // the slot that was the newest at the last timer
}

// Start is a protocol.Protocol.
func (c Config) Start(env *protocol.Env) (protocol.Node, error) {
	followers := env.Peers[1:]
	if c.Groups == 0 {
		c.Groups = len(followers)
	} else if c.Groups < 0 || c.Groups > len(followers) {
		return nil, fmt.Errorf("pigpaxos: %d followers make at most %[1]d groups, not %d", len(followers), c.Groups)
	}
	n := &node{Config: c, env: env, groups: make([][]protocol.Addr, c.Groups), votes: map[protocol.Addr]int{}}
	for i, follower := range followers {
		n.groups[i%c.Groups] = append(n.groups[i%c.Groups], follower)
	}
	if i := slices.Index(followers, env.Self); i >= 0 {
		n.group = n.groups[i%c.Groups]
	}
	env.SetTimer(patience)
	return n, env.Load(&n.accepted)
}

// Role implements protocol.Specialist.
func (n *node) Role() protocol.Role {
	switch {
	case n.group == nil:
		return protocol.Role{Name: "leader", Reads: true, Writes: true}
	case n.FixedRelays && n.group[0] == n.env.Self:
		return protocol.Role{Name: "relay"}
	}
	return protocol.Role{Name: "follower"}
}

func (n *node) OnRequest(c *protocol.Call) {
	if n.group != nil {
		c.Refuse(errors.New("ask the leader"))
		return
	}
	next, response := proposal{n.accepted.Slot + 1, n.accepted.Value}, n.accepted.Value
	if value, writes := strings.CutPrefix(c.Request.(string), "write "); writes {
		next.Value, response = value, "ok"
	}
	n.accept(next)
	n.waiters = append(n.waiters, waiter{c, next.Slot, response})
	n.propose()
	n.count(next.Slot, n.env.Self)
}

func (n *node) accept(p proposal) {
	if p.Slot > n.accepted.Slot {
		n.accepted = p
		n.env.Save(p)
	}
}

func (n *node) propose() {
	for _, group := range n.groups {
		relay := group[0]
		if !n.FixedRelays {
			relay = group[n.env.Rand.IntN(len(group))]
		}
		n.env.SendJSON(relay, message{Type: "relay", proposal: n.accepted})
	}
}

// count notes votes at the leader, and responds for each slot that a majority has.
func (n *node) count(slot int, voters ...protocol.Addr) {
	for _, voter := range voters {
		n.votes[voter] = max(n.votes[voter], slot)
	}
	for ; len(n.waiters) > 0; n.waiters = n.waiters[1:] {
		w, yes := n.waiters[0], 0
		for _, slot := range n.votes {
			if slot >= w.slot {
				yes++
			}
		}
		if 2*yes <= len(n.env.Peers) {
			return
		}
		w.call.Respond(w.response)
	}
}

func (n *node) OnMessage(from protocol.Addr, data []byte) {
	var m message
	if json.Unmarshal(data, &m) != nil {
		return
	}
	switch m.Type {
	case "relay":
		n.accept(m.proposal)
		for _, to := range n.group {
			if to != n.env.Self {
				n.env.SendJSON(to, message{Type: "accept", proposal: m.proposal})
			}
		}
		n.rounds = append(n.rounds, message{Type: "votes", proposal: proposal{Slot: m.Slot}})
		n.collect(m.Slot, n.env.Self)
	case "accept":
		n.accept(m.proposal)
		n.env.SendJSON(from, message{Type: "accepted", proposal: proposal{Slot: m.Slot}})
	case "accepted":
		n.collect(m.Slot, from)
	case "votes":
		n.count(m.Slot, m.Voters...)
	}
}

// collect notes a vote at a relay, and returns the votes for that slot when the whole group has voted.
func (n *node) collect(slot int, voter protocol.Addr) {
	i := slices.IndexFunc(n.rounds, func(r message) bool { return r.Slot == slot && !slices.Contains(r.Voters, voter) })
	if i < 0 {
		return
	}
	if n.rounds[i].Voters = append(n.rounds[i].Voters, voter); len(n.rounds[i].Voters) == len(n.group) {
		n.env.SendJSON(n.env.Peers[0], n.rounds[i])
		n.rounds = slices.Delete(n.rounds, i, i+1)
	}
}

func (n *node) OnTimer() {
	for ; len(n.rounds) > 0 && n.rounds[0].Slot <= n.overdue; n.rounds = n.rounds[1:] {
		n.env.SendJSON(n.env.Peers[0], n.rounds[0])
	}
	if len(n.waiters) > 0 && n.waiters[0].slot <= n.overdue {
		n.propose()
	}
	n.overdue = n.accepted.Slot
	n.env.SetTimer(patience)
}
