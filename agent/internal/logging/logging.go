// Package logging makes the agent's logger, in the format that operators of Consul know:
//
//	2006-01-02T15:04:05.000Z [INFO]  raft: entering leader state: term=2
//
// It writes to terminals, files and syslog, and never waits for a reader.
package logging

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/hashicorp/go-hclog"

	"concord/internal/text/escape"
)

// Config says how much to log, in which form, and where besides standard output.
type Config struct {
	Level hclog.Level
	JSON  bool
	File  FileConfig
	// Syslog is the facility of syslog that the log goes to, too; empty: none.
	Syslog string
}

// ParseLevel reads a level's name, in any case.
func ParseLevel(name string) (hclog.Level, error) {
	switch strings.ToLower(name) {
	case "trace":
		return hclog.Trace, nil
	case "debug":
		return hclog.Debug, nil
	case "info":
		return hclog.Info, nil
	case "warn":
		return hclog.Warn, nil
	case "err", "error":
		return hclog.Error, nil
	}
	return hclog.NoLevel, fmt.Errorf("Invalid log level: %s. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]",
		name)
}

// New returns a logger that writes lines, or JSON objects, to w. Its level can be changed later, for all loggers made
// from it.
func New(level hclog.Level, json bool, w io.Writer) hclog.Logger {
	log := hclog.NewInterceptLogger(options(level, json, w))
	return flat{log, &readers{log: log}}
}

func options(level hclog.Level, json bool, w io.Writer) *hclog.LoggerOptions {
	return &hclog.LoggerOptions{Level: level, JSONFormat: json, Output: escaper{w, json},
		TimeFormat: "2006-01-02T15:04:05.000Z", TimeFn: func() time.Time { return time.Now().UTC() }}
}

// escaper leaves exactly the control characters of an entry escaped. hclog also escapes ordinary spelling in the values
// of a line, and misses control characters in its message and in JSON.
type escaper struct {
	to   io.Writer
	json bool
}

func (e escaper) Write(entry []byte) (int, error) {
	text := string(entry)
	if e.json {
		text = escape.JSON(text)
	} else {
		text = escape.Controls(escape.Spelling(text), "\n\t")
	}
	if _, err := e.to.Write([]byte(text)); err != nil {
		return 0, err
	}
	return len(entry), nil
}

// flat is a logger that keeps each entry on one line. So tools that read logs, and people who search them, see whole
// entries.
type flat struct {
	hclog.Logger
	also *readers
}

// readers also get the entries of a logger and of those made from it, each from a level of its own.
type readers struct {
	log hclog.InterceptLogger
	n   atomic.Int32
}

// Follow writes later entries of a level and above to w, too, whatever the logger's own level is. The logger must be
// one of New, or made from it; others have no entries to follow. w must not wait.
func Follow(log hclog.Logger, level hclog.Level, json bool, w io.Writer) (end func()) {
	l, ok := log.(flat)
	if !ok {
		return func() {}
	}
	reader := hclog.NewSinkAdapter(options(level, json, w))
	l.also.log.RegisterSink(reader)
	l.also.n.Add(1)
	return func() {
		l.also.n.Add(-1)
		l.also.log.DeregisterSink(reader)
	}
}

func (l flat) Log(level hclog.Level, msg string, args ...any) {
	if level >= l.GetLevel() || l.also.n.Load() > 0 { // the others cost nothing
		named, msg := l.module(msg)
		named.Log(level, msg, flatten(args)...)
	}
}

// module takes the component from the beginning of a message, such as "agent: ". In JSON it has a field of its own.
func (l flat) module(msg string) (hclog.Logger, string) {
	component, rest, found := strings.Cut(msg, ": ")
	other := func(r rune) bool { return r != '.' && !unicode.IsLower(r) }
	if !found || l.Name() != "" || strings.ContainsFunc(component, other) {
		return l.Logger, msg
	}
	return l.Logger.Named(component), rest
}

// IsDebug implements hclog.Logger. It is true if anybody reads such lines.
func (l flat) IsDebug() bool { return l.Logger.IsDebug() || l.also.n.Load() > 0 }

func (l flat) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

func (l flat) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

func (l flat) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

func (l flat) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

func (l flat) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l flat) With(args ...any) hclog.Logger { return flat{l.Logger.With(flatten(args)...), l.also} }

func (l flat) Named(name string) hclog.Logger { return flat{l.Logger.Named(name), l.also} }

func (l flat) ResetNamed(name string) hclog.Logger { return flat{l.Logger.ResetNamed(name), l.also} }

// flatten makes one line of each value with several lines. The arguments themselves do not change.
func flatten(args []any) []any {
	out := args
	for i, v := range args {
		var text string
		switch v := v.(type) {
		case string:
			text = v
		case error:
			text = v.Error()
		}
		if !strings.ContainsAny(text, "\n\t") {
			continue
		}
		if &out[0] == &args[0] {
			out = append([]any{}, args...)
		}
		out[i] = OneLine(text)
	}
	return out
}

// blank tells whether a character is a space that belongs to no name's spelling.
func blank(r rune) bool { return r < unicode.MaxASCII && unicode.IsSpace(r) }

// OneLine joins the lines of a text: "2 errors occurred:\n\t* a\n\t* b\n" becomes "2 errors occurred: a; b".
func OneLine(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimPrefix(strings.Join(strings.FieldsFunc(line, blank), " "), "* ")
		switch {
		case line == "":
			continue
		case strings.HasSuffix(b.String(), ":"):
			b.WriteString(" ")
		case b.Len() > 0:
			b.WriteString("; ")
		}
		b.WriteString(line)
	}
	return b.String()
}
