package agenttest

import (
	"context"
	"sync/atomic"
	"time"

	"concord/agent/test/memnet"
	"concord/internal/sys/sleep"
)

// forever is longer than any test.
const forever = 10000 * time.Hour

// SlowDisk prolongs each sync of a server's log and state. Like all delays of storage, it ends when the agent stops.
func (a *Agent) SlowDisk(by time.Duration) (heal func()) { return a.disk.set(by) }

// HangDisk lets no sync of a server's log or state finish.
func (a *Agent) HangDisk() (heal func()) { return a.disk.set(forever) }

// SlowStateMachine prolongs each batch of entries that a server applies.
func (a *Agent) SlowStateMachine(by time.Duration) (heal func()) { return a.machine.set(by) }

// StickStateMachine keeps a server from applying entries. It still stores and acknowledges them.
func (a *Agent) StickStateMachine() (heal func()) { return a.machine.set(forever) }

// CutFrom drops all packets between the agent and the others. The list may include the agent itself.
func (a *Agent) CutFrom(others ...*Agent) (heal func()) {
	self := []*Agent{a}
	return a.w.Net.Add(append(losses(self, others), losses(others, self)...)...)
}

// DeafTo drops the packets that the others send to the agent.
func (a *Agent) DeafTo(others ...*Agent) (heal func()) {
	return a.w.Net.Add(losses(others, []*Agent{a})...)
}

// MuteTo drops the packets that the agent sends to the others.
func (a *Agent) MuteTo(others ...*Agent) (heal func()) {
	return a.w.Net.Add(losses([]*Agent{a}, others)...)
}

func losses(senders, receivers []*Agent) (rules []memnet.Rule) {
	for _, from := range senders {
		for _, to := range receivers {
			rules = append(rules, memnet.Rule{From: from.Host, To: to.Host, Loss: 1})
		}
	}
	return rules
}

// brake holds up one kind of a server's work.
type brake struct{ current atomic.Pointer[braking] }

type braking struct{ wait, release func() }

// set replaces the delay, and frees the work that waits for the former one.
func (b *brake) set(delay time.Duration) (release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	if former := b.current.Swap(&braking{func() { sleep.For(ctx, delay) }, cancel}); former != nil {
		former.release()
	}
	return cancel
}

func (b *brake) wait() {
	if c := b.current.Load(); c != nil {
		c.wait()
	}
}

func (b *brake) release() {
	if c := b.current.Swap(nil); c != nil {
		c.release()
	}
}
