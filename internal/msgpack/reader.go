package msgpack

import (
	"encoding/binary"
	"errors"
	"math"
)

// Reader reads MessagePack. The first error stays, and every later read returns zero.
type Reader struct {
	// P is what is still to be read. Bytes that a Reader returns alias it.
	P   []byte
	Err error
}

// Fail ends the reading, unless it failed before.
func (r *Reader) Fail(what string) {
	if r.Err == nil {
		r.Err = errors.New(what)
		r.P = nil
	}
}

// Take returns the next n bytes.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.P)) {
		r.Fail("truncated")
		return nil
	}
	out := r.P[:n:n]
	r.P = r.P[n:]
	return out
}

// Byte returns the next byte.
func (r *Reader) Byte() byte {
	if len(r.P) == 0 {
		r.Fail("truncated")
		return 0
	}
	c := r.P[0]
	r.P = r.P[1:]
	return c
}

// number reads a big-endian number of 1, 2, 4 or 8 bytes.
func (r *Reader) number(n uint64) uint64 {
	b := r.Take(n)
	switch len(b) {
	case 1:
		return uint64(b[0])
	case 2:
		return uint64(binary.BigEndian.Uint16(b))
	case 4:
		return uint64(binary.BigEndian.Uint32(b))
	case 8:
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Uint reads a number that is not negative.
func (r *Reader) Uint() uint64 {
	switch c := r.Byte(); {
	case c < CodeMap:
		return uint64(c)
	case c >= codeUint8 && c <= codeUint64:
		return r.number(1 << (c - codeUint8))
	}
	r.Fail("not an unsigned number")
	return 0
}

// UintTo reads a number that is at most max.
func (r *Reader) UintTo(max uint64) uint64 {
	v := r.Uint()
	if v > max {
		r.Fail("number out of range")
		return 0
	}
	return v
}

// Int reads a number in any of the forms that other implementations choose.
func (r *Reader) Int() int64 {
	if len(r.P) > 0 {
		switch c := r.P[0]; {
		case c >= codeNegFix:
			r.P = r.P[1:]
			return int64(int8(c))
		case c >= codeInt8 && c <= codeInt64:
			r.P = r.P[1:]
			bits := 8 << (c - codeInt8)
			return int64(r.number(uint64(bits/8))<<(64-bits)) >> (64 - bits) // extends the sign
		}
	}
	return int64(r.UintTo(math.MaxInt64))
}

// Float reads a number with a fraction, of four or eight bytes.
func (r *Reader) Float() float64 {
	switch r.Byte() {
	case codeFloat32:
		return float64(math.Float32frombits(uint32(r.number(4))))
	case CodeFloat64:
		return math.Float64frombits(r.number(8))
	}
	r.Fail("not a number with a fraction")
	return 0
}

// Bool reads a truth value.
func (r *Reader) Bool() bool {
	switch r.Byte() {
	case CodeTrue:
		return true
	case CodeFalse:
	default:
		r.Fail("not a boolean")
	}
	return false
}

// Text reads a string without copying it.
func (r *Reader) Text() []byte {
	switch c := r.Byte(); {
	case c&0xe0 == CodeStr:
		return r.Take(uint64(c & 31))
	case c >= codeStr8 && c <= CodeStr32:
		return r.Take(r.number(1 << (c - codeStr8)))
	}
	r.Fail("not a string")
	return nil
}

// Bytes reads bytes, or nil.
func (r *Reader) Bytes() []byte {
	switch c := r.Byte(); {
	case c == CodeNil:
		return nil
	case c >= CodeBin8 && c <= codeBin32:
		return r.Take(r.number(1 << (c - CodeBin8)))
	}
	r.Fail("not bytes")
	return nil
}

// Array reads the head of a list and returns the number of its elements, of which each takes at least a byte.
func (r *Reader) Array() int { return r.count(CodeArray, CodeArray16, 1) }

// Map reads the head of a map and returns the number of its pairs.
func (r *Reader) Map() int { return r.count(CodeMap, CodeMap16, 2) }

func (r *Reader) count(short, code16 byte, least uint64) int {
	var n uint64
	switch c := r.Byte(); {
	case c&0xf0 == short:
		n = uint64(c & 15)
	case c == code16 || c == code16+1:
		n = r.number(2 << (c - code16))
	default:
		r.Fail("not a list or map where one belongs")
	}
	if n*least > uint64(len(r.P)) {
		r.Fail("a list longer than the message")
		return 0
	}
	return int(n)
}

// Nil reads a nil if there is one.
func (r *Reader) Nil() bool {
	if len(r.P) > 0 && r.P[0] == CodeNil {
		r.P = r.P[1:]
		return true
	}
	return false
}

// Skip skips n values of any kind. It does not recurse, because values may be nested as deeply as the message is long.
func (r *Reader) Skip(n int) {
	for left := uint64(n); left > 0 && r.Err == nil; {
		if left = r.skipShort(left); left > 0 {
			left += r.skipHead() - 1
		}
		if left > uint64(len(r.P)) {
			r.Fail("truncated")
		}
	}
}

// skipShort skips values whose first byte tells their size, which most do. It returns how many are left to skip.
func (r *Reader) skipShort(left uint64) uint64 {
	p, at := r.P, 0
	for ; left > 0 && at < len(p); left-- {
		if c := p[at]; c < CodeMap || c == CodeNil || c == CodeFalse {
			at++
		} else if size := 1 + int(c&31); c&0xe0 == CodeStr && at+size <= len(p) {
			at += size
		} else {
			break
		}
	}
	r.P = p[at:]
	return left
}

// skipHead skips a value, but of a list or map only the head. It returns the number of elements.
func (r *Reader) skipHead() (elements uint64) {
	if len(r.P) == 0 {
		r.Fail("truncated")
	} else if h := HeadOf(r.P[0]); h.Size == 0 {
		r.Fail("a code that MessagePack never uses")
	} else if head := r.Take(uint64(h.Size)); head != nil {
		bytes, values := h.Body(head)
		r.Take(bytes)
		return values
	}
	return 0
}
