package codec

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"sync"

	"concord/internal/msgpack"
)

// piece is how many bytes Encode collects before it writes them. So a long answer is never in memory as a whole.
const piece = 64 << 10

type encoder struct {
	p   []byte
	w   io.Writer // nil: p keeps everything
	err error
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

func (e *encoder) free() {
	if *e = (encoder{p: e.p[:0]}); cap(e.p) <= 4*piece {
		encoders.Put(e)
	}
}

// Encode writes values one after another.
func Encode(w io.Writer, values ...any) error {
	e := encoders.Get().(*encoder)
	defer e.free()
	e.w = w
	for _, v := range values {
		e.any(v)
	}
	e.flush()
	return e.err
}

// Marshal returns values one after another. They take no more memory than they need, because servers keep some.
func Marshal(values ...any) ([]byte, error) {
	e := encoders.Get().(*encoder)
	defer e.free()
	for _, v := range values {
		e.any(v)
	}
	return slices.Clone(e.p), e.err
}

func (e *encoder) flush() {
	if e.err == nil && len(e.p) > 0 {
		_, e.err = e.w.Write(e.p)
	}
	e.p = e.p[:0]
}

// goesOn writes what is enough, and tells whether more is wanted.
func (e *encoder) goesOn() bool {
	if e.w != nil && len(e.p) >= piece {
		e.flush()
	}
	return e.err == nil
}

func (e *encoder) fail(err error) {
	if e.err == nil {
		e.err = err
	}
}

func (e *encoder) any(v any) {
	switch v := v.(type) {
	case nil:
		e.p = append(e.p, msgpack.CodeNil)
	case Packed:
		p, err := Marshal(v...)
		e.fail(err)
		e.p = appendRaw(e.p, p)
	case Encoded:
		for part := range slices.Chunk(v, piece) {
			if e.p = append(e.p, part...); !e.goesOn() {
				break
			}
		}
	case Record:
		e.record(v)
	default:
		value := reflect.ValueOf(v)
		e.value(value, forms[value.Type()])
	}
}

func (e *encoder) record(parts Record) {
	n := 0
	for _, part := range parts {
		if _, one := part.(Field); one {
			n++
		} else {
			n += len(planOf(reflect.Indirect(reflect.ValueOf(part)).Type()).fields)
		}
	}
	e.p = msgpack.AppendMap(e.p, n)
	for _, part := range parts {
		if f, one := part.(Field); one {
			e.p = appendRaw(e.p, f.Name)
			e.any(f.Value)
		} else {
			v := reflect.Indirect(reflect.ValueOf(part))
			e.fields(v, planOf(v.Type()))
		}
	}
}

// value writes v, whose type has that form, or none.
func (e *encoder) value(v reflect.Value, f *form) {
	if f != nil {
		v = f.out(v)
	}
	switch v.Kind() {
	case reflect.String:
		e.p = appendRaw(e.p, v.String())
	case reflect.Bool:
		e.p = msgpack.AppendBool(e.p, v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		e.p = appendInt(e.p, v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		e.p = msgpack.AppendUint(e.p, v.Uint())
	case reflect.Float32, reflect.Float64:
		e.p = msgpack.AppendFloat(e.p, v.Float())
	case reflect.Struct:
		p := planOf(v.Type())
		e.p = msgpack.AppendMap(e.p, len(p.fields))
		e.fields(v, p)
	case reflect.Array:
		e.list(v)
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
		e.reference(v)
	default:
		e.fail(fmt.Errorf("codec: a %s cannot be sent", v.Type()))
	}
}

func (e *encoder) reference(v reflect.Value) {
	switch t := v.Type(); {
	case v.IsNil():
		e.p = append(e.p, msgpack.CodeNil)
	case v.Kind() == reflect.Pointer:
		e.value(v.Elem(), forms[t.Elem()])
	case v.Kind() == reflect.Interface, t == reflect.TypeFor[Record](), t == reflect.TypeFor[Packed]():
		e.any(v.Interface())
	case v.Kind() == reflect.Map:
		e.pairs(v)
	case t.Elem().Kind() == reflect.Uint8:
		e.p = appendRaw(e.p, v.Bytes())
	default:
		e.list(v)
	}
}

// fields writes those that are empty, too: an agent may read a second answer into the value of the first one.
func (e *encoder) fields(v reflect.Value, p *plan) {
	for i := range p.fields {
		f := &p.fields[i]
		e.p = appendRaw(e.p, f.name)
		if value := f.of(v); f.pointer && value.IsZero() {
			e.p = append(e.p, msgpack.CodeNil)
		} else {
			e.value(value, f.form)
		}
	}
}

func (f *field) of(v reflect.Value) reflect.Value {
	for _, i := range f.at {
		if v = reflect.Indirect(v); !v.IsValid() {
			return f.zero
		}
		v = v.Field(i)
	}
	return v
}

func (e *encoder) list(v reflect.Value) {
	e.p = msgpack.AppendArray(e.p, v.Len())
	f := forms[v.Type().Elem()]
	for i := 0; i < v.Len() && e.goesOn(); i++ {
		e.value(v.Index(i), f)
	}
}

func (e *encoder) pairs(v reflect.Value) {
	e.p = msgpack.AppendMap(e.p, v.Len())
	if texts, are := reflect.TypeAssert[map[string]string](v); are { // most are, and reflection would copy each text
		for k, text := range texts {
			e.p = appendRaw(appendRaw(e.p, k), text)
		}
		return
	}
	ofKey, ofValue := forms[v.Type().Key()], forms[v.Type().Elem()]
	for pair := v.MapRange(); pair.Next() && e.goesOn(); {
		e.value(pair.Key(), ofKey)
		e.value(pair.Value(), ofValue)
	}
}

// Codes of MessagePack that package msgpack keeps to itself.
const (
	codeBin32   = 0xc6
	codeFloat32 = 0xca
	codeUint8   = 0xcc
	codeUint64  = 0xcf
	codeInt16   = 0xd1
	codeInt32   = 0xd2
	codeInt64   = 0xd3
	codeStr8    = 0xd9
	codeStr16   = 0xda
	codeMap32   = 0xdf
)

// appendRaw writes a string or bytes in the form of before 2013, which had no short one.
func appendRaw[T string | []byte](p []byte, s T) []byte {
	switch n := len(s); {
	case n < 32:
		p = append(p, msgpack.CodeStr|byte(n))
	case n <= math.MaxUint16:
		p = binary.BigEndian.AppendUint16(append(p, codeStr16), uint16(n))
	default:
		p = binary.BigEndian.AppendUint32(append(p, msgpack.CodeStr32), uint32(n))
	}
	return append(p, s...)
}

// appendInt keeps the sign in the code. An agent that reads a number into an interface takes its type from there.
func appendInt(p []byte, n int64) []byte {
	switch {
	case n >= -32 && n <= math.MaxInt8:
		return append(p, byte(n))
	case n == int64(int16(n)):
		return binary.BigEndian.AppendUint16(append(p, codeInt16), uint16(n))
	case n == int64(int32(n)):
		return binary.BigEndian.AppendUint32(append(p, codeInt32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(p, codeInt64), uint64(n))
}
