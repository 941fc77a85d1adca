package sidecar

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// halfOpen is how long a connection may be silent after one side has said that it sends no more.
const halfOpen = 5 * time.Minute

// chunk is how many bytes are copied at once. A record of TLS has at most 16 kB.
const chunk = 64 << 10

var chunks = sync.Pool{New: func() any { return new([chunk]byte) }}

// pipe copies in both directions until both sides have ended, or one has failed. Then it closes both.
func pipe(a, b net.Conn, sent, got *atomic.Uint64) {
	var last atomic.Int64 // when something was copied
	one := func(to, from net.Conn, count *atomic.Uint64, done chan<- error) {
		p := chunks.Get().(*[chunk]byte)
		defer chunks.Put(p)
		done <- move(to, from, p[:], count, &last)
	}
	done := make(chan error, 2)
	go one(b, a, sent, done)
	go one(a, b, got, done)
	if err := <-done; err != nil {
		abort(a)
		abort(b)
		<-done
		return
	}
	rest := time.NewTimer(halfOpen)
	defer rest.Stop()
	for {
		select {
		case err := <-done:
			if err != nil {
				abort(a)
				abort(b)
				return
			}
			a.Close()
			b.Close()
			return
		case <-rest.C:
			quiet := time.Since(time.Unix(0, last.Load()))
			if quiet >= halfOpen {
				abort(a)
				abort(b)
				<-done
				return
			}
			rest.Reset(halfOpen - quiet)
		}
	}
}

// move copies one direction, and passes on that it has ended.
func move(to, from net.Conn, p []byte, count *atomic.Uint64, last *atomic.Int64) error {
	for {
		n, err := from.Read(p)
		if n > 0 {
			count.Add(uint64(n))
			last.Store(time.Now().UnixNano())
			if _, err := to.Write(p[:n]); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return closeWrite(to)
		case err != nil:
			return err
		}
	}
}

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// abort closes a connection so that the other end sees an error. It must not take a text that was cut off for a whole
// one.
func abort(c net.Conn) {
	below := c
	for {
		next, ok := below.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		below = next.NetConn()
	}
	if t, ok := below.(*net.TCPConn); ok {
		t.SetLinger(0)
	}
	below.Close() // first, or TLS would say that this is the end
	c.Close()
}
