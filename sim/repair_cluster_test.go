package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	lin "concord/linearizability"
	"concord/sim/interrupt"
	"concord/transport"
)

// repairCluster is a cluster whose repair is interrupted. Its hosts that are no members count as abandoned.
type repairCluster struct {
	*World
	steps   *interrupt.Run
	client  *client
	open    int     // operations without a response
	removed []*Host // while they were down, so they take themselves for voters
	founded bool
	tamper  func(*disk) // if not nil, it changes each disk after a crash
}

// playRepair returns the function that runs a script and checks the result.
func playRepair(script func(*repairCluster), options ...func(*Options)) func(*interrupt.Run) error {
	return func(run *interrupt.Run) (err error) {
		o := Options{Seed: 1, Servers: max(run.Shape.Founders, run.Shape.Servers) + 1, Settle: 90 * second,
			ChunkBytes: 1024, Faults: Faults{Latency: ms, FsyncTime: ms}}
		for _, change := range options {
			change(&o)
		}
		w := newWorld(o, run.Log)
		c := &repairCluster{World: w, steps: run, client: &client{w: w, at: w}}
		w.interrupter, w.tune = c, c.configure
		for _, h := range w.hosts {
			h.abandoned = true
		}
		defer func() {
			if p := recover(); p != nil && p != any(w.failure) {
				panic(p)
			}
			if w.close(); w.failure != nil {
				err = fmt.Errorf("%s violated at %v: %s", w.failure.Invariant, w.failure.At, w.failure.Message)
			}
		}()
		w.checks.beliefs()
		script(c)
		run.End()
		c.check()
		return nil
	}
}

func (c *repairCluster) configure(cfg *node.Config) {
	founders := c.steps.Shape.Founders
	cfg.Expect = founders
	if founders == 1 && (c.founded || cfg.ID != c.hosts[0].id) { // the manual allows bootstrap only for the first start
		cfg.Expect = 0
	}
	cfg.Raft.MaxAppendEntries = 2 // so a server that catches up passes through the cluster's earlier configurations
	if c.Options.TrailingLogs > 0 {
		cfg.Raft.CacheBytes = 64 // or else a leader would send compacted entries from memory, and no snapshot
	}
	cfg.Autopilot.ServerStabilizationTime = 500 * ms
	cfg.Coordinates = node.CoordinateConfig{Interval: time.Hour}
}

// build gives the cluster its shape, with acknowledged writes from before and after.
func (c *repairCluster) build() {
	shape := c.steps.Shape
	c.start(c.hosts[:shape.Founders]...)
	c.settle()
	c.founded = true
	c.fill()
	c.start(c.hosts[:shape.Servers]...)
	c.removed = c.members()[shape.Servers:]
	c.evict(c.removed...)
	c.fill()
}

func (c *repairCluster) begin() { c.steps.Begin(c.Timeline, c) }

func (c *repairCluster) members() []*Host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *Host) bool { return h.abandoned })
}

// spare is a host that has never run.
func (c *repairCluster) spare() *Host { return c.hosts[len(c.hosts)-1] }

func (c *repairCluster) start(hosts ...*Host) {
	for _, h := range hosts {
		h.abandoned = false
		h.restart()
	}
}

func (c *repairCluster) stop(hosts ...*Host) {
	for _, h := range hosts {
		h.abandoned = true
		h.crash("stopped")
	}
}

// evict stops servers for good, and removes them with force-leave.
func (c *repairCluster) evict(hosts ...*Host) {
	c.stop(hosts...)
	at := c.members()[0]
	for _, h := range hosts {
		c.until("the failure of "+h.name, func() bool {
			m, known := at.node.Member(h.name)
			return !known || !m.State.IsLive()
		})
		c.checks.identity.Left(h.name)
		at.input(func() { c.checks.verify("workload", at.node.ForceLeave(h.name, false, false)) })
	}
	c.settle()
}

// until lets time pass until a condition holds. If the run fails, it ends the script.
func (c *repairCluster) until(what string, holds func() bool) {
	for end := c.Now() + c.Options.Settle; c.failure == nil && !holds(); c.RunUntil(c.Now() + 50*ms) {
		if c.Now() > end {
			c.fail("liveness", "waited %v for %s; the cluster lacks %q", c.Options.Settle, what, c.lacks())
		}
	}
	if c.failure != nil {
		panic(c.failure)
	}
}

func (c *repairCluster) settle() { c.until("a sound cluster", func() bool { return c.lacks() == "" }) }

// lacks is "" if the members are the voters, and each has stored and applied the leader's log.
func (c *repairCluster) lacks() string {
	leader, members := c.leader(), c.members()
	if leader == nil {
		return "a leader"
	}
	st, _ := leader.node.RaftStatus()
	for _, h := range members {
		switch {
		case h.state != hostUp || !st.Config.HasVoter(h.raftID()):
			return "the vote of " + h.name
		case h.node.LeaderAddr() == "" || h.disk.machine.Applied().Index != st.LastIndex || h.disk.writing:
			return "entries at " + h.name
		}
	}
	if len(st.Config.Servers) != len(members) {
		return "the removal of a server"
	}
	return ""
}

// insist repeats an operator's request, at one member after the other, until it has succeeded.
func (c *repairCluster) insist(what string, ask func(h *Host, done func(succeeded bool))) {
	tries, waits, over := 0, false, false
	c.until(what, func() bool {
		if running := c.Running(); !waits && len(running) > 0 {
			tries, waits = tries+1, true
			ask(c.hosts[running[tries%len(running)]], func(succeeded bool) {
				over = succeeded
				c.After(500*ms, "operator", -1, func() { waits = false })
			})
		}
		return over
	})
}

// perform begins an operation of the history.
func (c *repairCluster) perform(h *Host, op lin.Op, req *wire.Request, done func(succeeded bool)) {
	c.open++
	c.client.count++
	op.Client, op.Call, op.Node = c.client.count, c.Now(), h.name
	h.request(req, func(resp *wire.Response) {
		c.open--
		op.Return = c.Now()
		c.client.finish(&op, resp, false)
		done(op.Outcome == lin.Done)
	})
}

// put writes a new key, so that no later write hides its loss.
func (c *repairCluster) put(h *Host, done func(bool)) {
	value := "0." + strconv.Itoa(c.client.count)
	c.perform(h, lin.Op{Kind: lin.Put, Key: "k" + value, Value: value},
		command(&catalog.KVWrite{Op: catalog.KVSet, Key: "k" + value, Value: []byte(value)}), done)
}

func (c *repairCluster) list(h *Host, done func(bool)) {
	c.perform(h, lin.Op{Kind: lin.List, Key: "k"},
		&wire.Request{Read: &wire.Read{Query: &catalog.KVListQuery{Prefix: "k"}}}, done)
}

func (c *repairCluster) fill() {
	for range 2 {
		c.insist("a write", c.put)
	}
}

// check requires a sound cluster, in which each member takes a write and shows all that were acknowledged.
func (c *repairCluster) check() {
	c.settle()
	c.until("the clients' responses", func() bool { return c.open == 0 })
	for _, h := range c.members() {
		c.insist("a write at "+h.name, func(_ *Host, done func(bool)) { c.put(h, done) })
		c.insist("a read at "+h.name, func(_ *Host, done func(bool)) { c.list(h, done) })
	}
	c.settle()
	c.checkHistory()
	c.compareStates()
}

func (c *repairCluster) write(h *Host, what string, carryOut func()) {
	if what = "write to " + what; !c.steps.BeforeWrite(h.index, what) {
		carryOut()
		c.steps.AfterWrite(h.index, what)
	}
}

func (c *repairCluster) loses(from, to *Host, e *transport.Envelope) bool {
	switch {
	case e.Class == transport.Raft:
		m, err := wire.DecodeRaft(e.Payload)
		c.checks.verify("wire", err)
		return c.steps.RaftMessage(from.index, to.index, &m)
	case c.founded && isCheckup(e):
		return false
	case isRPC(e, requestMark):
		return c.steps.Message(from.index, to.index, "a request")
	}
	return e.Class == transport.RPC && c.steps.Message(from.index, to.index, "a response")
}

// isCheckup tells whether a message is one of the servers' regular questions, or its response. Like a heartbeat, it is
// no step.
func isCheckup(e *transport.Envelope) bool {
	if e.Class != transport.RPC {
		return false
	}
	if isRPC(e, requestMark) {
		req, err := wire.DecodeRequest(e.Payload[1:])
		_, asks := req.Procedure.(*wire.WhoAreYou)
		return err == nil && asks
	}
	resp, err := wire.DecodeResponse(e.Payload[1:])
	return err == nil && resp.Reply != nil && resp.Reply.Condition != nil
}

func (c *repairCluster) Running() (servers []int) {
	for _, h := range c.hosts {
		if h.state == hostUp {
			servers = append(servers, h.index)
		}
	}
	return servers
}

func (c *repairCluster) Crash(server int) (start func()) {
	h := c.hosts[server]
	h.disk.batch, h.disk.writes = nil, nil // the step decides what is durable, and not a random draw
	h.crash("crashed")
	if c.tamper != nil {
		c.tamper(h.disk)
	}
	return h.restart
}

func (c *repairCluster) CutOff(server int) (heal func()) {
	apart := func(i int) bool { return i == server || slices.Contains(c.removed, c.hosts[i]) }
	var heals []func()
	for _, l := range c.nemesis.between(func(a, b int) bool { return apart(a) != apart(b) }) {
		heals = append(heals, c.net.Cut(l))
	}
	c.start(c.removed...)
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

func (c *repairCluster) Probe() {
	for _, server := range c.Running() {
		c.put(c.hosts[server], func(bool) {})
		c.list(c.hosts[server], func(bool) {})
	}
}
