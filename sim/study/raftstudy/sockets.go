package raftstudy

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"concord/sim/study/socketnode"
	"concord/sim/trace"
)

// sockets runs a cluster's timeline in real time, beside a process for each host. It shares the clients, the history
// and the measures with a simulated run.
type sockets struct {
	c       *cluster
	nodes   []*socketNode
	reports chan nodeReport
	closed  chan struct{}
	timer   *time.Timer

	// The timeline was at origin when the real time was since. From then on it is slower by scale.
	origin time.Duration
	since  time.Time
	scale  float64
}

type nodeReport struct {
	socketnode.Report
	from *socketNode
	err  error
}

// launch starts the processes, and waits until each has started its node.
func (c *cluster) launch() error {
	const reportsAhead = 1 << 12
	s := &sockets{c: c, reports: make(chan nodeReport, reportsAhead), closed: make(chan struct{}), scale: 1,
		timer: time.NewTimer(forever)}
	c.sockets = s
	cfg := socketnode.Config{Protocol: c.Given(), Secret: []byte(rand.Text()), Costs: c.Costs,
		HeaderBytes: c.HeaderBytes, Latency: c.Latency.Matrix, Disk: c.Disk.Span}
	for _, h := range c.hosts {
		cfg.Names, cfg.Regions = append(cfg.Names, h.name), append(cfg.Regions, c.RegionOf(h.index))
	}
	var addresses []string
	for _, h := range c.hosts {
		cfg.Index, cfg.Timeouts, cfg.Seed = h.index, c.timeoutsOf(h.index), h.rng.Uint64()
		cfg.Follows = !slices.Contains(c.mayLead, h.index)
		n := h.program.(*socketNode)
		var err error
		if n.process, err = socketnode.Start(cfg); err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
		first, err := n.process.Receive()
		if addresses = append(addresses, first.Address); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		n.process.Send(socketnode.Order{Addresses: addresses})
	}
	for _, n := range s.nodes {
		started, err := n.process.Receive()
		if err != nil {
			return err
		}
		n.take(started)
		go s.listen(n)
	}
	s.since = time.Now()
	return nil
}

func (s *sockets) listen(n *socketNode) {
	for {
		r, err := n.process.Receive()
		select {
		case s.reports <- nodeReport{r, n, err}:
		case <-s.closed:
		}
		if err != nil {
			return
		}
	}
}

// slowDown ends the start. An election at the run's scale would take minutes.
func (s *sockets) slowDown() {
	s.origin, s.since, s.scale = s.c.Now(), time.Now(), s.c.Sockets.TimeScale
	for _, n := range s.nodes {
		n.process.Send(socketnode.Order{Scale: s.scale})
	}
}

// step is Timeline.Step, but waits until the real time of the event. A node's report is an event of its arrival's time.
func (s *sockets) step(end time.Duration) bool {
	c := s.c
	next := c.Next(end)
	wait := time.Duration(float64(next-s.origin)*s.scale) - time.Since(s.since)
	if wait <= 0 || c.err != nil {
		return c.Step(end)
	}
	s.timer.Reset(wait)
	select {
	case <-s.timer.C:
		return c.Step(end)
	case r := <-s.reports:
		c.At(s.origin+time.Duration(float64(time.Since(s.since))/s.scale), "report", r.from.h.index, func() {
			if r.err != nil {
				c.fail(r.err)
				return
			}
			r.from.take(r.Report)
			r.from.h.finishInput()
		})
		return true
	}
}

// close ends the processes. A nil sockets has none.
func (s *sockets) close() {
	if s == nil {
		return
	}
	close(s.closed)
	var all sync.WaitGroup
	for _, n := range s.nodes {
		all.Go(n.process.Close)
	}
	all.Wait()
}

// warnIfUnfaithful is called when the duration ends.
func (s *sockets) warnIfUnfaithful() {
	const tolerated = 20 // a twentieth of the run
	c := s.c
	if !c.hasCosts() && c.RegionOf(0) == "" {
		c.result.Warn("The servers had no costs, so the run on sockets measured only this machine. Add a receive-cost.")
	}
	for _, n := range s.nodes {
		if n.late > c.Duration/tolerated {
			c.result.Warn("A process could not keep the modelled pace. End other programs, or raise time-scale.")
		}
	}
}

// socketNode is the program of a host whose node runs in a process.
type socketNode struct {
	h       *host
	process *socketnode.Process
	open    map[uint64]*request
	is      role
	late    time.Duration // since time zero
}

func newSocketNode(h *host) program {
	if h.index == 0 {
		h.c.checkResponses()
	}
	return &socketNode{h: h, open: map[uint64]*request{}}
}

func (n *socketNode) request(r *request) (serve func()) {
	n.h.c.beginCall(r)
	return func() {
		n.open[r.id] = r
		n.process.Send(socketnode.Order{Request: r.id, Text: r.call.Request.(string)})
	}
}

func (n *socketNode) take(report socketnode.Report) {
	h, c := n.h, n.h.c
	n.is = role{report.Term, report.Leads, report.Role}
	h.processorUse.past, h.diskUse.past = h.processorUse.past+report.Processor, h.diskUse.past+report.Disk
	c.messages, c.bytes, c.syncs = c.messages+report.Messages, c.bytes+report.Bytes, c.syncs+report.Syncs
	c.tally.Add(report.Counts)
	if c.began != forever {
		n.late += report.Late
	}
	r := n.open[report.Request]
	switch delete(n.open, report.Request); {
	case r == nil:
	case report.Refused:
		r.call.Refuse(errors.New("the node has refused the request"))
	default:
		r.call.Respond(report.Response)
	}
}

func (n *socketNode) role() role { return n.is }

// The process has its own network and timer, and no run on sockets has an event or a drawing.

func (n *socketNode) start() error              { return nil }
func (n *socketNode) receive(int, any)          {}
func (n *socketNode) wake()                     {}
func (n *socketNode) refused(int)               {}
func (n *socketNode) closed(int)                {}
func (n *socketNode) flush(bool)                {}
func (n *socketNode) typeOf(any) string         { return "" }
func (n *socketNode) describe(any) trace.Detail { return trace.Detail{} }
func (n *socketNode) status() trace.Status      { return trace.Status{} }
