package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// upload is the body of a request. It may still arrive while the response leaves.
type upload struct {
	from     io.Reader
	timeouts *timeouts
	complete atomic.Bool
	closed   atomic.Bool
	reading  sync.Mutex // held while a read waits for the client
	err      error      // Go's server reports a truncated body once, and io.EOF after that
}

// newUpload replaces the body of a request. Without full duplex, Go's HTTP/1 server would discard the unread part as
// soon as the response begins.
func newUpload(w http.ResponseWriter, r *http.Request, t *timeouts) *upload {
	u := &upload{from: r.Body, timeouts: t}
	u.complete.Store(r.ContentLength == 0)
	if t.sent(r.ContentLength == 0); r.ContentLength != 0 {
		http.NewResponseController(w).EnableFullDuplex() // both of Go's servers support it
		r.Body = u
	}
	return u
}

func (u *upload) Read(p []byte) (n int, _ error) {
	u.reading.Lock()
	defer u.reading.Unlock()
	if u.err != nil {
		return 0, u.err
	}
	if u.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	if n, u.err = u.from.Read(p); u.err != nil && u.err != io.EOF {
		u.timeouts.cancel(fmt.Errorf("%w: %w", errBadBody, u.err))
		return n, u.err
	}
	u.complete.Store(u.err == io.EOF)
	u.timeouts.sent(u.err == io.EOF)
	return n, u.err
}

// Close leaves the client's body to the server, which closes it after the response has left. Closing it here would wait
// for the rest of the body, and so hold back an early response.
func (u *upload) Close() error {
	u.closed.Store(true)
	return nil
}

// interrupt closes the body, and returns when no read waits for the client.
func (u *upload) interrupt(w http.ResponseWriter) {
	u.Close()
	if http.NewResponseController(w).SetReadDeadline(time.Now()) == nil {
		u.reading.Lock()
		defer u.reading.Unlock()
	}
}

// replayed is how much of a body the proxy keeps to send it again.
const replayed = 64 << 10

// kept is the body of a request. It keeps the beginning, so that it can be sent again.
type kept struct {
	reading sync.Mutex // held while a reader waits for the client
	from    io.Reader

	mu      sync.Mutex
	head    []byte
	current *bodyReader
	lost    bool // more was read than kept
	final   atomic.Bool
}

// attach returns a request with the body for one attempt.
func (k *kept) attach(r *http.Request) *http.Request {
	var conn atomic.Pointer[instanceConn]
	out := r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) {
			c, _ := got.Conn.(*instanceConn)
			conn.Store(c)
		}}))
	out.Body = interruptible(k.reader(), conn.Load)
	out.GetBody = func() (io.ReadCloser, error) { // the transport asks for it if a connection ended before its use
		if !k.rewind() {
			return nil, errRefused
		}
		return interruptible(k.reader(), conn.Load), nil
	}
	return out
}

// interruptible is a body whose Read returns when the transport closes it, or its connection. The transport waits for
// that Read, so a silent client would not learn that the service has failed, or has ended a stream.
func interruptible(body io.Reader, conn func() *instanceConn) io.ReadCloser {
	from, to := io.Pipe()
	pump := func() {
		if c := conn(); c != nil {
			defer context.AfterFunc(c.closed, func() { from.Close() })()
		}
		buffer := chunks.Get().(*[chunk]byte)
		defer chunks.Put(buffer)
		_, err := io.CopyBuffer(to, body, buffer[:])
		to.CloseWithError(err)
	}
	return &lazy{from, sync.OnceFunc(func() { go pump() })}
}

// lazy is a body that calls start before each read.
type lazy struct {
	io.ReadCloser
	start func()
}

func (l *lazy) Read(p []byte) (int, error) {
	l.start()
	return l.ReadCloser.Read(p)
}

// bodyReader reads the body for one attempt.
type bodyReader struct {
	k  *kept
	at int
}

var errSuperseded = errors.New("the request is sent again")

func (k *kept) reader() io.Reader {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.current = &bodyReader{k: k}
	return k.current
}

func (b *bodyReader) Read(p []byte) (int, error) {
	k := b.k
	if n, err := b.replay(p); n > 0 || err != nil {
		return n, err
	}
	k.reading.Lock()
	defer k.reading.Unlock()
	if n, err := b.replay(p); n > 0 || err != nil { // an earlier attempt has read on meanwhile
		return n, err
	}
	n, err := k.from.Read(p)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.current != b: // these bytes are for the next attempt
		k.head = append(k.head, p[:n]...)
		return 0, errSuperseded
	case n > 0 && (k.lost || k.final.Load() || len(k.head)+n > replayed):
		k.lost, k.head = true, nil
	default:
		k.head = append(k.head, p[:n]...)
		b.at += n
	}
	return n, err
}

// replay reads what earlier attempts have read.
func (b *bodyReader) replay(p []byte) (int, error) {
	k := b.k
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.current != b {
		return 0, errSuperseded
	}
	n := copy(p, k.head[min(b.at, len(k.head)):])
	b.at += n
	return n, nil
}

// rewind tells whether the body can be sent again. If so, the last attempt gets no more of it.
func (k *kept) rewind() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.lost {
		k.current = nil
	}
	return !k.lost
}

// forget tells that the body will not be sent again, so the rest need not be kept.
func (k *kept) forget() { k.final.Store(true) }
