package stream

import (
	"encoding/binary"
	"fmt"
	"io"

	"concord/transport"
)

// Large answers travel in parts. Others go between them, so nobody waits for a list that another client reads. A part
// has a head like that of a frame, with a mark beside its length. Then come the number and the size of its answer.
// Sides that speak an older version of the protocol get whole frames, and no answer above their limit.

const (
	// aPart marks the head of a part, theLast that of the last one of an answer. The rest is its length.
	aPart   = 1 << 31
	theLast = 1 << 30
	lengths = theLast - 1
	// headSize is that of a part.
	headSize = 12
	// partSize is how much of an answer goes at once, and the least size of one in parts.
	partSize = 128 << 10
	// maxAnswer bounds the answers that come over a connection at a time, in bytes.
	maxAnswer = 1 << 30
)

// withParts is the first version of the protocol that has parts.
const withParts = 3

// versionOf is the version in which to open a connection of a class. Only RPC has large answers.
func versionOf(class transport.Class) byte {
	if class == transport.RPC {
		return newest
	}
	return withParts - 1
}

// writePart writes the next part of an answer.
func (t *Transport) writePart(c *conn, a *answer) error {
	left := a.payload[a.written:]
	n := min(len(left), partSize)
	head := aPart | uint32(n)
	if n == len(left) {
		head |= theLast
	}
	p := make([]byte, 0, headSize+n)
	for _, word := range []uint32{head, a.number, uint32(len(a.payload))} {
		p = binary.BigEndian.AppendUint32(p, word)
	}
	if err := writeAll(c, append(p, left[:n]...), t.cfg.WriteTimeout); err != nil {
		return err
	}
	a.written += n
	c.since.Store(t.now()) // its client reads
	if n == len(left) {
		c.sent.Add(1)
		t.count.sent.Add(1)
		t.count.sentBytes.Add(uint64(len(a.payload)))
	}
	return nil
}

// parts are the answers of which a part has come.
type parts struct {
	all  map[uint32][]byte
	size int // of all
}

// read takes the part with a head. It returns the answer if that is the last one, and nil otherwise.
func (ps *parts) read(r io.Reader, head uint32) ([]byte, error) {
	var rest [headSize - 4]byte
	if _, err := io.ReadFull(r, rest[:]); err != nil {
		return nil, err
	}
	number, size := binary.BigEndian.Uint32(rest[:]), int(binary.BigEndian.Uint32(rest[4:]))
	have, n, last := ps.all[number], int(head&lengths), head&theLast != 0
	if n == 0 || n > partSize || last != (len(have)+n == size) || len(have)+n > size || ps.size+n > maxAnswer {
		return nil, fmt.Errorf("%w: %d bytes of a response of %d, after %d", errFrame, n, size, len(have))
	}
	if cap(have)-len(have) < n { // memory for what has come, and as much again
		more := make([]byte, len(have), min(size, max(4*partSize, 2*len(have))))
		copy(more, have)
		have = more
	}
	got, err := io.ReadFull(r, have[len(have):len(have)+n])
	if err != nil {
		return nil, err
	}
	have = have[:len(have)+got]
	if last {
		delete(ps.all, number)
		ps.size -= size - n
		return have, nil
	}
	if ps.all == nil {
		ps.all = map[uint32][]byte{}
	}
	ps.all[number] = have
	ps.size += n
	return nil, nil
}
