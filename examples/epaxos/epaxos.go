// Package epaxos is the commit protocol and the execution of Egalitarian Paxos (Moraru, Andersen and Kaminsky, SOSP 2013),
// for the requests of protocol.Access. Two commands conflict if they have the same key.
//
// There is no leader. The replica that gets a request asks the others which commands of that key they know. If the first replies
// agree, the command commits after one round trip, on the fast path. Otherwise a second round makes a majority accept the union
// of the replies. A write is acknowledged when it has committed, and a read when it has been executed.
//
// Recovery is left out, and so is the disk. No replica finishes the commands of a failed replica, so the reads that depend on
// those commands wait for ever. A replica cannot restart.
package epaxos

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"concord/protocol"
)

// Measures are those that the replicas report to a study.
var Measures = []protocol.Measure{{Name: "fast-path", Unit: "%", About: "commands that commit after one round trip",
	Summary: protocol.Mean}}

// resend is the time between two looks for lost messages.
const resend = 500 * time.Millisecond

// instance is a command with its attributes. Each replica numbers its own commands of each key, from 1.
type instance struct {
	Key           string `json:",omitempty"`
	Owner, Number int
	Request       string `json:",omitempty"`
	// Deps has a number for each replica. The command depends on that replica's commands of the key up to that number.
	Deps []int `json:",omitempty"`
	// Seq orders the commands that depend on each other.
	Seq int `json:",omitempty"`
}

type message struct {
	Type string
	instance
}

// proposal is a command of this replica that has no response yet.
type proposal struct {
	message // the last that was sent to all
	call    *protocol.Call
	sent    time.Duration
	replies map[protocol.Addr]bool
	merged  instance // the union of the replies
	differ  bool
}

type replica struct {
	env            *protocol.Env
	self           int
	majority, fast int // both include the replica that asks
	keys           map[string]*key
	values         map[string]string
	proposals      []*proposal
}

// Start is a protocol.Protocol.
func Start(env *protocol.Env) (protocol.Node, error) {
	started := false
	if err := env.Load(&started); err != nil || started {
		return nil, errors.Join(err, errors.New("epaxos: a replica cannot restart, because this example has no recovery"))
	}
	env.Save(true)
	env.SetTimer(resend)
	majority, failures := len(env.Peers)/2+1, (len(env.Peers)-1)/2
	return &replica{env: env, self: slices.Index(env.Peers, env.Self), majority: majority,
		fast: max(majority, failures+(failures+1)/2), keys: map[string]*key{}, values: map[string]string{}}, nil
}

func (r *replica) key(name string) *key {
	if r.keys[name] == nil {
		r.keys[name] = newKey(len(r.env.Peers))
	}
	return r.keys[name]
}

func (r *replica) OnRequest(c *protocol.Call) {
	access, ok := protocol.ParseAccess(c.Request)
	if !ok {
		c.Refuse(errors.New(`say "read KEY" or "write KEY VALUE"`))
		return
	}
	k, p := r.key(access.Key), &proposal{call: c}
	p.merged = k.extend(instance{Key: access.Key, Owner: r.self, Number: k.latest[r.self] + 1, Request: access.String(),
		Deps: make([]int, len(r.env.Peers))})
	r.proposals = append(r.proposals, p)
	r.begin(p, "preaccept")
	r.decide(p)
}

// begin starts a phase with the attributes so far.
func (r *replica) begin(p *proposal, phase string) {
	p.message, p.replies = message{phase, p.merged}, map[protocol.Addr]bool{r.env.Self: true}
	r.key(p.Key).note(p.merged)
	r.send(p)
}

func (r *replica) send(p *proposal) {
	p.sent = r.env.Now()
	for _, peer := range r.env.Peers {
		if !p.replies[peer] {
			r.env.SendJSON(peer, p.message)
		}
	}
}

func (r *replica) OnMessage(from protocol.Addr, data []byte) {
	var m message
	if json.Unmarshal(data, &m) != nil {
		return
	}
	switch k := r.key(m.Key); m.Type {
	case "preaccept", "accept":
		if m.Type == "preaccept" {
			m.instance = k.extend(m.instance)
		}
		k.note(m.instance)
		m.Type, m.Request = m.Type+"ed", ""
		r.env.SendJSON(from, m)
	case "preaccepted", "accepted":
		if p := r.find(m.instance); p != nil && p.Type+"ed" == m.Type && !p.replies[from] {
			r.count(p, from, m.instance)
		}
	case "commit":
		r.commit(m.instance)
	case "missing":
		for _, i := range k.committed[r.self][min(m.Number-1, len(k.committed[r.self])):] {
			r.env.SendJSON(from, message{"commit", i})
		}
	}
}

func (r *replica) find(i instance) *proposal {
	for _, p := range r.proposals {
		if p.Owner == i.Owner && p.Number == i.Number && p.Key == i.Key {
			return p
		}
	}
	return nil
}

// count takes a reply. The replies must agree with each other for the fast path, but may add to what the owner has proposed.
func (r *replica) count(p *proposal, from protocol.Addr, reply instance) {
	if len(p.replies) > 1 && (reply.Seq != p.merged.Seq || !slices.Equal(reply.Deps, p.merged.Deps)) {
		p.differ = true
	}
	p.replies[from], p.merged.Seq, p.merged.Deps = true, max(p.merged.Seq, reply.Seq), union(p.merged.Deps, reply.Deps)
	r.decide(p)
}

func (r *replica) decide(p *proposal) {
	switch replies := len(p.replies); {
	case p.Type == "preaccept" && p.differ && replies >= r.majority:
		r.begin(p, "accept")
	case p.Type == "preaccept" && replies >= r.fast, p.Type == "accept" && replies >= r.majority:
		r.env.Measure("fast-path", map[string]float64{"preaccept": 100, "accept": 0}[p.Type])
		r.begin(p, "commit")
		if access, _ := protocol.ParseAccess(p.Request); access.Writes {
			r.respond(p, "ok")
		}
		r.commit(p.instance)
	}
}

func (r *replica) respond(p *proposal, response string) {
	p.call.Respond(response)
	r.proposals = slices.DeleteFunc(r.proposals, func(other *proposal) bool { return other == p })
}

// commit executes all commands that were waiting for one command.
func (r *replica) commit(i instance) {
	k := r.key(i.Key)
	k.commit(i)
	for ready := k.next(); ready != nil; ready = k.next() {
		for _, i := range ready {
			access, _ := protocol.ParseAccess(i.Request)
			if response, p := access.Apply(r.values), r.find(i); p != nil {
				r.respond(p, response)
			}
		}
	}
}

func (r *replica) OnTimer() {
	r.env.SetTimer(resend)
	for _, p := range r.proposals {
		switch {
		case r.env.Now()-p.sent < resend:
		case p.Type == "commit": // a read waits for other commands
			for owner, committed := range r.key(p.Key).committed {
				r.env.SendJSON(r.env.Peers[owner], message{"missing", instance{Key: p.Key, Owner: owner, Number: len(committed) + 1}})
			}
		case p.Type == "preaccept" && len(p.replies) >= r.majority:
			r.begin(p, "accept")
		default:
			r.send(p)
		}
	}
}
