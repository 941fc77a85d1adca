package yardstick

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// casBug selects a planted bug of casPaxos. The empty one is none.
type casBug string

const (
	// casCountedTwice: a proposer counts responses, and not acceptors, so a duplicate can complete a quorum.
	casCountedTwice casBug = "counted-twice"
	// casStalePromise: a proposer takes a promise for an earlier ballot as one for its present ballot.
	casStalePromise casBug = "stale-promise"
	// casRepeatedWrite: a proposer that retries applies its write again, although another one may have completed it.
	casRepeatedWrite casBug = "repeated-write"
)

// casRegister is what the acceptors agree on.
type casRegister struct {
	Value string
	// Writes has the ID of each proposer's last write. A proposer has one request at a time, so that detects a retry.
	Writes map[protocol.Addr]int `json:",omitempty"`
}

type casDurable struct {
	Promised, Accepted int // the ballots of the acceptor
	Register           casRegister
	Proposed           int // the last ballot of the proposer, which it must not use again
}

type casMessage struct {
	Type     string
	Ballot   int
	Accepted int         `json:",omitempty"` // in "promise"
	Promised int         `json:",omitempty"` // in "conflict"
	Register casRegister `json:",omitzero"`
}

// casRound is one attempt at a request.
type casRound struct {
	awaits   string // "promise" or "accepted"; empty: there is no round
	voters   []protocol.Addr
	accepted int // the highest ballot in the promises
	register casRegister
	outbid   bool
}

// casPaxos is a register without a leader or a log (Rystsov, CASPaxos). Each node is a proposer and an acceptor.
type casPaxos struct {
	env *protocol.Env
	bug casBug
	casDurable
	queue    []*protocol.Call // The first one is being proposed.
	id       int              // of that request: its first ballot
	attempts int
	round    casRound
	rival    int // the highest ballot in a conflict
}

func startCASPaxos(bug casBug) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		n := &casPaxos{env: env, bug: bug}
		return n, env.Load(&n.casDurable)
	}
}

func (n *casPaxos) String() string {
	return fmt.Sprintf("promised %d accepted %d %q proposed %d", n.Promised, n.Accepted, n.Register.Value, n.Proposed)
}

func (n *casPaxos) OnRequest(c *protocol.Call) {
	if n.queue = append(n.queue, c); len(n.queue) == 1 {
		n.propose()
	}
}

func (n *casPaxos) OnTimer() { n.propose() }

// propose begins a round for the first request whose client still waits.
func (n *casPaxos) propose() {
	for len(n.queue) > 0 && !n.queue[0].Waiting(nil) {
		n.queue, n.attempts = n.queue[1:], 0
	}
	if n.round = (casRound{}); len(n.queue) == 0 {
		n.env.SetTimer(protocol.Never)
		return
	}
	nodes := len(n.env.Peers)
	n.Proposed = (max(n.Proposed, n.Promised, n.rival)/nodes+1)*nodes + slices.Index(n.env.Peers, n.env.Self)
	n.env.Save(n.casDurable)
	if n.attempts++; n.attempts == 1 {
		n.id = n.Proposed
	}
	n.broadcast(casMessage{Type: "prepare"}, "promise")
	n.retryAfter(200 * time.Millisecond)
}

// retryAfter waits longer after each attempt, and at random, so that rival proposers let one of them finish.
func (n *casPaxos) retryAfter(least time.Duration) {
	least *= time.Duration(min(n.attempts, 5))
	n.env.SetTimer(n.env.Rand.Duration(least, 2*least))
}

func (n *casPaxos) broadcast(m casMessage, awaits string) {
	m.Ballot, n.round.awaits, n.round.voters = n.Proposed, awaits, nil
	for _, p := range n.env.Peers {
		n.env.SendJSON(p, m)
	}
}

func (n *casPaxos) OnMessage(from protocol.Addr, data []byte) {
	var m casMessage
	if json.Unmarshal(data, &m) != nil {
		return
	}
	switch current := m.Ballot == n.Proposed; {
	case m.Type == "prepare" || m.Type == "accept":
		n.env.SendJSON(from, n.asAcceptor(m))
	case m.Type == "conflict":
		if n.rival = max(n.rival, m.Promised); current && n.round.awaits != "" && !n.round.outbid {
			n.round.outbid = true // The other acceptors may still make a quorum meanwhile.
			n.retryAfter(30 * time.Millisecond)
		}
	case m.Type != n.round.awaits:
	case m.Type == "promise" && (current || n.bug == casStalePromise):
		n.onPromise(from, m)
	case m.Type == "accepted" && current && n.completesQuorum(from):
		n.finish()
	}
}

func (n *casPaxos) asAcceptor(m casMessage) casMessage {
	if m.Ballot < n.Promised {
		return casMessage{Type: "conflict", Ballot: m.Ballot, Promised: n.Promised}
	}
	response := casMessage{Type: "promise", Ballot: m.Ballot, Accepted: n.Accepted, Register: n.Register}
	if n.Promised = m.Ballot; m.Type == "accept" {
		n.Accepted, n.Register = m.Ballot, m.Register
		response = casMessage{Type: "accepted", Ballot: m.Ballot}
	}
	n.env.Save(n.casDurable)
	return response
}

func (n *casPaxos) completesQuorum(voter protocol.Addr) bool {
	if !slices.Contains(n.round.voters, voter) || n.bug == casCountedTwice {
		n.round.voters = append(n.round.voters, voter)
	}
	return 2*len(n.round.voters) > len(n.env.Peers)
}

func (n *casPaxos) onPromise(from protocol.Addr, m casMessage) {
	r := &n.round
	if m.Accepted > r.accepted {
		r.accepted, r.register = m.Accepted, m.Register
	}
	if !n.completesQuorum(from) {
		return
	}
	value, writes := strings.CutPrefix(n.queue[0].Request.(string), "write ")
	if writes && (r.register.Writes[n.env.Self] != n.id || n.bug == casRepeatedWrite) {
		ids := map[protocol.Addr]int{}
		maps.Copy(ids, r.register.Writes)
		ids[n.env.Self] = n.id
		r.register = casRegister{value, ids}
	}
	// A read needs this phase too, or a later read could miss the value that it returns.
	n.broadcast(casMessage{Type: "accept", Register: r.register}, "accepted")
}

func (n *casPaxos) finish() {
	if c := n.queue[0]; c.Request == "read" {
		c.Respond(n.round.register.Value)
	} else {
		c.Respond("ok")
	}
	n.queue, n.attempts = n.queue[1:], 0
	n.propose()
}
