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

	"concord/api/admission"
	"concord/api/audit"
	"concord/wire"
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
	beat    atomic.Bool // the client has to hear something
	closed  []func(audit.Response)
}

// fedRead is a read of a stream.
type fedRead struct {
	name []byte    // as JSON
	read *followed // nil: feed has it
	feed *feed
	at   int // in feed.hearing, whose mutex guards it
}

const (
	resting = iota
	writing
	writingOld // what is being written may be old
)

// begin begins a stream, which goes on after the request.
func (q *request) begin(named []namedRead) (_ any, err error) {
	if _, err := q.admitWaiting(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			q.conn.stopWaiting()
		}
	}()
	agent := q.agent()
	sees, err := agent.Sees(q.r.Context())
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(q.r.RemoteAddr) // empty for a unix socket
	st := &stream{of: &q.s.feeds, host: host, origin: q.origin, reads: make([]fedRead, len(named)),
		has: progress{view: viewOf(named, sees), reads: make([]clientHas, 0, len(named))}}
	for i := range named {
		r := &named[i]
		r.parsed.origin, r.parsed.strict = q.origin, q.strict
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
	st.has.resume(q.r.Header.Get("Last-Event-ID"))
	if st.closed, err = q.auditReads(named); err != nil {
		return nil, err
	}
	st.writing.Store(writing) // until there is a connection
	if err := st.of.join(st, q.secret(), agent.Token()+" "+sees); err != nil {
		st.account()
		return nil, err
	}
	conn, err := q.takeOver()
	if err != nil {
		st.end()
		return nil, err
	}
	st.of.start(st, conn)
	return alreadyAnswered{}, nil
}

// streamPath is where streams are. They take their connection from net/http.
const streamPath = "/v1/stream"

// takeOver sends the header of a stream, and takes the connection from net/http with its buffers and its goroutine.
func (q *request) takeOver() (net.Conn, error) {
	h := q.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no")       // nginx would wait until there is more
	h.Set("Transfer-Encoding", "identity") // the end of the connection is that of the answer
	if q.r.Header["Accept-Encoding"] != nil {
		h.Set(gzhttp.HeaderNoCompression, "")
	}
	_, _ = q.w.Write([]byte(":\n\n")) // a client learns at once that the stream has begun
	if err := http.NewResponseController(q.w).Flush(); err != nil {
		return nil, err
	}
	conn, _, err := hijack(q.w)
	return conn, err
}

// follow waits until the client has gone, and lets it hear something now and then.
func (st *stream) follow() {
	defer st.end()
	var more [1]byte
	for {
		if st.conn.SetReadDeadline(time.Now().Add(st.of.heartbeat)) != nil {
			return
		}
		// A client has nothing to say. One that does so nevertheless waits for an answer that will not come.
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
			if was == resting {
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
		if st.writing.CompareAndSwap(writing, resting) {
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

// event writes one event. A large answer counts as one that is being sent, so a client that reads slowly loses its
// connection if there are too many.
func (st *stream) event(w *bufio.Writer, id string, name []byte, s *state) error {
	if len(s.body) >= admission.LargeResponse {
		var held admission.Request
		defer held.Release()
		if !st.of.s.limits.Hold(&held, under(st.conn).caller(), s.body, len(s.body)) {
			return errNoRoom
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
func (q *request) auditReads(all []namedRead) (ends []func(audit.Response), err error) {
	if q.s.cfg.Audit == nil {
		return nil, nil
	}
	who, public := audit.Auth{Accessor: q.agent().Accessor(q.r.Context())}, q.publicIDs()
	for i := range all {
		end, err := q.s.cfg.Audit.Begin(who, q.auditRequest(http.MethodGet, all[i].url, public))
		if err != nil {
			for _, end := range ends {
				end(audit.Response{Status: http.StatusInternalServerError})
			}
			return nil, q.s.refuseUnaudited(err)
		}
		ends = append(ends, end)
	}
	return ends, nil
}
