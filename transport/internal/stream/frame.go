package stream

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"concord/transport"
)

// goodbye takes the place of a frame's length. The sender closes the connection because nobody used it, so the end that
// follows says nothing about its health.
const goodbye = math.MaxUint32

// renewal does so, too. The sender asks the side that dialled to replace the connection.
const renewal = math.MaxUint32 - 1

var (
	errFrame   = errors.New("malformed frame")
	errIdle    = errors.New("idle")
	errGoodbye = errors.New("closed by the peer as idle")
)

// batch is how much one system call writes.
const batch = 64 << 10

var batches = sync.Pool{New: func() any { b := make([]byte, 0, batch); return &b }}

// writeFrames writes frames, small ones together. The peer must accept something within each timeout.
func writeFrames(c net.Conn, frames [][]byte, timeout time.Duration) error {
	pooled := batches.Get().(*[]byte)
	defer batches.Put(pooled)
	buf := (*pooled)[:0]
	for _, f := range frames {
		if len(buf)+4+len(f) > batch {
			if err := writeAll(c, buf, timeout); err != nil {
				return err
			}
			buf = buf[:0]
		}
		buf = binary.BigEndian.AppendUint32(buf, uint32(len(f)))
		if len(buf)+len(f) <= batch {
			buf = append(buf, f...)
			continue
		}
		if err := errors.Join(writeAll(c, buf, timeout), writeAll(c, f, timeout)); err != nil {
			return err
		}
		buf = buf[:0]
	}
	return writeAll(c, buf, timeout)
}

// stride is how much of a large frame a slow peer must accept within the timeout.
const stride = 64 << 10

func writeAll(c net.Conn, p []byte, timeout time.Duration) error {
	for len(p) > 0 {
		c.SetWriteDeadline(time.Now().Add(timeout))
		n, err := c.Write(p[:min(len(p), stride)])
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// patient is a connection with a deadline for each read: a long one between frames, a short one inside a frame.
type patient struct {
	net.Conn
	inFrame     bool
	idle, frame time.Duration
	hold        func(bytes int) // counts the memory that a frame takes before it is complete
	renew       func()          // the other side asks for another connection
	heavy       func()          // a large frame or a part begins; may be nil
	parts       bool            // answers may come in parts
}

func (p *patient) Read(b []byte) (int, error) {
	timeout := p.idle
	if p.inFrame {
		timeout = p.frame
	}
	p.SetReadDeadline(time.Now().Add(timeout))
	return p.Conn.Read(b)
}

// bufferSize of the connections of a class. Raft has few, RPC as many as there are agents.
func bufferSize(c transport.Class) int {
	if c == transport.Raft {
		return 64 << 10
	}
	return 8 << 10
}

// readFrames hands payloads to deliver until the connection ends. If it was silent for as long as c is patient,
// readFrames asks idle whether to end it. It then returns errIdle.
func readFrames(c *patient, buffer, limit int, idle func() bool, deliver func([]byte)) error {
	r := bufio.NewReaderSize(c, buffer)
	var head [4]byte
	var large parts
	longest := 0 // of the payloads so far
	for {
		if r.Buffered() == 0 {
			if err := waitFrame(c, r, idle); err != nil {
				return err
			}
		}
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return err
		}
		n := binary.BigEndian.Uint32(head[:])
		if n == goodbye {
			return errGoodbye
		}
		if n == renewal {
			c.renew()
			continue
		}
		if n > heavyFrame && c.heavy != nil {
			c.heavy()
		}
		if n&aPart != 0 && c.parts {
			payload, err := large.read(r, n)
			if err != nil {
				return err
			}
			if payload != nil {
				deliver(payload)
			}
			continue
		}
		if uint64(n) > uint64(limit) {
			return fmt.Errorf("%w: %d bytes, at most %d", errFrame, n, limit)
		}
		payload, err := readPayload(r, int(n), max(leastRoom, growth*longest), c.hold)
		if err != nil {
			return err
		}
		longest = max(longest, len(payload))
		deliver(payload)
	}
}

// waitFrame waits for the first byte of a frame.
func waitFrame(c *patient, r *bufio.Reader, idle func() bool) error {
	c.inFrame = false
	defer func() { c.inFrame = true }()
	for {
		_, err := r.Peek(1)
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if idle() {
			return errIdle
		}
	}
}

// The length of a frame is only a claim. So a payload gets leastRoom bytes of memory before any of it has arrived, or
// growth times as much as its sender has really sent in one frame.
const (
	leastRoom = 64 << 10
	growth    = 4
)

// readPayload reads n bytes. Beyond room, it allocates only as they arrive.
func readPayload(r io.Reader, n, room int, hold func(int)) ([]byte, error) {
	p := make([]byte, 0, min(n, room))
	held := 0
	defer func() { hold(-held) }()
	for {
		if cap(p) > leastRoom {
			hold(cap(p) - held)
			held = cap(p)
		}
		more := min(n, cap(p)) - len(p)
		got, err := io.ReadFull(r, p[len(p):len(p)+more])
		if p = p[:len(p)+got]; err != nil {
			return nil, err
		}
		if len(p) == n {
			return p, nil
		}
		p = append(make([]byte, 0, min(n, growth*len(p))), p...)
	}
}
