// Package transporttest checks that a transport.Endpoint does what the Raft driver and the gossip runner rely on. The
// comment of package transport lists the rules. One test checks yours:
//
//	func TestEndpoint(t *testing.T) {
//		network := NewNetwork()
//		transporttest.Run(t, transporttest.Suite{
//			New: func(t *testing.T) transport.Endpoint { return network.Listen() },
//		})
//	}
//
// Each rule is a subtest, whose failure says what to change. The network must be healthy: it may lose datagrams, but no
// stream envelope. Run the test with -race too, because a passing run cannot prove that concurrent calls are safe.
package transporttest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"concord/transport"
)

// Suite describes the transport under test.
type Suite struct {
	// New returns another endpoint on the same network, with a new address, and not started. The suite closes it.
	New func(t *testing.T) transport.Endpoint
	// Reopen returns a new endpoint at the address of a closed endpoint. If it is nil, restarts are not checked.
	Reopen func(t *testing.T, addr transport.Addr) transport.Endpoint
	// Advance is for simulated networks. It lets a little virtual time pass, and may call handlers. The suite calls it
	// again and again while it waits, from the test's goroutine. If Advance is set, the suite never calls Send
	// concurrently.
	Advance func()
}

// Run checks the rules one after another, each with new endpoints.
func Run(t *testing.T, s Suite) {
	t.Helper()
	if s.New == nil {
		t.Fatal("transporttest: Suite.New is nil: set it to a function that returns a new endpoint")
	}
	for _, r := range rules {
		if r.name == "Restart" && s.Reopen == nil {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			if problem := s.try(t, r.check); problem != "" {
				t.Error(problem)
			}
		})
	}
}

const (
	// patience is how long the suite waits for what must happen. Only a failure takes that long.
	patience = 30 * time.Second
	// pause is the time between two looks at a condition.
	pause = time.Millisecond
	// moment is the number of pauses before an envelope is sent again, or before the suite believes that nothing comes.
	moment = 100
)

// trial is the run of one rule.
type trial struct {
	Suite
	t         *testing.T
	nodes     []*node
	datagrams []transport.Envelope // that carry has sent
}

// violation ends a trial, as a panic.
type violation string

func fail(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }

// try returns the first violation, or nothing.
func (s Suite) try(t *testing.T, check func(*trial)) string {
	tr := &trial{Suite: s, t: t}
	problem := violationOf(func() { check(tr) })
	for _, n := range tr.nodes {
		if closing := violationOf(func() { n.close() }); problem == "" {
			problem = closing
		}
	}
	return problem
}

func violationOf(f func()) (problem string) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case violation:
			problem = string(v)
		default:
			panic(v)
		}
	}()
	f()
	return ""
}

// returns fails unless f returns in time. No virtual time passes meanwhile.
func returns(advice string, f func()) {
	select {
	case <-inBackground(f):
	case <-time.After(patience):
		fail("%s", advice)
	}
}

func inBackground(f func()) (done chan struct{}) {
	done = make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

// pass lets time pass for a number of pauses, or until a condition holds. It tells whether it does.
func (tr *trial) pass(pauses int, holds func() bool) bool {
	for ; pauses > 0 && !holds(); pauses-- {
		if tr.Advance != nil {
			tr.Advance()
		} else {
			time.Sleep(pause)
		}
	}
	return holds()
}

// await tells whether a condition comes to hold in time. It calls again, if that is not nil, after each moment.
func (tr *trial) await(holds func() bool, again func()) bool {
	for range patience / (moment * pause) {
		if tr.pass(moment, holds) {
			return true
		}
		if again != nil {
			again()
		}
	}
	return false
}

func (tr *trial) settle() { tr.pass(moment, func() bool { return false }) }

// node is an endpoint, and the handler that records what it gets.
type node struct {
	transport.Endpoint
	addr transport.Addr
	// during is called in each call of the handler, with the zero value for an event. It is set before Start.
	during func(transport.Envelope)

	mu    sync.Mutex
	got   []transport.Envelope
	calls int
}

func (tr *trial) adopt(e transport.Endpoint) *node {
	n := &node{Endpoint: e, addr: e.Address(), during: func(transport.Envelope) {}}
	tr.nodes = append(tr.nodes, n)
	return n
}

func (tr *trial) unstarted() *node { return tr.adopt(tr.New(tr.t)) }
func (tr *trial) started() *node   { return tr.unstarted().start() }

func (n *node) start() *node {
	returns("Start does not return: receive in a goroutine", func() { n.Start(n) })
	return n
}

func (n *node) close() (err error) {
	returns("Close does not return: stop the endpoint's goroutines, without waiting for peers", func() { err = n.Close() })
	return err
}

func (n *node) Deliver(e transport.Envelope) {
	n.mu.Lock()
	n.got, n.calls = append(n.got, e), n.calls+1
	n.mu.Unlock()
	n.during(e)
}

func (n *node) PeerEvent(transport.Event) {
	n.mu.Lock()
	n.calls++
	n.mu.Unlock()
	n.during(transport.Envelope{})
}

func (n *node) arrived() []transport.Envelope {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clip(n.got)
}

func (n *node) called() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.calls
}

// has is the condition that so many envelopes have arrived.
func (n *node) has(count int) func() bool { return func() bool { return len(n.arrived()) >= count } }

const sendBlocks = "Send does not return: put the envelope into a queue for its peer, drop it if that is full, " +
	"and dial, write and call handlers in other goroutines"

func (n *node) send(e transport.Envelope) { returns(sendBlocks, func() { n.Send(e) }) }
