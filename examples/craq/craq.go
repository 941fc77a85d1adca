// Package craq is chain replication with apportioned queries (Terrace and Freedman, USENIX ATC 2009), for one register.
// The requests are "write VALUE" and "read".
//
// Writes pass from the head to the tail, and acknowledgements pass back. Each node serves reads. A node whose newest version
// is committed ("clean") responds at once. Otherwise it asks the tail which version is committed, and responds with its own
// copy of that version. So reads scale with the length of the chain, and stay linearizable. Nothing repairs the chain, so no
// write succeeds while a node is down.
package craq

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// resend is the time after which the head repeats a write that is not acknowledged.
const resend = 500 * time.Millisecond

type version struct {
	Number int
	Value  string `json:",omitempty"`
}

type message struct {
	Type string
	version
	Query uint64 `json:",omitempty"`
}

type node struct {
	env   *protocol.Env
	place int // in the chain
	// versions begins with the newest version that the node knows to be committed. The later versions are dirty.
	versions []version
	writes   map[int]*protocol.Call    // at the head, by version
	queries  map[uint64]*protocol.Call // reads that wait for the tail
}

// Start is a protocol.Protocol.
func Start(env *protocol.Env) (protocol.Node, error) {
	n := &node{env: env, place: slices.Index(env.Peers, env.Self), versions: []version{{}},
		writes: map[int]*protocol.Call{}, queries: map[uint64]*protocol.Call{}}
	if n.place == 0 {
		env.SetTimer(resend)
	}
	var saved []version
	err := env.Load(&saved)
	if saved != nil {
		n.versions = saved
	}
	return n, err
}

// Role implements protocol.Specialist.
func (n *node) Role() protocol.Role {
	role := protocol.Role{Name: "middle node", Reads: true, Writes: n.place == 0}
	if n.place == 0 {
		role.Name = "head"
	} else if n.env.Self == n.tail() {
		role.Name = "tail"
	}
	return role
}

func (n *node) tail() protocol.Addr { return n.env.Peers[len(n.env.Peers)-1] }
func (n *node) newest() version     { return n.versions[len(n.versions)-1] }

func (n *node) OnRequest(c *protocol.Call) {
	switch value, writes := strings.CutPrefix(c.Request.(string), "write "); {
	case writes && n.place > 0:
		c.Refuse(errors.New("write at the head"))
	case writes:
		next := version{n.newest().Number + 1, value}
		n.writes[next.Number] = c
		n.store(next)
	case len(n.versions) == 1:
		c.Respond(n.versions[0].Value)
	default:
		id := n.env.Rand.Uint64() // a counter would start again after a crash, and match an old response
		n.queries[id] = c
		n.env.SendJSON(n.tail(), message{Type: "query", Query: id})
	}
}

// store adds a version unless the node has a later version, and passes the newest version on.
func (n *node) store(v version) {
	atTail := n.env.Self == n.tail()
	if v.Number > n.newest().Number {
		if n.versions = append(n.versions, v); atTail { // what the tail has is committed
			n.versions = []version{v}
		}
		n.env.Save(n.versions)
	}
	if atTail {
		n.acknowledge(n.newest().Number)
	} else {
		n.env.SendJSON(n.env.Peers[n.place+1], message{Type: "write", version: n.newest()})
	}
}

// clean drops the versions before a committed version. A crash may bring them back, which only costs queries.
func (n *node) clean(committed int) {
	for len(n.versions) > 1 && n.versions[1].Number <= committed {
		n.versions = n.versions[1:]
		n.finishWrite(n.versions[0].Number)
	}
}

func (n *node) finishWrite(number int) {
	if c := n.writes[number]; c != nil {
		c.Respond("ok")
		delete(n.writes, number)
	}
}

func (n *node) acknowledge(committed int) {
	if n.clean(committed); n.place > 0 {
		n.env.SendJSON(n.env.Peers[n.place-1], message{Type: "ack", version: version{Number: committed}})
	} else {
		n.finishWrite(committed) // in a chain of one node, nothing was dirty
	}
}

func (n *node) OnMessage(from protocol.Addr, data []byte) {
	var m message
	if json.Unmarshal(data, &m) != nil {
		return
	}
	switch m.Type {
	case "write":
		n.store(m.version)
	case "ack":
		n.acknowledge(m.Number)
	case "query":
		n.env.SendJSON(from, message{"committed", version{Number: n.newest().Number}, m.Query})
	case "committed": // each committed version has passed this node, so the node has that version or a later clean version
		if n.clean(m.Number); n.queries[m.Query] != nil {
			n.queries[m.Query].Respond(n.versions[0].Value)
			delete(n.queries, m.Query)
		}
	}
}

func (n *node) OnTimer() {
	if n.env.SetTimer(resend); len(n.versions) > 1 {
		n.store(n.newest())
	}
}
