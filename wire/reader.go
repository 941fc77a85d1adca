package wire

import (
	"errors"
	"fmt"
	"math"

	"concord/internal/msgpack"
)

// reader reads the messages that are encoded by hand.
type reader struct{ msgpack.Reader }

// begin checks the version and returns a reader of what follows. It is inlined, so the reader can stay on the stack.
func begin(p []byte) *reader {
	r := &reader{msgpack.Reader{P: p}}
	r.version()
	return r
}

func (r *reader) version() {
	if v := r.Byte(); r.Err == nil && (v == 0 || v > Readable) {
		r.Err, r.P = fmt.Errorf("%w: version %d, this release knows %d", ErrVersion, v, Readable), nil
	}
}

// end is the error of a message read whole.
func (r *reader) end() error {
	if r.Err == nil && len(r.P) > 0 {
		r.Fail("bytes after the end")
	}
	if r.Err == nil || errors.Is(r.Err, ErrVersion) {
		return r.Err
	}
	return fmt.Errorf("%w: %w", ErrMalformed, r.Err)
}

// small reads a number that fits a byte.
func (r *reader) small() uint8 { return uint8(r.UintTo(math.MaxUint8)) }

// medium reads a number that fits four bytes.
func (r *reader) medium() uint32 { return uint32(r.UintTo(math.MaxUint32)) }

func (r *reader) string() string { return string(r.Text()) }

// same reads a string that is probably equal to the given one, and then shares its memory.
func (r *reader) same(likely string) string {
	b := r.Text()
	if string(b) == likely {
		return likely
	}
	return string(b)
}

// fields begins an array of at least the known fields and returns how many more there are.
func (r *reader) fields(known int) (more int) {
	n := r.Array()
	if n < known {
		r.Fail("a field is missing")
		return 0
	}
	return n - known
}

// added reads a field that a later release added, if the record has it.
func added[T any](r *reader, more *int, read func(*reader) T) (v T) {
	if *more > 0 {
		*more--
		return read(r)
	}
	return v
}

// readList reads a list of appendList, whose elements take at least so many bytes each. It allocates no room for more
// elements than the rest of the message can have.
func readList[T any](r *reader, least int, one func(*reader) T) []T {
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

// The least sizes of elements of lists.
const (
	leastString    = 1
	leastNumber    = 1
	leastServer    = 4
	leastSpan      = 5
	leastEntry     = 5
	leastUserEvent = 8
	leastUpdate    = 9
	leastQueryCast = 11
)

func (r *reader) strings() []string { return readList(r, leastString, (*reader).string) }

// stringMap reads what appendStringMap wrote. A key that comes twice counts once.
func (r *reader) stringMap() map[string]string {
	if r.Nil() {
		return nil
	}
	n := r.Map()
	m := make(map[string]string, min(n, maxMapRoom))
	for range n {
		k := r.string()
		m[k] = r.string()
		if r.Err != nil {
			return nil
		}
	}
	return m
}

// maxMapRoom is for how many pairs there is memory before they are read: more than most maps have.
const maxMapRoom = 64

func readOptional[T any](r *reader, one func(*reader) *T) *T {
	if r.Nil() {
		return nil
	}
	return one(r)
}
