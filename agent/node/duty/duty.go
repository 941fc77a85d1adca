package duty

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

// Duty is a periodic task of the leader.
type Duty interface {
	// Deadline is when Tick is due. Tick does the work, and sets the next deadline.
	Deadline() time.Duration
	Tick(Leadership)
	// Lead is called when this server becomes the leader, and Follow when it steps down.
	Lead(Leadership)
	Follow()
}

// Server is the server that the duties work for, whether it leads or not.
type Server interface {
	// Now is the monotonic time, and Wall the wall clock. Neither changes during one input of the server.
	Now() time.Duration
	Wall() time.Time
	// Request makes a request of the server's own. It may call done at once.
	Request(req *wire.Request, done func(*wire.Response))
	Log(level Level, component, message string, args ...any)
	// Leadership returns the present one, and false if this server does not lead.
	Leadership() (Leadership, bool)
}

// Level is the level of a log line.
type Level uint8

const (
	Info Level = iota
	Warn
	Error
)

// Term is one term in which a server leads. Values for the same term are equal.
type Term interface {
	// Lasts reports whether the server still leads in this term.
	Lasts() bool
	// Propose appends a command to the log in this term, or fails. It is never forwarded to a later leader.
	Propose(cmd catalog.Command, done func(*wire.Response))
}

// Leadership is a server while it leads. Code that only a leader may run takes one.
type Leadership struct {
	Server
	Term
}

// Read runs a query without any check of permissions. It calls then only if the leadership has lasted.
func (l Leadership) Read(q catalog.Query, then func(Leadership, *wire.Response)) {
	l.Request(&wire.Request{Trusted: true, Read: &wire.Read{Query: q}}, l.still(then))
}

// still drops a response that arrives after the leadership has ended. The next leader decides for itself.
func (l Leadership) still(then func(Leadership, *wire.Response)) func(*wire.Response) {
	return func(resp *wire.Response) {
		if l.Lasts() {
			then(l, resp)
		}
	}
}

func ignore(*wire.Response) {}

const (
	never = tick.Never
	// RetryDelay is how soon a duty retries after a failed read or proposal.
	RetryDelay = time.Second
)

// base is the part that all duties have in common.
type base struct {
	s   Server
	cfg *Config
	at  time.Duration // the deadline
}

// idle returns a copy without a deadline.
func (b base) idle() base { return base{b.s, b.cfg, never} }

func (b *base) Deadline() time.Duration { return b.at }
func (b *base) Lead(Leadership)         {}
func (b *base) Follow()                 { b.at = never }

// by brings the deadline forward, if it is later.
func (b *base) by(at time.Duration) { b.at = min(b.at, at) }
