package lab

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"concord/replica"
	"concord/sim/interrupt"
	"concord/sim/virtual"
	"concord/transport"
)

// repairCluster is a cluster of package replica whose repair is interrupted.
type repairCluster struct {
	*world
	steps    *interrupt.Run
	requests int
	removed  []*host // while they were down, so they take themselves for voters
}

// playRepair returns the function that runs a script and checks the result.
func playRepair(script func(*repairCluster), snapshotBytes int64) func(*interrupt.Run) error {
	return func(run *interrupt.Run) error {
		s, err := storeSystem("").withDefaults()
		if err != nil {
			return err
		}
		s.subject.(*ownMachine).tune = func(o *replica.Options) {
			o.SnapshotBytes, o.Raft.MaxAppendEntries, o.Raft.MaxAppendBytes, o.Raft.CacheBytes = snapshotBytes, 2, 256, 64
		}
		s.Nodes = max(run.Shape.Founders, run.Shape.Servers)
		w := s.newWorld(1, plan{quality: virtual.Quality{Latency: time.Millisecond}, finale: true})
		s.Nodes = run.Shape.Founders
		c := &repairCluster{world: w, steps: run}
		w.time.Log, w.loses = run.Log, c.losesMessage
		for _, h := range w.hosts {
			h.runs, h.wanted, h.env.Peers = false, false, namesOf(s.Nodes)
		}
		w.playScript(func() {
			script(c)
			run.End()
			w.awaitRecovery()
		}, false)
		if w.run.Violation != nil {
			return w.run.Violation
		}
		return nil
	}
}

// build gives the cluster its shape, with acknowledged commands from before and after.
func (c *repairCluster) build() {
	c.start(c.hosts[:c.steps.Shape.Founders]...)
	c.fill()
	c.start(c.hosts[:c.steps.Shape.Servers]...)
	c.removed = c.wanted()[c.steps.Shape.Servers:]
	c.stop(c.removed...)
	for _, h := range c.removed {
		c.insist(h.dismiss)
	}
	c.fill()
}

func (c *repairCluster) begin() { c.steps.Begin(c.time, c) }

// spare is a host that has never run.
func (c *repairCluster) spare() *host { return c.hosts[len(c.hosts)-1] }

func (c *repairCluster) start(hosts ...*host) {
	for _, h := range hosts {
		h.runs, h.wanted = true, true
		c.watchDisk(h)
		h.up()
	}
}

func (c *repairCluster) stop(hosts ...*host) {
	for _, h := range hosts {
		h.runs, h.wanted = false, false
		h.down(true)
	}
}

// until lets time pass until a condition holds. If the run fails, it ends the script.
func (c *repairCluster) until(what string, holds func() bool) {
	end := c.time.Now() + recoveryTimeouts*c.system.Timeout
	for c.run.Violation == nil && !holds() {
		if c.runUntil(c.time.Now() + 50*time.Millisecond); c.time.Now() > end {
			c.fail(violated("progress", "waited in vain for %s: %s", what, c.recovered()))
		}
	}
	if c.run.Violation != nil {
		panic(c.run.Violation)
	}
}

func (c *repairCluster) settle() {
	c.until("a sound cluster", func() bool { return c.recovered() == "" && c.clients() == 0 })
}

// insist repeats an operator's call, at one member after the other, until it has succeeded.
func (c *repairCluster) insist(call func(context.Context, *replica.Replica) error) {
	tries, succeeded := 0, false
	c.until("the operator's call", func() bool {
		if members := c.wanted(); !succeeded && c.clients() == 0 {
			tries++
			members[tries%len(members)].serve(request{}, func(operator *client) {
				succeeded = call(operator.co.ctx, replica.Connect(operator)) == nil
			})
		}
		return succeeded
	})
}

func (c *repairCluster) perform(server int, operation string) {
	c.requests++
	c.request(request{number: c.requests, node: server, text: operation, seed: uint64(c.requests)})
}

func (c *repairCluster) fill() {
	c.settle()
	for range 3 {
		c.perform(0, "add")
		c.settle()
	}
}

func (c *repairCluster) watchDisk(h *host) {
	h.disk.Step = func(what, name string, done bool) {
		if what += " " + filepath.Base(name); done {
			c.steps.AfterWrite(h.index, what)
		} else {
			c.steps.BeforeWrite(h.index, what)
		}
	}
}

func (c *repairCluster) losesMessage(to *host, e transport.Envelope) bool {
	from := c.hostAt(e.From)
	if m, ok := replica.RaftMessage(e.Payload); ok {
		return c.steps.RaftMessage(from.index, to.index, &m)
	}
	return c.steps.Message(from.index, to.index, replica.Describe(e.Payload))
}

func (c *repairCluster) Running() (servers []int) {
	for _, h := range c.hosts {
		if h.node != nil {
			servers = append(servers, h.index)
		}
	}
	return servers
}

// Crash may come in the middle of an input, so it only cuts the power. The host ends when it notices that.
func (c *repairCluster) Crash(server int) (start func()) {
	h := c.hosts[server]
	ran := h.runs
	h.runs = false
	h.disk.CutPower()
	c.time.After(0, "crash", server, h.settle)
	return func() {
		h.disk.Repair()
		h.runs = ran
		h.up()
	}
}

func (c *repairCluster) CutOff(server int) (heal func()) {
	for _, h := range c.removed {
		h.runs = true
		c.time.After(0, "start", h.index, h.up)
	}
	side := func(i int) bool { return i == server || slices.Contains(c.removed, c.hosts[i]) }
	return c.cut(func(from, to int) bool { return side(from) != side(to) })
}

func (c *repairCluster) Probe() {
	for _, server := range c.Running() {
		c.perform(server, "add")
		c.perform(server, "list")
	}
}
