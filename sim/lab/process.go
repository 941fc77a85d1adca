package lab

import (
	"errors"
	"log/slog"
	"slices"

	"concord/prng"
	"concord/protocol"
	"concord/raft/rafttest"
	"concord/replica"
	"concord/sim/memdisk"
)

// process is a machine with its node and the clients that call it. Seeds and the explorer share it, and each brings
// the rest of a protocol.Host.
type process struct {
	subject subject
	env     protocol.Env
	disk    *disk

	node    protocol.Node // nil: it is down
	failure error         // with which the node has stopped itself

	machine  replica.StateMachine // the user's, if the node replicates one
	observed *observed            // the server's view of it
	commands int                  // that it has
	applied  []application        // in all its lives
	judge    *rafttest.Judge      // of the steps of its Raft server

	clients  []*client
	finished []*client // whose records the host has not taken yet
	queue    []func()

	afterInput func() // nil: nobody watches the single inputs of a run
}

func newProcess(s subject, self protocol.Addr, peers []protocol.Addr) process {
	return process{subject: s, disk: newDisk(),
		env: protocol.Env{Self: self, Peers: peers, Dir: memdisk.Dir, Log: slog.New(slog.DiscardHandler)}}
}

// start begins a life of the node.
func (p *process) start(host protocol.Host, random, tuning *prng.Rand) {
	p.env.Host, p.env.Files, p.env.Rand, p.failure = host, p.disk, random, nil
	node, err := p.subject.start(p, tuning)
	if err != nil {
		p.Stop(err)
		return
	}
	p.node = node
	p.inputs(func() {})
}

// alive tells whether the node's effects still count.
func (p *process) alive() bool { return p.failure == nil && !p.disk.PowerCut() }

// Stop implements protocol.Host.
func (p *process) Stop(err error) {
	if err == nil {
		err = errors.New("Stop was called without an error")
	}
	if p.failure == nil {
		p.failure = err
	}
}

// inputs passes the node a run of inputs, flushes it, and goes on with all that they cause at this machine.
func (p *process) inputs(inputs ...func()) {
	p.queue = append(p.queue, inputs...)
	for p.node != nil && p.alive() && len(p.queue) > 0 {
		run := p.queue
		p.queue = nil
		for i := 0; i < len(run) && p.alive(); i++ {
			if run[i](); p.afterInput != nil {
				p.afterInput()
			}
		}
		if f, ok := p.node.(protocol.Flusher); ok && p.alive() {
			f.Flush()
		}
		for _, c := range slices.Clone(p.clients) {
			if c.responded {
				c.resume()
			}
		}
	}
	p.queue = nil
}

var errNodeDown = errors.New("the node is down")

// end ends the life of the node. Its clients get no response.
func (p *process) end() {
	defer func() { // also if an operation panics
		p.subject.stop(p)
		p.node, p.machine, p.observed, p.queue = nil, nil, nil, nil
	}()
	for _, c := range slices.Clone(p.clients) {
		c.giveUp(errNodeDown)
	}
}
