package codec

import (
	"bytes"
	"fmt"
	"math"
	"reflect"

	"concord/internal/msgpack"
)

// Bounds of what a message becomes. One byte of it may stand for a large struct.
const (
	maxDepth   = 64
	baseRoom   = 32 << 10 // bytes of memory that each message may take
	roomByByte = 8        // and those for each of its bytes
	pairSize   = 32       // what a pair of a map takes beside its key and value
)

// Decode reads values, one after another, into what the arguments point to. Nothing refers to p afterwards. An
// interface gets nil, a bool, an int64, a float64, a string, a []any or a map[string]any, or a uint64 beyond int64.
func Decode(p []byte, to ...any) error {
	d := decoder{Reader: msgpack.Reader{P: p}, room: baseRoom + roomByByte*len(p)}
	for _, one := range to {
		v := reflect.ValueOf(one).Elem()
		d.value(v, forms[v.Type()])
	}
	if d.Err != nil && d.field != "" {
		return fmt.Errorf("%s: %w", d.field, d.Err)
	}
	return d.Err
}

type decoder struct {
	msgpack.Reader
	room  int
	depth int
	field string // in which the error is
}

// fits takes room for n things of a size.
func (d *decoder) fits(n int, size uintptr) bool {
	if d.room -= n * int(size); d.room < 0 {
		d.Fail("too many elements")
	}
	return d.Err == nil
}

// value reads into v, whose type has that form, or none.
func (d *decoder) value(v reflect.Value, f *form) {
	switch {
	case d.Err != nil:
	case d.Nil():
		v.SetZero()
	case d.depth == maxDepth:
		d.Fail("nested too deeply")
	case f != nil:
		theirs := reflect.New(f.as).Elem()
		if d.value(theirs, nil); d.Err != nil {
			return
		}
		ours, err := f.in(theirs)
		if err != nil {
			d.Fail(err.Error())
		}
		v.Set(ours)
	default:
		d.depth++
		d.byKind(v)
		d.depth--
	}
}

func (d *decoder) byKind(v reflect.Value) {
	switch t := v.Type(); v.Kind() {
	case reflect.Struct:
		d.record(v)
	case reflect.Pointer:
		if d.fits(1, t.Elem().Size()) {
			v.Set(reflect.New(t.Elem()))
			d.value(v.Elem(), forms[t.Elem()])
		}
	case reflect.Map:
		d.pairs(v)
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			v.SetBytes(bytes.Clone(d.text()))
		} else if n := d.Array(); d.fits(n, t.Elem().Size()) {
			v.Set(reflect.MakeSlice(t, n, n))
			d.elements(v)
		}
	case reflect.Array:
		if d.Array() != v.Len() {
			d.Fail(fmt.Sprintf("not a list of %d", v.Len()))
		}
		d.elements(v)
	case reflect.Interface:
		d.untyped(v)
	default:
		d.simple(v)
	}
}

func (d *decoder) elements(v reflect.Value) {
	f := forms[v.Type().Elem()]
	for i := range v.Len() {
		d.value(v.Index(i), f)
	}
}

func (d *decoder) pairs(v reflect.Value) {
	const mapSize = 8 // even a small map has room for so many pairs
	t, n := v.Type(), d.Map()
	if n > 0 && !d.fits(max(n, mapSize), t.Key().Size()+t.Elem().Size()+pairSize) || !d.fits(2, pairSize) {
		return
	}
	if v.Set(reflect.MakeMapWithSize(t, n)); n == 0 {
		return
	}
	key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	for range n {
		value.SetZero()
		d.value(key, forms[t.Key()])
		if d.value(value, forms[t.Elem()]); d.Err != nil {
			return
		}
		v.SetMapIndex(key, value)
	}
}

func (d *decoder) record(v reflect.Value) {
	p := planOf(v.Type())
	for range d.Map() {
		i, known := p.byName[string(d.text())]
		if !known {
			d.Skip(1)
			continue
		}
		f := &p.fields[i]
		if d.value(d.reach(v, f.at), f.form); d.Err != nil {
			if d.field == "" {
				d.field = f.name
			}
			return
		}
	}
}

// reach returns a field, and makes the embedded structs on the way.
func (d *decoder) reach(v reflect.Value, at []int) reflect.Value {
	for _, i := range at {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			d.fits(1, v.Type().Elem().Size())
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
	return v
}

// next is the code of the next value.
func (d *decoder) next() byte {
	if len(d.P) == 0 {
		return 0 // reading it fails
	}
	return d.P[0]
}

func isBytes(c byte) bool { return c >= msgpack.CodeBin8 && c <= codeBin32 }
func isFloat(c byte) bool { return c == codeFloat32 || c == msgpack.CodeFloat64 }
func isUint(c byte) bool  { return c >= codeUint8 && c <= codeUint64 }

func (d *decoder) text() []byte {
	if isBytes(d.next()) {
		return d.Bytes()
	}
	return d.Text()
}

func (d *decoder) untyped(v reflect.Value) {
	var t reflect.Type
	switch c := d.next(); {
	case v.NumMethod() > 0:
		d.Fail("cannot be read into a " + v.Type().String())
	case c&0xf0 == msgpack.CodeMap, c == msgpack.CodeMap16, c == codeMap32:
		t = reflect.TypeFor[map[string]any]()
	case c&0xf0 == msgpack.CodeArray, c == msgpack.CodeArray16, c == msgpack.CodeArray32:
		t = reflect.TypeFor[[]any]()
	case c&0xe0 == msgpack.CodeStr, c >= codeStr8 && c <= msgpack.CodeStr32, isBytes(c):
		t = reflect.TypeFor[string]()
	case c == msgpack.CodeTrue, c == msgpack.CodeFalse:
		t = reflect.TypeFor[bool]()
	case isFloat(c):
		t = reflect.TypeFor[float64]()
	case c == codeUint64 && len(d.P) > 1 && d.P[1] > math.MaxInt8:
		t = reflect.TypeFor[uint64]()
	default:
		t = reflect.TypeFor[int64]()
	}
	if d.Err == nil && d.fits(1, t.Size()) {
		typed := reflect.New(t).Elem()
		d.byKind(typed)
		v.Set(typed)
	}
}

func (d *decoder) simple(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(string(d.text()))
	case v.Kind() == reflect.Bool:
		v.SetBool(d.Bool())
	case v.CanInt():
		n := d.Int()
		if v.SetInt(n); v.OverflowInt(n) {
			d.Fail("number out of range")
		}
	case v.CanUint():
		n := d.unsigned()
		if v.SetUint(n); v.OverflowUint(n) {
			d.Fail("number out of range")
		}
	case v.CanFloat() && isFloat(d.next()):
		v.SetFloat(d.Float())
	case v.CanFloat():
		v.SetFloat(float64(d.Int()))
	default:
		d.Fail("cannot be read into a " + v.Type().String())
	}
}

func (d *decoder) unsigned() uint64 {
	if isUint(d.next()) {
		return d.Uint()
	}
	n := d.Int()
	if n < 0 {
		d.Fail("number out of range")
	}
	return uint64(n)
}
