// Package loglimit keeps strangers from filling a log. It writes only a few lines of each kind in a while. The next
// line has the number of those that were left out.
package loglimit

import (
	"runtime/debug"
	"sync"

	"github.com/hashicorp/go-hclog"

	"concord/internal/loglimit/quota"
)

// The limits of package quota.
const (
	Interval = quota.Interval
	Few      = quota.Few
	Many     = quota.Many
)

// Limiter decides which lines are written.
type Limiter = quota.Limiter

// Args adds the number of lines that were left out to the arguments of one.
func Args(args []any, leftOut int) []any { return quota.Args(args, leftOut) }

// Log is a log for lines that strangers can cause. It is safe for concurrent use.
type Log struct {
	log      hclog.Logger
	gate     quota.Gate
	panicked sync.Mutex
}

// New returns a Log that writes to another one; nil: nowhere.
func New(log hclog.Logger) *Log {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	return &Log{log: log}
}

// Warn writes a warning, unless a few with the same message were written just now. The message is a constant; a
// stranger's text is in the arguments.
func (l *Log) Warn(message string, args ...any) { l.write(hclog.Warn, message, Few, message, args) }

// WarnLazily writes one of the Few warnings of a kind. It calls args only if it does, so a flood costs little.
func (l *Log) WarnLazily(kind, message string, args func() []any) {
	if leftOut, ok := l.gate.Pass(kind, Few, nil); ok {
		l.log.Warn(message, append(args(), leftOut...)...)
	}
}

// Hint writes one of the Few lines of a kind.
func (l *Log) Hint(level hclog.Level, kind, message string, args ...any) {
	l.write(level, kind, Few, message, args)
}

// Tell writes one of the Many lines of a kind.
func (l *Log) Tell(level hclog.Level, kind, message string, args ...any) {
	l.write(level, kind, Many, message, args)
}

// Panicked writes one of the Few errors about a panic that was recovered. Call it from the deferred function, where the
// stack still shows the place. A call that is left out waits for those that write, because its client will be told to
// look into the log.
func (l *Log) Panicked(message string, why any, args ...any) {
	l.panicked.Lock()
	defer l.panicked.Unlock()
	if leftOut, ok := l.gate.Pass(message, Few, nil); ok {
		l.log.Error(message, append(append(args, leftOut...), "panic", why, "stack", string(debug.Stack()))...)
	}
}

func (l *Log) write(level hclog.Level, kind string, most int, message string, args []any) {
	if args, ok := l.gate.Pass(kind, most, args); ok {
		l.log.Log(level, message, args...)
	}
}
