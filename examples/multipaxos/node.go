// Package multipaxos is Multi-Paxos with a stable leader (Lamport, "Paxos Made Simple", section 3). It replicates
// keys with values. Each protocol.Access, whether a write or a read, takes a slot of the log. It never compacts that log.
//
// Each node is a proposer, an acceptor and a learner. A leader runs phase 1 once for all open slots, and then only
// phase 2. The papers leave the election open. Here a node campaigns when it gets no heartbeats, and sends them once it
// has finished phase 1.
package multipaxos

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"concord/protocol"
)

// Config chooses a variant.
type Config struct {
	protocol.Timeouts
	// StepDown makes a leader a follower when it learns of a higher ballot. Otherwise it tries a still higher one, like
	// the president in "The Part-Time Parliament", until it gets the heartbeat of a later leader.
	StepDown bool `about:"a leader that learns of a higher ballot follows; off: it tries a still higher ballot"`

	bug bool // a new leader keeps the values in its own log, whatever other acceptors have accepted
}

// proposal is a value for a slot. Without a command, it fills a gap.
type proposal struct {
	Ballot  int    // 0: the slot is empty
	Origin  int    `json:",omitempty"` // the first ballot with this value, which tells equal commands apart
	Command string `json:",omitempty"`
}

type message struct {
	Type   string
	Ballot int
	// Slot is that of the first proposal, or the first that a prepare asks for. "accepted" covers all slots below it.
	Slot      int        `json:",omitempty"`
	Proposals []proposal `json:",omitempty"`
	Chosen    int        `json:",omitempty"` // all slots below it are chosen
	Gap       bool       `json:",omitempty"` // the acceptor has missed a proposal
}

// waiter is a client whose command is proposed.
type waiter struct {
	call   *protocol.Call
	origin int
}

type node struct {
	Config
	env *protocol.Env
	acceptor
	proposer
	journal journal

	chosen  int // the slots below it are chosen and applied
	values  map[string]string
	waiters map[int]waiter // by slot
}

// Start is a protocol.Protocol.
func (c Config) Start(env *protocol.Env) (protocol.Node, error) {
	if c.Heartbeat <= 0 || c.Election <= c.Heartbeat || c.Spread < 0 {
		return nil, errors.New("multipaxos: the timeouts need 0 < Heartbeat < Election, and 0 <= Spread")
	}
	n := &node{Config: c, env: env, values: map[string]string{}, waiters: map[int]waiter{}}
	n.follow()
	return n, n.replay()
}

func (n *node) OnMessage(from protocol.Addr, data []byte) {
	var m message
	if slices.Contains(n.env.Peers, from) && json.Unmarshal(data, &m) == nil {
		n.handle(from, m)
	}
}

func (n *node) handle(from protocol.Addr, m message) {
	n.notice(m.Ballot)
	switch m.Type {
	case "heartbeat":
		if m.Ballot > n.elected {
			n.follow()
		}
	case "prepare", "accept":
		n.onProposer(from, m)
	case "promise":
		n.onPromise(from, m)
	case "accepted":
		n.onAccepted(from, m)
	}
}

// Flush sends and writes what a run of inputs has left, in batches.
func (n *node) Flush() {
	n.replicate()
	n.sync()
}

// learn applies the slots below end.
func (n *node) learn(end int) {
	for ; n.chosen < end; n.chosen++ {
		p := n.log[n.chosen]
		access, _ := protocol.ParseAccess(p.Command) // a gap has no command, and changes nothing
		response := access.Apply(n.values)
		if w, ok := n.waiters[n.chosen]; ok && w.origin == p.Origin {
			w.call.Respond(response)
		} else if ok {
			w.call.Refuse(errors.New("another command has taken the slot: retry"))
		}
		delete(n.waiters, n.chosen)
	}
}

// Leads implements protocol.Leader. Its term counts the rounds of ballots, in each of which a node has one.
func (n *node) Leads() (uint64, bool) { return uint64(n.seen / len(n.env.Peers)), n.phase == 2 }

func (n *node) String() string {
	return fmt.Sprintf("promised %d, phase %d, %d of %d slots chosen", n.promised, n.phase, n.chosen, len(n.log))
}
