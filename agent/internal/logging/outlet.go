package logging

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// maxPending bounds the text that waits for a slow reader, in bytes.
const maxPending = 1 << 20

// Outlet stands between an agent and the reader of its output: a terminal, a pipe, a file, syslog. Writing to it
// neither blocks nor fails, whatever the reader does. Text that does not fit is dropped, and the next line that gets
// through says so.
type Outlet struct {
	lost func(w io.Writer, lines int)
	done chan struct{} // closed when the last piece is written

	mu      sync.Mutex
	more    sync.Cond // there is something to write, or the end
	pending []piece
	size    int // of all that is pending
	dropped int // lines, since the last report
	closed  bool
}

// piece is text on its way to one writer.
type piece struct {
	to   io.Writer
	text []byte
}

// NewOutlet returns an outlet. lost writes a line with the number of dropped lines before it.
func NewOutlet(lost func(w io.Writer, lines int)) *Outlet {
	o := &Outlet{lost: lost, done: make(chan struct{})}
	o.more.L = &o.mu
	go o.run()
	return o
}

// To returns a writer to w. Text through one outlet keeps its order.
func (o *Outlet) To(w io.Writer) io.Writer { return &intake{o, w} }

type intake struct {
	outlet *Outlet
	to     io.Writer
}

// Write implements io.Writer. It always succeeds.
func (i *intake) Write(p []byte) (int, error) {
	i.outlet.add(i.to, p)
	return len(p), nil
}

func (o *Outlet) add(to io.Writer, p []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || o.size+len(p) > maxPending {
		o.dropped += bytes.Count(p, []byte("\n"))
		return
	}
	o.size += len(p)
	if n := len(o.pending); n > 0 && o.pending[n-1].to == to {
		o.pending[n-1].text = append(o.pending[n-1].text, p...)
	} else {
		o.pending = append(o.pending, piece{to, bytes.Clone(p)})
	}
	o.more.Signal()
}

// run writes the text. Only it waits for the reader.
func (o *Outlet) run() {
	defer close(o.done)
	for {
		pieces, dropped, ok := o.take()
		if !ok {
			return
		}
		for _, p := range pieces {
			if dropped > 0 {
				var notice bytes.Buffer
				o.lost(&notice, dropped)
				p.text = append(notice.Bytes(), p.text...)
			}
			dropped = 0
			if _, err := p.to.Write(p.text); err != nil {
				dropped = bytes.Count(p.text, []byte("\n"))
			}
		}
		o.mu.Lock()
		o.dropped += dropped
		o.mu.Unlock()
	}
}

// take waits for something to write; false: there will be nothing more.
func (o *Outlet) take() ([]piece, int, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.pending) == 0 && !o.closed {
		o.more.Wait()
	}
	pieces, dropped := o.pending, o.dropped
	o.pending, o.size, o.dropped = nil, 0, 0
	return pieces, dropped, len(pieces) > 0
}

// Close writes pending text, for at most the given time, and drops all later text.
func (o *Outlet) Close(patience time.Duration) {
	o.mu.Lock()
	o.closed = true
	o.more.Signal()
	o.mu.Unlock()
	select {
	case <-o.done:
	case <-time.After(patience):
	}
}
