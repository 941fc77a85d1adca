package program

import (
	"bytes"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/cli"
	"concord/agent/internal/logging"
)

// console is an agent's standard output and error, and the other places of its log. It outlives the readers: they may
// be slow, stop reading, or end.
type console struct {
	lost    func(w io.Writer, lines int)
	outlets []*logging.Outlet
	ui      cli.UI
	// log holds its text back until it is opened, so that the log does not mix with the banner.
	log *gatedWriter
}

// newConsole returns the console of the process. lost writes a line that says how many are missing.
func newConsole(lost func(w io.Writer, lines int)) *console {
	// Go ends a process that writes to a standard output without a reader, unless the process asks for the signal. To
	// ignore the signal would be no better, because scripts of the agent would inherit that.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	c := &console{lost: lost, outlets: []*logging.Outlet{logging.NewOutlet(lost)}}
	out, errs := c.outlets[0].To(os.Stdout), c.outlets[0].To(os.Stderr)
	log.SetOutput(errs) // libraries write there
	c.ui, c.log = cli.Streams{Out: out, Err: errs}, &gatedWriter{out: out}
	return c
}

// entries is a console for a log in JSON. All output consists of entries, so the reader needs to know no other form.
type entries struct {
	cli.UI
	log hclog.Logger
}

func (c *console) entries() cli.UI { return &entries{c.ui, logging.New(hclog.Info, true, c.log.out)} }

func (e *entries) Output(text string) { e.each(hclog.Info, text) }
func (e *entries) Warn(text string)   { e.each(hclog.Warn, text) }
func (e *entries) Error(text string)  { e.each(hclog.Error, text) }

func (e *entries) each(level hclog.Level, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if line = strings.TrimSpace(strings.TrimPrefix(line, "==> ")); line != "" {
			e.log.Log(level, line)
		}
	}
}

// also returns a writer to another place of the log. If that place does not take it, the others do not wait.
func (c *console) also(w io.Writer) io.Writer {
	o := logging.NewOutlet(c.lost)
	c.outlets = append(c.outlets, o)
	return o.To(w)
}

// close writes the rest, if there is a reader.
func (c *console) close() {
	for _, o := range c.outlets {
		o.Close(time.Second)
	}
}

// gatedWriter holds its text back until it is opened. An agent logs little while it starts, so the text is bounded.
type gatedWriter struct {
	out io.Writer

	mu     sync.Mutex
	held   bytes.Buffer
	opened bool
}

func (w *gatedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.opened {
		return w.out.Write(p)
	}
	return w.held.Write(p)
}

// open writes what was held back, and from then on everything at once.
func (w *gatedWriter) open() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held.WriteTo(w.out)
	w.opened = true
}
