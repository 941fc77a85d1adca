package httpapi

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"concord/agent/api/admission"
	"concord/agent/api/audit"
	"concord/agent/api/call"
	"concord/agent/wire"
)

// heartbeat is how long streams are silent. Proxies end connections that are silent for a minute.
const heartbeat = 20 * time.Second

// stream sends what its client lacks of some reads, whenever one of them changes. While nothing does, it is one
// goroutine that waits for the end of the connection. net/http has no part in it any more.
type stream struct {
	of     *feeds
	conn   net.Conn
	host   string // of the client
	origin wire.Origin
	reads  []fedRead
	share  int      // of maxFollowed
	has    progress // belongs to the goroutine that writes
	// writing says whether a goroutine writes, and whether it has to look again after that.
	writing atomic.Int32
	beat    atomic.Bool // a heartbeat is due
	closed  []func(audit.Response)
}

// fedRead is a read of a stream.
type fedRead struct {
	name []byte    // as JSON
	read *followed // nil: feed has it
	feed *feed
	at   int // in feed.subscribers, whose mutex guards it
}

const (
	idle = iota
	writing
	writingOld // what is being written may be old
)

// beginStream begins a stream, which goes on after the request.
func (x *exchange) beginStream(named []namedRead) (err error) {
	if _, err := x.admitWaiting(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			x.conn.stopWaiting()
		}
	}()
	agent := x.s.api.Agent(&x.call.Caller)
	permissions, err := agent.PermissionsKey(x.r.Context())
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(x.r.RemoteAddr) // empty for a unix socket
	st := &stream{of: &x.s.feeds, host: host, origin: x.call.Caller.Origin, reads: make([]fedRead, len(named)),
		has: progress{view: viewOf(named, permissions), reads: make([]clientHas, 0, len(named))}}
	for i := range named {
		r := &named[i]
		r.caller = call.Caller{Secret: x.call.Caller.Secret, Origin: st.origin}
		r.in.Strict = x.in.Strict
		name, _ := json.Marshal(r.name) // a text can always be encoded
		st.reads[i] = fedRead{name: name, read: &r.followed}
		if r.isLog() {
			st.has.addLog(r)
			st.share += logShare
		} else {
			st.has.add(r.datacenter, r.upTo)
			st.share++
		}
	}
	st.has.resume(x.r.Header.Get("Last-Event-ID"))
	if st.closed, err = x.auditReads(named); err != nil {
		return err
	}
	st.writing.Store(writing) // until there is a connection
	if err := st.of.join(st, agent.Token()+" "+permissions); err != nil {
		st.account()
		return err
	}
	conn, err := x.takeOver()
	if err != nil {
		st.end()
		return err
	}
	st.of.start(st, conn)
	return nil
}

// takeOver sends the header of a stream, and takes the connection from net/http with its buffers and its goroutine.
func (x *exchange) takeOver() (net.Conn, error) {
	h := x.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no")       // nginx would wait until there is more
	h.Set("Transfer-Encoding", "identity") // the end of the connection is that of the response
	if x.r.Header["Accept-Encoding"] != nil {
		h.Set(gzhttp.HeaderNoCompression, "")
	}
	_, _ = x.w.Write([]byte(":\n\n")) // a client learns at once that the stream has begun
	if err := http.NewResponseController(x.w).Flush(); err != nil {
		return nil, err
	}
	conn, _, err := hijack(x.w)
	return conn, err
}

// follow waits until the client has gone, and sends it heartbeats.
func (st *stream) follow() {
	defer st.end()
	var more [1]byte
	for {
		if st.conn.SetReadDeadline(time.Now().Add(st.of.heartbeat)) != nil {
			return
		}
		// A client has nothing to say. One that does so nevertheless waits for a response that will not come.
		if _, err := st.conn.Read(more[:]); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		st.beat.Store(true)
		st.wake()
	}
}

// end gives back all that the stream has.
func (st *stream) end() {
	st.of.leave(st)
	if st.conn != nil {
		_ = st.conn.Close()
	}
	st.account()
}

// account completes the records of the reads in the audit log.
func (st *stream) account() {
	for i, end := range st.closed {
		code := http.StatusServiceUnavailable
		if f := st.reads[i].feed; f != nil {
			if s := f.now.Load(); s != nil {
				code = s.status
			}
		}
		end(audit.Response{Status: code})
	}
}

// wake makes the stream send what its client lacks. It does not wait for that.
func (st *stream) wake() {
	for {
		switch was := st.writing.Load(); {
		case was == writingOld:
			return
		case st.writing.CompareAndSwap(was, was+1):
			if was == idle {
				go st.write()
			}
			return
		}
	}
}

var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 16<<10) }}

// write sends what the client lacks, until it lacks nothing.
func (st *stream) write() {
	w := writers.Get().(*bufio.Writer)
	w.Reset(st.conn)
	defer func() {
		w.Reset(nil)
		writers.Put(w)
	}()
	for {
		err := st.send(w)
		if err == nil {
			err = w.Flush()
		}
		if err != nil {
			_ = st.conn.Close() // follow notices, and nothing is written any more
			return
		}
		if st.writing.CompareAndSwap(writing, idle) {
			return
		}
		st.writing.Store(writing)
	}
}

// send writes the news of all reads.
func (st *stream) send(w *bufio.Writer) error {
	beat := st.beat.Swap(false)
	sent, err := st.has.deliver(func(i int) *state { return st.reads[i].feed.now.Load() },
		func(i int, s *state, id string) error {
			err := st.event(w, id, st.reads[i].name, s)
			if s.page && err == nil {
				st.reads[i].feed.written <- struct{}{}
			}
			return err
		})
	if beat && !sent && err == nil {
		_, err = w.WriteString(":\n\n")
	}
	return err
}

// event writes one event. A large response counts as one that is being sent, so a client that reads slowly loses its
// connection if there are too many.
func (st *stream) event(w *bufio.Writer, id string, name []byte, s *state) error {
	if len(s.body) >= admission.LargeResponse {
		var held admission.Request
		defer held.Release()
		if !st.of.s.limits.Hold(&held, under(st.conn).caller(), s.body, len(s.body)) {
			return call.ErrNoMemory
		}
	}
	_, _ = w.Write(appendEvent(w.AvailableBuffer(), id, name, s)) // the writer remembers its errors
	if len(s.body) == 0 {
		_, _ = w.WriteString("null")
	}
	_, _ = w.Write(s.body)
	_, err := w.WriteString(endOfEvent)
	return err
}

// auditReads records that the reads of a stream begin, if there is an audit log. The returned functions record their
// ends.
func (x *exchange) auditReads(all []namedRead) (ends []func(audit.Response), err error) {
	if x.s.cfg.Audit == nil {
		return nil, nil
	}
	who := audit.Auth{Accessor: x.s.api.Agent(&x.call.Caller).Accessor(x.r.Context())}
	public := x.s.api.PublicIDs(&x.call, &x.in)
	for i := range all {
		end, err := x.s.cfg.Audit.Begin(who, x.auditRequest(http.MethodGet, all[i].url, public))
		if err != nil {
			for _, end := range ends {
				end(audit.Response{Status: http.StatusInternalServerError})
			}
			return nil, x.s.refuseUnaudited(err)
		}
		ends = append(ends, end)
	}
	return ends, nil
}
