// Package msgpack writes and reads MessagePack by hand (https://github.com/msgpack/msgpack/blob/master/spec.md).
//
// The same values are always the same bytes. No input makes a Reader panic or recurse.
package msgpack

import (
	"encoding/binary"
	"math"
)

// The codes of MessagePack that stand for more than themselves. Small numbers, and the lengths of short strings, arrays
// and maps, are in the code.
const (
	CodeMap     = 0x80 // to 0x8f
	CodeArray   = 0x90 // to 0x9f
	CodeStr     = 0xa0 // to 0xbf
	CodeNil     = 0xc0
	CodeFalse   = 0xc2
	CodeTrue    = 0xc3
	CodeBin8    = 0xc4
	codeBin16   = 0xc5
	codeBin32   = 0xc6
	CodeExt8    = 0xc7
	codeExt32   = 0xc9
	codeFloat32 = 0xca
	CodeFloat64 = 0xcb
	codeUint8   = 0xcc
	codeUint16  = 0xcd
	codeUint32  = 0xce
	codeUint64  = 0xcf
	codeInt8    = 0xd0
	codeInt64   = 0xd3
	codeFixExt1 = 0xd4
	codeFixExt  = 0xd8 // of 16 bytes, the longest
	codeStr8    = 0xd9
	codeStr16   = 0xda
	CodeStr32   = 0xdb
	CodeArray16 = 0xdc
	CodeArray32 = 0xdd
	CodeMap16   = 0xde
	codeMap32   = 0xdf
	codeNegFix  = 0xe0 // to 0xff: -32 to -1
)

// AppendUint appends a number in its shortest form.
func AppendUint(p []byte, v uint64) []byte {
	switch {
	case v < 0x80:
		return append(p, byte(v))
	case v <= math.MaxUint8:
		return append(p, codeUint8, byte(v))
	case v <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(p, codeUint16), uint16(v))
	case v <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(p, codeUint32), uint32(v))
	}
	return binary.BigEndian.AppendUint64(append(p, codeUint64), v)
}

// AppendInt appends a number; negative ones, which are rare, in eight bytes.
func AppendInt(p []byte, v int64) []byte {
	if v >= 0 {
		return AppendUint(p, uint64(v))
	}
	return binary.BigEndian.AppendUint64(append(p, codeInt64), uint64(v))
}

// AppendFloat appends a number with a fraction.
func AppendFloat(p []byte, x float64) []byte {
	return binary.BigEndian.AppendUint64(append(p, CodeFloat64), math.Float64bits(x))
}

// AppendBool appends a truth value.
func AppendBool(p []byte, v bool) []byte {
	if v {
		return append(p, CodeTrue)
	}
	return append(p, CodeFalse)
}

// AppendString appends a text.
func AppendString(p []byte, s string) []byte {
	switch n := len(s); {
	case n < 32:
		p = append(p, CodeStr|byte(n))
	case n <= math.MaxUint8:
		p = append(p, codeStr8, byte(n))
	case n <= math.MaxUint16:
		p = binary.BigEndian.AppendUint16(append(p, codeStr16), uint16(n))
	default:
		p = binary.BigEndian.AppendUint32(append(p, CodeStr32), uint32(n))
	}
	return append(p, s...)
}

// AppendBytes writes nil as nil, so that it stays different from empty.
func AppendBytes(p, b []byte) []byte {
	if b == nil {
		return append(p, CodeNil)
	}
	return append(AppendBytesHead(p, len(b)), b...)
}

// AppendBytesHead appends what comes before n bytes.
func AppendBytesHead(p []byte, n int) []byte {
	switch {
	case n <= math.MaxUint8:
		return append(p, CodeBin8, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(p, codeBin16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(p, codeBin32), uint32(n))
}

// AppendArray appends the head of a list of n elements.
func AppendArray(p []byte, n int) []byte { return appendCount(p, n, CodeArray, CodeArray16) }

// AppendMap appends the head of a map of n pairs.
func AppendMap(p []byte, n int) []byte { return appendCount(p, n, CodeMap, CodeMap16) }

func appendCount(p []byte, n int, short, code16 byte) []byte {
	switch {
	case n < 16:
		return append(p, short|byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(p, code16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(p, code16+1), uint32(n))
}
