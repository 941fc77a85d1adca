package ipc

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"concord/internal/msgpack"
)

// ErrMalformed ends a connection whose other side does not speak the protocol. It sent values that are too large or too
// deeply nested, or bytes that are not MessagePack.
var ErrMalformed = errors.New("ipc: malformed message")

// maxDepth is how deeply lists and maps may be nested; the protocol needs four levels.
const maxDepth = 16

// readChunk is how much memory is allocated at once for announced data, which may never come.
const readChunk = 4096

// readValue reads one MessagePack value of at most limit bytes, and returns its bytes. The decoding library allocates
// memory for as many elements as a value announces. After readValue all of them are there, so a message costs no more
// than its length allows.
func readValue(r *bufio.Reader, limit int) ([]byte, error) {
	v := valueReader{r: r, limit: limit}
	open := append(make([]uint64, 0, maxDepth), 1) // how many elements are still to come, by level
	for len(open) > 0 {
		top := len(open) - 1
		if open[top] == 0 {
			open = open[:top]
			continue
		}
		open[top]--
		elements, err := v.head()
		if err != nil {
			return nil, err
		}
		if elements > uint64(limit-len(v.buf)) {
			return nil, fmt.Errorf("%w: a list longer than a message may be", ErrMalformed)
		}
		if elements > 0 {
			if len(open) == maxDepth {
				return nil, fmt.Errorf("%w: nested more than %d levels deep", ErrMalformed, maxDepth)
			}
			open = append(open, elements)
		}
	}
	return v.buf, nil
}

type valueReader struct {
	r     *bufio.Reader
	buf   []byte
	limit int
}

// head reads a value, but only the head of a list or map. It returns how many elements follow.
func (v *valueReader) head() (elements uint64, err error) {
	start := len(v.buf)
	if err := v.take(1); err != nil {
		return 0, err
	}
	h := msgpack.HeadOf(v.buf[start])
	if h.Size == 0 {
		return 0, fmt.Errorf("%w: a code that MessagePack never uses", ErrMalformed)
	}
	if err := v.take(uint64(h.Size - 1)); err != nil {
		return 0, err
	}
	bytes, elements := h.Body(v.buf[start:])
	return elements, v.take(bytes)
}

// take reads n more bytes, and allocates memory for them as they come.
func (v *valueReader) take(n uint64) error {
	if n > uint64(v.limit-len(v.buf)) {
		return fmt.Errorf("%w: larger than %d bytes", ErrMalformed, v.limit)
	}
	for n > 0 {
		part := min(n, readChunk)
		start := len(v.buf)
		v.buf = append(v.buf, make([]byte, part)...)
		if _, err := io.ReadFull(v.r, v.buf[start:]); err != nil {
			if err == io.EOF && start > 0 {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
		n -= part
	}
	return nil
}
