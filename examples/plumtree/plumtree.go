// Package plumtree is Plumtree (Leitão, Pereira and Rodrigues, "Epidemic Broadcast Trees", SRDS 2007). A member pushes a
// broadcast to its eager neighbors, and only announces it to its lazy neighbors. A duplicate makes its link lazy, so the eager
// links become a tree. A member that gets only an announcement asks for the payload, which repairs the tree.
//
// A fixed random overlay stands in for the paper's HyParView, so no failed neighbor is replaced. A member keeps all IDs.
package plumtree

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/prng"
	"concord/protocol"
)

// Config has the settings.
type Config struct {
	Neighbors    int           `about:"links of each member in the overlay"`
	Prune        bool          `about:"a duplicate makes its link lazy; off: eager gossip"`
	GraftTimeout time.Duration `about:"wait for an announced payload before an announcer is asked for it"`
	PayloadBytes int           `about:"size of a broadcast, besides its ID"`
}

// Defaults has the paper's five neighbors.
var Defaults = Config{Neighbors: 5, Prune: true, GraftTimeout: 500 * time.Millisecond, PayloadBytes: 100}

// Measures are those of the paper's table 1.
var Measures = []protocol.Measure{{Name: "payloads", About: "plumtree: messages with a payload, of all members"},
	{Name: "control", About: "plumtree: all other messages"}}

// timeout is when a missing payload is asked for.
type timeout struct {
	id string
	at time.Duration
}

type node struct {
	Config
	env        *protocol.Env
	neighbors  []protocol.Addr
	lazy       map[protocol.Addr]bool
	received   map[string]bool
	announcers map[string][]protocol.Addr // of each missing payload, those that were not asked yet
	timeouts   []timeout                  // the earliest first
}

// Start is a protocol.Protocol.
func (c Config) Start(env *protocol.Env) (protocol.Node, error) {
	if c.Neighbors < 1 || c.Neighbors > 1000 || c.PayloadBytes > 1<<20 {
		return nil, errors.New("plumtree needs 1 to 1000 neighbors, and payload-bytes of at most 1 MiB")
	}
	links := protocol.Common(env, "overlay", func(rng *prng.Rand) map[protocol.Addr][]protocol.Addr {
		return overlay(slices.Clone(env.Peers), c.Neighbors, rng)
	})
	return &node{Config: c, env: env, neighbors: links[env.Self], lazy: map[protocol.Addr]bool{},
		received: map[string]bool{}, announcers: map[string][]protocol.Addr{}}, nil
}

// overlay joins random rings, each of which gives a member two neighbors. For an odd degree, the last ring has only every
// second link. A link that is drawn twice leaves two members with a neighbor fewer.
func overlay(members []protocol.Addr, degree int, rng *prng.Rand) map[protocol.Addr][]protocol.Addr {
	links := map[protocol.Addr][]protocol.Addr{}
	for ; degree > 0; degree -= 2 {
		rng.Shuffle(len(members), func(i, k int) { members[i], members[k] = members[k], members[i] })
		for i, a := range members {
			if b := members[(i+1)%len(members)]; (degree > 1 || i%2 == 1) && a != b && !slices.Contains(links[a], b) {
				links[a], links[b] = append(links[a], b), append(links[b], a)
			}
		}
	}
	return links
}

func (n *node) OnRequest(c *protocol.Call) {
	request, _ := c.Request.(string)
	id, ok := strings.CutPrefix(request, "broadcast ")
	if !ok || n.received[id] {
		c.Refuse(errors.New("the only request is 'broadcast ID', with a new ID"))
		return
	}
	n.forward(id, n.env.Self)
	c.Respond("ok")
}

func (n *node) send(to protocol.Addr, kind, id string) {
	message, measure := []byte(kind+" "+id+"\n"), "control"
	if kind == "gossip" {
		message, measure = append(message, make([]byte, n.PayloadBytes)...), "payloads"
	}
	n.env.Measure(measure, 1)
	n.env.Send(to, message)
}

// forward takes a broadcast that is new to this member.
func (n *node) forward(id string, from protocol.Addr) {
	n.received[id] = true
	delete(n.announcers, id)
	n.env.Deliver(id)
	for _, peer := range n.neighbors {
		if peer != from && n.lazy[peer] {
			n.send(peer, "ihave", id)
		} else if peer != from {
			n.send(peer, "gossip", id)
		}
	}
}

func (n *node) OnMessage(from protocol.Addr, message []byte) {
	head, _, _ := bytes.Cut(message, []byte("\n"))
	switch kind, id, _ := strings.Cut(string(head), " "); {
	case kind == "gossip" && !n.received[id]:
		delete(n.lazy, from)
		n.forward(id, from)
	case kind == "gossip" && n.Prune:
		n.lazy[from] = true
		n.send(from, "prune", id)
	case kind == "prune":
		n.lazy[from] = true
	case kind == "ihave" && !n.received[id]:
		if _, awaited := n.announcers[id]; !awaited {
			n.await(id)
		}
		n.announcers[id] = append(n.announcers[id], from)
	case kind == "graft":
		if delete(n.lazy, from); n.received[id] {
			n.send(from, "gossip", id)
		}
	}
}

func (n *node) await(id string) {
	n.timeouts = append(n.timeouts, timeout{id, n.env.Now() + n.GraftTimeout})
	n.env.SetTimer(n.timeouts[0].at - n.env.Now())
}

// OnTimer asks the next announcer of the payload that has been missing longest.
func (n *node) OnTimer() {
	id := n.timeouts[0].id
	n.timeouts = n.timeouts[1:]
	if left := n.announcers[id]; len(left) > 0 {
		n.announcers[id] = left[1:]
		delete(n.lazy, left[0])
		n.send(left[0], "graft", id)
		n.await(id)
		return
	}
	if delete(n.announcers, id); len(n.timeouts) > 0 {
		n.env.SetTimer(n.timeouts[0].at - n.env.Now())
	}
}
