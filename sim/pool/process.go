package pool

import (
	"fmt"
	"net/netip"
	"time"

	"concord/gossip"
	"concord/internal/prng"
	"concord/internal/tick"
)

// Process is what runs on a host: a member of SWIM, or the node of another protocol. The host passes it no input while
// the host is held up.
type Process interface {
	Receive(Message)
	// Wake does the due work, if there is any. It is also called when the host is no longer held up.
	Wake()
	// StreamFailed tells that a connection was refused, or has timed out.
	StreamFailed(to netip.AddrPort, refused bool)
}

// Message has arrived at a Process.
type Message struct {
	// From is the index of the sender's host, and Source the address that it had.
	From   int
	Source netip.AddrPort
	// Conn is the connection for a response, or 0.
	Conn    uint64
	Stream  bool
	Payload []byte
}

// Launch begins a life of the host, in which a process runs. It returns the random numbers of that life.
func (h *Host) Launch(p Process) *prng.Rand {
	h.life++
	h.outage = h.w.Now() - h.died
	h.process, h.left, h.held, h.muted, h.blocked, h.inbox = p, false, 0, 0, 0, nil
	h.wakes, h.alarm = tick.Never, h.inThisLife(h.wake)
	h.note("start")
	return h.rng.Fork(fmt.Sprint(h.life))
}

// Send sends a message of the host's process. A stream arrives no earlier than notBefore, and Send returns when it arrives.
func (h *Host) Send(s *gossip.Send, notBefore time.Duration) (arrives time.Duration) {
	arrives = h.w.post(h, s, notBefore)
	h.held = max(h.held, h.blocked)
	return arrives
}

// At calls f at a time, unless the present process has ended by then.
func (h *Host) At(at time.Duration, f func()) { h.w.At(at, "timer", h.index, h.inThisLife(f)) }

// Ring wakes the process, now or when the host is no longer held up.
func (h *Host) Ring() {
	if !h.isHeld() {
		h.process.Wake()
	}
}

// swimProcess is the Process of Host.Pool.
type swimProcess struct{ h *Host }

// Receive leaves it to the trial to decide about senders of unreadable messages.
func (p swimProcess) Receive(m Message) {
	_ = p.h.Pool.ReceiveOver(p.h.w.Now(), m.Source, m.Conn, m.Stream, m.Payload)
	p.h.done()
}

func (p swimProcess) Wake() { p.h.tick() }

func (p swimProcess) StreamFailed(to netip.AddrPort, refused bool) {
	if refused {
		p.h.Pool.StreamRefused(p.h.w.Now(), to)
	} else {
		p.h.Pool.StreamFailed(p.h.w.Now(), to)
	}
	p.h.done()
}
