package sockets

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"concord/internal/sys/socketerr"
)

// warnings is the log of the transports beneath an endpoint, which have limited the rate of their lines already. It
// adds remedies. It also spares the default logger, because the program has not asked for these lines.
type warnings struct {
	*slog.Logger
	tls     *tls.Config
	repeats *repeats // nil: the program has its own logger, which gets every line
}

func newWarnings(c Config) warnings {
	w := warnings{Logger: cmp.Or(c.Log, slog.Default()), tls: c.TLS.Clone()}
	if c.Log == nil {
		w.repeats = &repeats{known: map[problem]*episode{}}
	}
	return w
}

// Warn takes a line of the transports. Its attribute "to" names a peer that this endpoint has dialled.
func (w warnings) Warn(message string, args ...any) {
	err := attribute[error](args, "error")
	p := problem{message: message, to: attribute[string](args, "to"), hangUp: isHangUp(err)}
	if p.remedy = remedy(w.tls, err, p.to != ""); p.remedy != "" {
		args = append(slices.Clip(args), "remedy", p.remedy)
	}
	if w.repeats == nil || w.repeats.due(p, time.Now()) {
		w.Logger.Warn(message, args...)
	}
}

func attribute[T any](args []any, key string) (value T) {
	for pair := range slices.Chunk(args, 2) {
		if pair[0] == key {
			value, _ = pair[len(pair)-1].(T)
		}
	}
	return value
}

// isHangUp reports whether a connection was closed without a reason, as when either side stops during the handshake.
func isHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		socketerr.Is(err, syscall.ECONNRESET) || socketerr.Is(err, syscall.EPIPE)
}

// problem is what the repetitions of a line have in common. It has no source address, because each connection has
// another port, and a stranger may have many hosts.
type problem struct {
	message, to, remedy string
	hangUp              bool
}

const (
	// hangUpGrace is how long a peer may hang up before that is a problem, and not a shutdown.
	hangUpGrace = 5 * time.Second
	// firstPause is the time between the first two lines about a problem. Each later pause is twice as long, so a problem
	// that lasts a year takes 20 lines.
	firstPause = time.Minute
	// overAfter is how long a problem must be absent to be reported as a new one.
	overAfter = time.Hour
	// maxProblems bounds the problems that are told apart by their peer.
	maxProblems = 64
)

// repeats decides when a problem is worth another line.
type repeats struct {
	mu    sync.Mutex
	known map[problem]*episode
}

// episode is a time in which a problem keeps occurring.
type episode struct {
	last, next time.Time // its last occurrence, and the earliest time for its next line
	pause      time.Duration
}

func (r *repeats) due(p problem, now time.Time) bool {
	if p.hangUp && p.to == "" {
		return false // A check of the port does that. If it was a peer, that one reports it.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.known, func(_ problem, e *episode) bool { return e.isOver(now) })
	if r.known[p] == nil && len(r.known) >= maxProblems {
		p.to = ""
	}
	e := r.known[p]
	if e == nil {
		e = &episode{next: now, pause: firstPause}
		if r.known[p] = e; p.hangUp {
			e.next = now.Add(hangUpGrace)
		}
	}
	if e.last = now; now.Before(e.next) {
		return false
	}
	e.next, e.pause = now.Add(e.pause), 2*e.pause
	return true
}

// isOver forgets a hang-up sooner if it was never reported, so that two restarts of a peer do not add up to a problem.
func (e *episode) isOver(now time.Time) bool {
	if reported := e.pause > firstPause; !reported {
		return now.Sub(e.last) > firstPause
	}
	return now.Sub(e.last) > overAfter
}
