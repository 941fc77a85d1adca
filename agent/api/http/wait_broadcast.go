package httpapi

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"concord/agent/api/admission"
)

// broadcast is the http.ResponseWriter of a cohort. It sends the same bytes to all members.
//
// It keeps the whole response while there is memory, so that each member reads at its own pace. Otherwise it must send
// pieces at the pace of the slowest. So it goes on with one member, and the others get responses of their own.
type broadcast struct {
	s        *Server
	conn     *conn // stands for all members, towards the agent's limits, with the address of the one that asks
	seal     func() []*parked
	separate func(p *parked, waits bool) // waits: for a change, as it asked

	header   http.Header
	status   int
	members  []*member // nil until the response begins
	buffered bytes.Buffer
	held     admission.Request // for buffered, if that is large
	length   int               // of the body, if the header has it; else -1
	written  int
	begun    bool // the header is sent
	ended    bool

	evicted atomic.Bool // others need the memory
}

// member is a receiver of a broadcast.
type member struct {
	*parked
	writing atomic.Bool
	failed  bool
}

// evictor is the connection that is closed if a cohort hardly reads.
type evictor struct {
	net.Conn
	b *broadcast
}

func (s evictor) Close() error {
	s.b.evicted.Store(true)
	return nil
}

func newBroadcast(s *Server, seal func() []*parked, separate func(*parked, bool)) *broadcast {
	b := &broadcast{s: s, seal: seal, separate: separate, header: http.Header{}, length: -1}
	b.conn = &conn{Conn: evictor{b: b}, of: &s.conns}
	return b
}

func (b *broadcast) Header() http.Header { return b.header }

func (b *broadcast) WriteHeader(status int) {
	if b.status != 0 {
		return
	}
	sealed := b.seal()
	if status == http.StatusTooManyRequests { // the limit may be one for the asker alone
		sealed = slices.DeleteFunc(sealed, func(p *parked) bool {
			other := p.origin.Address != b.conn.host
			if other {
				b.separate(p, true)
			}
			return other
		})
	}
	all := make([]member, len(sealed))
	b.status, b.members = status, make([]*member, len(sealed))
	for i, p := range sealed {
		all[i].parked, b.members[i] = p, &all[i]
	}
	if n, err := strconv.Atoi(b.header.Get("Content-Length")); err == nil {
		b.length = n
	}
}

func (b *broadcast) Write(p []byte) (int, error) {
	if b.WriteHeader(http.StatusOK); b.ended {
		return 0, http.ErrContentLength
	}
	if b.written == 0 && len(p) > 0 && b.header["Content-Type"] == nil && b.header["Content-Encoding"] == nil {
		b.header.Set("Content-Type", http.DetectContentType(p))
	}
	b.written += len(p)
	if b.canBuffer(b.buffered.Len() + len(p)) {
		return b.buffered.Write(p)
	}
	last := b.written == b.length
	if !last && len(b.members) > 1 {
		for _, m := range b.members[1:] {
			b.separate(m.parked, false)
		}
		b.members = b.members[:1]
	}
	if !b.send(p, last) {
		return 0, errGone
	}
	return len(p), nil
}

// canBuffer tells whether so many bytes are to be buffered. A body of known length is in memory already.
func (b *broadcast) canBuffer(size int) bool {
	if size <= max(pieceOfList, b.buffered.Cap()) {
		return true
	}
	if len(b.members) < 2 || b.length >= 0 {
		return false
	}
	if !b.s.limits.HoldSpare(&b.held, b.conn.caller(), 2*size) { // so the buffer grows
		return false
	}
	b.buffered = *bytes.NewBuffer(append(make([]byte, 0, 2*size), b.buffered.Bytes()...))
	return true
}

// finish sends the rest. If the response is not whole, it closes the connections, so that it does not look so.
func (b *broadcast) finish(whole bool) {
	b.WriteHeader(http.StatusOK)
	switch {
	case b.ended:
	case whole:
		b.send(nil, true)
	default:
		for _, m := range b.members {
			_ = m.own.Close()
			m.end(http.StatusInternalServerError)
			m.finish()
		}
	}
	b.held.Release()
}

// send sends what is buffered and p, and tells whether any member has read it.
func (b *broadcast) send(p []byte, last bool) bool {
	parts := b.frame(p, last)
	b.ended = last
	defer b.buffered.Reset()
	defer b.conn.resumeEncoding(b.conn.pauseEncoding())
	var read atomic.Bool
	b.each(b.buffered.Len()+len(p), func(m *member) {
		if last {
			m.end(b.status)
			defer m.finish()
		}
		for i := 0; i < len(parts) && !m.failed; i++ {
			if _, err := m.conn.Write(parts[i]); err != nil {
				m.failed = true
				_ = m.own.Close()
			}
		}
		if !m.failed {
			read.Store(true)
		}
	})
	return read.Load()
}

// frame returns the next bytes of the response, in one part if they are few.
func (b *broadcast) frame(p []byte, last bool) (parts [][]byte) {
	var head, tail bytes.Buffer
	size := b.buffered.Len() + len(p)
	if !b.begun {
		if last {
			b.length = size
			b.header.Set("Content-Length", strconv.Itoa(size))
		} else if b.length < 0 {
			b.header.Set("Transfer-Encoding", "chunked")
		}
		b.header.Set("Date", cmp.Or(b.header.Get("Date"), time.Now().UTC().Format(http.TimeFormat)))
		fmt.Fprintf(&head, "HTTP/1.1 %d %s\r\n", b.status, http.StatusText(b.status))
		_ = b.header.Write(&head) // a buffer takes everything
		head.WriteString("\r\n")
		b.begun = true
	}
	if b.length < 0 && size > 0 {
		fmt.Fprintf(&head, "%x\r\n", size)
		tail.WriteString("\r\n")
	}
	if b.length < 0 && last {
		tail.WriteString("0\r\n\r\n")
	}
	for _, part := range [][]byte{head.Bytes(), b.buffered.Bytes(), p, tail.Bytes()} {
		if len(part) > 0 {
			parts = append(parts, part)
		}
	}
	if size <= pieceSize {
		return [][]byte{bytes.Join(parts, nil)}
	}
	return parts
}

// superviseInterval is how often a broadcast looks at the members that are still reading.
const superviseInterval = 50 * time.Millisecond

// moreWriters is how often the writers of a broadcast are doubled, until each member has had one.
const moreWriters = 10 * time.Millisecond

// each calls write for all members, and waits for that. Few goroutines do it unless writes block. size is how much is
// written.
func (b *broadcast) each(size int, write func(*member)) {
	var taken, finished atomic.Int64
	all, done := int64(len(b.members)), make(chan struct{})
	writer := func() {
		for i := taken.Add(1); i <= all; i = taken.Add(1) {
			m := b.members[i-1]
			m.writing.Store(true)
			write(m)
			m.writing.Store(false)
			if finished.Add(1) == all {
				close(done)
			}
		}
	}
	if all == 0 || all == 1 && size <= pieceSize {
		writer()
		return
	}
	defer b.supervise()
	look := time.NewTicker(moreWriters)
	defer look.Stop()
	for writers := int64(runtime.GOMAXPROCS(0)); ; writers = min(2*writers, all) {
		left := all - taken.Load()
		for range min(writers, left) {
			go writer()
		}
		if left <= 0 {
			look.Reset(superviseInterval)
		}
		select {
		case <-done:
			return
		case <-look.C:
			b.supervise()
		}
	}
}

// supervise gives the cohort the pace of the fastest member that is still reading. If the cohort is evicted, it closes
// the connections of all those.
func (b *broadcast) supervise() {
	var best admission.Pace
	found := false
	for _, m := range b.members {
		if !m.writing.Load() {
			continue
		}
		if b.evicted.Load() {
			_ = m.own.Close()
		}
		if p := m.own.Pace(); !found || p.Lag < best.Lag {
			best, found = p, true
		}
	}
	b.conn.setPace(best)
}
