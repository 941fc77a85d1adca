// Package chain is chain replication (van Renesse and Schneider, OSDI 2004) for one register, and the two protocols with
// which that paper compares it. The requests are "write VALUE" and "read".
//
// The nodes form a chain in the order of their addresses. A write enters at the head, and passes through each node. The
// tail has only writes that all nodes have, so it serves the reads. There is no master that repairs the chain, so no write
// succeeds while a node is down.
package chain

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// Costs are the times of a node's own work, which a study charges.
type Costs struct {
	// Update is that of a write at the first node, which computes the new state. Apply is its time at each other node.
	Query, Update, Apply time.Duration
}

// OSDI has the costs of the paper's simulation (section 5.1).
var OSDI = Costs{Query: 5 * time.Millisecond, Update: 50 * time.Millisecond, Apply: 20 * time.Millisecond}

// Config chooses a variant.
type Config struct {
	Costs
	// Weak lets each node serve reads from its own state. That is not linearizable.
	Weak bool
}

// resend is the time after which the first node repeats a state that is not acknowledged.
const resend = 500 * time.Millisecond

// state is what a node saves. A message has a whole state, so a later message makes up for a lost message.
type state struct {
	Type    string `json:",omitempty"`
	Version int    // counts the writes
	Value   string `json:",omitempty"`
}

// waiter is a client whose response is due when all nodes have a version.
type waiter struct {
	call     *protocol.Call
	version  int
	response string
}

// replica is what a node of each of the three protocols has.
type replica struct {
	Config
	env   *protocol.Env
	place int // among the peers
	state
	waiters []waiter
}

func (c Config) replica(env *protocol.Env) (replica, error) {
	r := replica{Config: c, env: env, place: slices.Index(env.Peers, env.Self)}
	if r.place == 0 {
		env.SetTimer(resend)
	}
	return r, env.Load(&r.state)
}

// write makes the next version, at the first node.
func (r *replica) write(c *protocol.Call, value string) {
	r.env.Charge(r.Update)
	r.state = state{Version: r.Version + 1, Value: value}
	r.env.Save(r.state)
	r.waiters = append(r.waiters, waiter{c, r.Version, "ok"})
}

// adopt takes a state from another node, unless this node has a later state.
func (r *replica) adopt(m state) {
	if m.Version > r.Version {
		r.env.Charge(r.Apply)
		r.state = state{Version: m.Version, Value: m.Value}
		r.env.Save(r.state)
	}
}

func (r *replica) sendState(to protocol.Addr) { r.env.SendJSON(to, state{"state", r.Version, r.Value}) }

func (r *replica) acknowledge() {
	r.env.SendJSON(r.env.Peers[0], state{Type: "ack", Version: r.Version})
}

// commit responds to the clients that have waited for a version.
func (r *replica) commit(version int) {
	for ; len(r.waiters) > 0 && r.waiters[0].version <= version; r.waiters = r.waiters[1:] {
		r.waiters[0].call.Respond(r.waiters[0].response)
	}
}

// node is a link of the chain.
type node struct{ replica }

// Start is a protocol.Protocol.
func (c Config) Start(env *protocol.Env) (protocol.Node, error) {
	r, err := c.replica(env)
	return &node{r}, err
}

// Role implements protocol.Specialist.
func (n *node) Role() protocol.Role {
	role := protocol.Role{Name: "middle node", Writes: n.place == 0, Reads: n.isTail() || n.Weak}
	if n.place == 0 {
		role.Name = "head"
	} else if n.isTail() {
		role.Name = "tail"
	}
	return role
}

func (n *node) isTail() bool { return n.place == len(n.env.Peers)-1 }

func (n *node) OnRequest(c *protocol.Call) {
	switch value, writes := strings.CutPrefix(c.Request.(string), "write "); {
	case writes && n.Role().Writes:
		n.write(c, value)
		n.passOn()
	case !writes && n.Role().Reads:
		n.env.Charge(n.Query)
		c.Respond(n.Value)
	default:
		c.Refuse(errors.New("write at the head, and read at the tail"))
	}
}

// passOn sends the state down the chain. In the paper the tail responds to the client, but here only the head has the call.
func (n *node) passOn() {
	if n.isTail() {
		n.acknowledge()
	} else {
		n.sendState(n.env.Peers[n.place+1])
	}
}

func (n *node) OnMessage(_ protocol.Addr, data []byte) {
	var m state
	switch {
	case json.Unmarshal(data, &m) != nil:
	case m.Type == "state":
		n.adopt(m)
		n.passOn()
	case m.Type == "ack":
		n.commit(m.Version)
	}
}

func (n *node) OnTimer() {
	if n.env.SetTimer(resend); len(n.waiters) > 0 {
		n.passOn()
	}
}
