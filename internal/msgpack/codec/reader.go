package codec

import (
	"errors"
	"fmt"
	"math"

	"concord/internal/msgpack"
)

// Reader reads the messages that are encoded by hand.
type Reader struct{ msgpack.Reader }

// Begin checks the version and returns a reader of what follows. It is inlined, so the reader can stay on the stack.
func Begin(p []byte) *Reader {
	r := &Reader{msgpack.Reader{P: p}}
	r.version()
	return r
}

func (r *Reader) version() {
	if v := r.Byte(); r.Err == nil && (v == 0 || v > Readable) {
		r.Err, r.P = fmt.Errorf("%w: version %d, this release knows %d", ErrVersion, v, Readable), nil
	}
}

// End is the error of a message read whole.
func (r *Reader) End() error {
	if r.Err == nil && len(r.P) > 0 {
		r.Fail("bytes after the end")
	}
	if r.Err == nil || errors.Is(r.Err, ErrVersion) {
		return r.Err
	}
	return fmt.Errorf("%w: %w", ErrMalformed, r.Err)
}

// Small reads a number that fits a byte.
func (r *Reader) Small() uint8 { return uint8(r.UintTo(math.MaxUint8)) }

// Medium reads a number that fits four bytes.
func (r *Reader) Medium() uint32 { return uint32(r.UintTo(math.MaxUint32)) }

func (r *Reader) Str() string { return string(r.Text()) }

// Same reads a string that is probably equal to the given one, and then shares its memory.
func (r *Reader) Same(likely string) string {
	b := r.Text()
	if string(b) == likely {
		return likely
	}
	return string(b)
}

// Fields begins an array of at least the known fields and returns how many more there are.
func (r *Reader) Fields(known int) (more int) {
	n := r.Array()
	if n < known {
		r.Fail("a field is missing")
		return 0
	}
	return n - known
}

// Added reads a field that a later release added, if the record has it.
func Added[T any](r *Reader, more *int, read func(*Reader) T) (v T) {
	if *more > 0 {
		*more--
		return read(r)
	}
	return v
}

// ReadList reads a list of AppendList, whose elements take at least so many bytes each. It allocates no room for more
// elements than the rest of the message can have.
func ReadList[T any](r *Reader, least int, one func(*Reader) T) []T {
	if r.Nil() {
		return nil
	}
	n := r.Array()
	if n*least > len(r.P) {
		r.Fail("a list longer than the message")
		return nil
	}
	list := make([]T, 0, n)
	for range n {
		list = append(list, one(r))
		if r.Err != nil {
			return nil
		}
	}
	return list
}

func (r *Reader) Strings() []string { return ReadList(r, 1, (*Reader).Str) }

// StringMap reads what AppendStringMap wrote. A key that comes twice counts once.
func (r *Reader) StringMap() map[string]string {
	if r.Nil() {
		return nil
	}
	n := r.Map()
	m := make(map[string]string, min(n, maxMapRoom))
	for range n {
		k := r.Str()
		m[k] = r.Str()
		if r.Err != nil {
			return nil
		}
	}
	return m
}

// maxMapRoom is for how many pairs there is memory before they are read: more than most maps have.
const maxMapRoom = 64

func ReadOptional[T any](r *Reader, one func(*Reader) *T) *T {
	if r.Nil() {
		return nil
	}
	return one(r)
}
