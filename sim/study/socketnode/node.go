package socketnode

import (
	"errors"
	"fmt"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/memdisk"
	"concord/sim/study/ownnode"
	"concord/transport"
)

// reportEvery is the real time after which a busy node tells the study of its work.
const reportEvery = 10 * time.Millisecond

// node stands between the runner and a protocol's node. It charges the costs of the inputs, and reports to the study.
type node struct {
	host
	inner     protocol.Node
	unflushed bool

	send     func(Report)
	last     Standing
	reported time.Time
}

func newNode(cfg Config, net *network, tally *ownnode.Tally, send func(Report)) *node {
	return &node{send: send, host: host{cfg: cfg, net: net, tally: tally,
		disk: prng.New(cfg.Seed).Fork("disk"), timer: protocol.Never}}
}

func (n *node) wrap(start protocol.Protocol) protocol.Protocol {
	return func(real *protocol.Env) (_ protocol.Node, err error) {
		files := memdisk.New()
		n.Host, files.BeginSync = real.Host, n.sync
		env := *real
		env.Host, env.Files, env.Dir, env.Rand = &n.host, files, memdisk.Dir, prng.New(n.cfg.Seed).Fork("protocol")
		for _, name := range n.cfg.Names { // the runner would sort them
			env.Peers = append(env.Peers, protocol.Addr(name))
		}
		if n.paced(func() { n.inner, err = start(&env) }); err == nil && n.inner == nil {
			err = errors.New("the protocol returned no node")
		}
		return n, err
	}
}

func (n *node) input(f func()) {
	if n.unflushed && !n.cfg.Costs.Batches {
		n.Flush()
	}
	n.unflushed = true
	if n.paced(f); time.Since(n.reported) >= reportEvery {
		n.report(Report{})
	}
}

func (n *node) OnMessage(from protocol.Addr, message []byte) {
	n.input(func() {
		if from != n.net.Address() {
			n.chargeFor(n.cfg.Costs.ReceiveCost, len(message))
		}
		n.inner.OnMessage(from, message)
	})
}

func (n *node) OnTimer() {
	if n.Now() < n.timer { // by rounding
		n.armTimer()
		return
	}
	if n.cfg.Follows && n.scale == 0 {
		n.SetTimer(n.cfg.Timeouts.Heartbeat)
		return
	}
	n.timer = protocol.Never
	n.input(n.inner.OnTimer)
}

func (n *node) OnPeerEvent(e transport.Event) {
	if w, ok := n.inner.(protocol.PeerWatcher); ok {
		n.input(func() { w.OnPeerEvent(e) })
	}
}

func (n *node) OnRequest(c *protocol.Call) {
	o := c.Request.(Order)
	if c.Respond(nil); o.Scale > 0 {
		n.slowDown(o.Scale)
		return
	}
	n.input(func() {
		access, _ := protocol.ParseAccess(o.Text)
		n.chargeFor(n.cfg.Costs.RequestCost, len(access.Value))
		n.inner.OnRequest(&protocol.Call{Request: o.Text, Responder: responder{n, o.Request, access.Writes}})
	})
}

func (n *node) Flush() {
	if f, ok := n.inner.(protocol.Flusher); ok {
		n.paced(f.Flush)
	}
	n.unflushed = false
	if n.reported.IsZero() || n.standing() != n.last {
		n.report(Report{})
	}
}

func (n *node) standing() (r Standing) {
	if leader, ok := n.inner.(protocol.Leader); ok {
		r.Term, r.Leads = leader.Leads()
	}
	if specialist, ok := n.inner.(protocol.Specialist); ok {
		r.Role = specialist.Role()
	}
	return r
}

// report adds the node's role and its work.
func (n *node) report(r Report) {
	n.last, n.reported = n.standing(), time.Now()
	r.Standing, r.Work, n.work = n.last, n.work, Work{}
	r.Counts = n.tally.Take()
	n.send(r)
}

type responder struct {
	n       *node
	request uint64
	writes  bool
}

func (r responder) Finish(response any, refusal error) {
	if p, ok := response.([]byte); ok {
		response = string(p)
	}
	text, valueBytes := fmt.Sprint(response), 0
	if !r.writes && refusal == nil {
		valueBytes = len(text)
	}
	r.n.chargeFor(0, valueBytes)
	r.n.report(Report{Request: r.request, Response: text, Refused: refusal != nil})
}
