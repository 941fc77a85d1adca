package archive

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/catalog"
	"concord/internal/msgpack"
)

// Consul writes a record as a map of the fields of its Go type, by their names. The types of package catalog have the
// same names, so that a record needs no description of its own here. This package decodes by itself, because libraries
// cannot tell a strange field that is set from one that is empty. A record with the former would lose something.

// maxElements is how many elements a list or map in a record may have. Each may take a byte in the file, and much more
// in memory.
const maxElements = 64 << 10

// maxProxy bounds the configuration of a proxy, which takes up to 90 times as much memory while it is read.
const maxProxy = 1 << 20

// member is a field of a structure; embedded ones count as its own.
type member struct {
	name string
	at   []int
	rare bool // it is left out if it is empty, because earlier releases would refuse it, or Consul take it for set
	zero byte // the code of its empty value
}

// zeroCodes has the types of most fields. For all others, nil is the empty value.
var zeroCodes = map[reflect.Type]byte{reflect.TypeFor[string](): msgpack.CodeStr,
	reflect.TypeFor[bool](): msgpack.CodeFalse, reflect.TypeFor[int](): 0, reflect.TypeFor[uint64](): 0,
	reflect.TypeFor[time.Duration](): 0}

var membersOf sync.Map // reflect.Type -> []member

func members(t reflect.Type) []member {
	if known, ok := membersOf.Load(t); ok {
		return known.([]member)
	}
	var list []member
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && !f.Anonymous && f.Tag.Get("json") != "-" && f.Tag.Get("archive") != "-" {
			zero, ok := zeroCodes[f.Type]
			if !ok {
				zero = msgpack.CodeNil
			}
			rare := f.Tag.Get("archive") == "rare" || f.Tag.Get("consul") == "pointer"
			list = append(list, member{f.Name, f.Index, rare, zero})
		}
	}
	membersOf.Store(t, list)
	return list
}

// definition is the definition of a check as Consul has it: with numbers of nanoseconds where the catalog has text.
type definition struct {
	*catalog.Probe
	Interval, Timeout, DeregisterCriticalServiceAfter time.Duration
}

func newDefinition(d catalog.CheckDefinition) (out definition) {
	if out.Probe = d.Probe; d.Probe != nil {
		out.Interval, _ = time.ParseDuration(d.Interval) // 0 if it is empty
		out.Timeout, _ = time.ParseDuration(d.Timeout)
		out.DeregisterCriticalServiceAfter, _ = time.ParseDuration(d.DeregisterCriticalServiceAfter)
	}
	return out
}

func (d definition) probe() (out catalog.CheckDefinition) {
	spans := [...]time.Duration{d.Interval, d.Timeout, d.DeregisterCriticalServiceAfter}
	if out.Probe = d.Probe; out.Probe == nil {
		if spans == [3]time.Duration{} {
			return out
		}
		out.Probe = new(catalog.Probe)
	}
	for i, text := range []*string{&out.Interval, &out.Timeout, &out.DeregisterCriticalServiceAfter} {
		if spans[i] != 0 {
			*text = spans[i].String()
		}
	}
	return out
}

// appendValue appends a value of a type that Consul has, too.
func appendValue(p []byte, v reflect.Value) []byte {
	switch v.Type() { // most values are none of these, and Interface would copy them
	case reflect.TypeFor[catalog.Proxy]():
		v = reflect.ValueOf(v.Interface().(catalog.Proxy).Unfold())
	case reflect.TypeFor[catalog.Settings]():
		var object map[string]any
		if json.Unmarshal([]byte(v.Interface().(catalog.Settings)), &object) != nil {
			return append(p, msgpack.CodeNil)
		}
		v = reflect.ValueOf(object)
	case reflect.TypeFor[time.Time]():
		at := v.Interface().(time.Time)
		text, err := at.MarshalBinary()
		if err != nil || at.IsZero() {
			return append(p, msgpack.CodeNil)
		}
		return msgpack.AppendString(p, string(text)) // Consul does not tell bytes from text
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return append(p, msgpack.CodeNil)
		}
		return appendValue(p, v.Elem())
	case reflect.Struct:
		return appendStruct(p, v)
	case reflect.Map:
		if v.IsNil() {
			return append(p, msgpack.CodeNil)
		}
		p = msgpack.AppendMap(p, v.Len())
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			p = appendValue(msgpack.AppendString(p, k.String()), v.MapIndex(k))
		}
		return p
	case reflect.Slice:
		if v.IsNil() {
			return append(p, msgpack.CodeNil)
		}
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return msgpack.AppendBytes(p, v.Bytes())
		}
		fallthrough
	case reflect.Array:
		p = msgpack.AppendArray(p, v.Len())
		for i := range v.Len() {
			p = appendValue(p, v.Index(i))
		}
		return p
	}
	return appendSimple(p, v)
}

func appendSimple(p []byte, v reflect.Value) []byte {
	switch {
	case v.Kind() == reflect.String:
		return msgpack.AppendString(p, v.String())
	case v.Kind() == reflect.Bool:
		return msgpack.AppendBool(p, v.Bool())
	case v.CanInt():
		return msgpack.AppendInt(p, v.Int())
	case v.CanUint():
		return msgpack.AppendUint(p, v.Uint())
	case v.CanFloat():
		return msgpack.AppendFloat(p, v.Float())
	}
	panic(fmt.Sprintf("archive: records have no %s", v.Type()))
}

func appendStruct(p []byte, v reflect.Value) []byte {
	if v.Type() == reflect.TypeFor[catalog.CheckDefinition]() {
		v = reflect.ValueOf(newDefinition(v.Interface().(catalog.CheckDefinition)))
	}
	fields := members(v.Type())
	unused := func(f member) bool { return f.rare && v.FieldByIndex(f.at).IsZero() }
	if slices.ContainsFunc(fields, unused) {
		fields = slices.DeleteFunc(slices.Clone(fields), unused)
	}
	p = msgpack.AppendMap(p, len(fields))
	for _, f := range fields {
		p = msgpack.AppendString(p, f.name)
		field, err := v.FieldByIndexErr(f.at)
		if err != nil { // an embedded pointer is nil
			field = reflect.Zero(v.Type().FieldByIndex(f.at).Type)
		}
		p = appendValue(p, field)
	}
	return p
}

// decode reads a value into what v points to. It fails if a field that v does not have is not empty. If all
// such fields belong to checks, v is usable, and the error is a droppedFields.
func decode(value []byte, v any) error {
	d := decoder{Reader: msgpack.Reader{P: value}}
	if d.value(reflect.ValueOf(v).Elem()); d.Err != nil {
		return d.Err
	}
	if d.strange == nil && len(d.dropped) > 0 {
		return d.dropped
	}
	return d.strange
}

type decoder struct {
	msgpack.Reader
	strange error // the first strange field
	dropped droppedFields
}

func (d *decoder) value(v reflect.Value) {
	if d.Err != nil || d.Nil() { // for Consul, too, nothing is the empty value of any type
		return
	}
	switch v.Type() {
	case reflect.TypeFor[catalog.Proxy]():
		d.proxy(v.Addr().Interface().(*catalog.Proxy))
		return
	case reflect.TypeFor[catalog.Settings]():
		d.settings(v.Addr().Interface().(*catalog.Settings))
		return
	case reflect.TypeFor[time.Time]():
		d.time(v.Addr().Interface().(*time.Time))
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.value(v.Elem())
	case reflect.Struct:
		d.record(v)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range d.count(d.Map()) {
			k, e := string(d.text()), reflect.New(v.Type().Elem()).Elem()
			d.value(e)
			v.SetMapIndex(reflect.ValueOf(k), e)
		}
	case reflect.Slice:
		d.list(v)
	case reflect.Interface:
		d.untyped(v)
	case reflect.Array:
		if d.Array() != v.Len() {
			d.Fail("a list has the wrong length")
		}
		for i := range v.Len() {
			d.value(v.Index(i))
		}
	default:
		d.simple(v)
	}
}

// proxy reads the configuration of a proxy, which the catalog has as JSON.
func (d *decoder) proxy(to *catalog.Proxy) {
	if d.skipEmpty() {
		return
	}
	all := d.P
	if d.Skip(1); d.Err != nil {
		return
	}
	if size := len(all) - len(d.P); size > maxProxy {
		d.Fail("a proxy's configuration is too long")
		return
	}
	config, err := Record{Value: all[:len(all)-len(d.P)]}.Decode()
	if err != nil {
		d.Fail(err.Error())
		return
	}
	dropNil(config)
	text, err := json.Marshal(config)
	if err == nil {
		err = to.UnmarshalJSON(text)
	}
	if err != nil && d.strange == nil {
		d.strange = fmt.Errorf("%w: Proxy: %w", errStrange, err)
	}
}

// untyped reads a value where any is allowed.
func (d *decoder) untyped(v reflect.Value) {
	all := d.P
	if d.Skip(1); d.Err != nil {
		return
	}
	value, err := Record{Value: all[:len(all)-len(d.P)]}.Decode()
	if err != nil {
		d.Fail(err.Error())
		return
	}
	if value != nil {
		v.Set(reflect.ValueOf(value))
	}
}

// settings reads those of an auth method, which the catalog has as JSON.
func (d *decoder) settings(to *catalog.Settings) {
	all := d.P
	if d.Skip(1); d.Err != nil {
		return
	}
	object, err := Record{Value: all[:len(all)-len(d.P)]}.Decode()
	if err != nil || object == nil {
		return
	}
	text, err := json.Marshal(object)
	if err != nil {
		d.Fail(err.Error())
		return
	}
	*to = catalog.Settings(text)
}

// time reads a time in the form of Go's time.Time.MarshalBinary.
func (d *decoder) time(to *time.Time) {
	if text := d.text(); d.Err == nil && to.UnmarshalBinary(text) != nil {
		d.Fail("not a time")
	}
	*to = to.UTC()
}

// dropNil removes the fields that are nil, also those that the catalog does not know.
func dropNil(v any) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			dropNil(e)
		}
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, e any) bool { return e == nil })
		for _, e := range v {
			dropNil(e)
		}
	}
}

// count bounds the elements of a list or map.
func (d *decoder) count(n int) int {
	if n > maxElements {
		d.Fail("a list or map with too many elements")
		return 0
	}
	return n
}

func (d *decoder) list(v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		v.SetBytes(d.text())
		return
	}
	n := d.count(d.Array())
	v.Set(reflect.MakeSlice(v.Type(), 0, min(n, 16)))
	for range n {
		e := reflect.New(v.Type().Elem()).Elem()
		d.value(e)
		v.Set(reflect.Append(v, e))
	}
}

// text reads a string or bytes: older releases of Consul make no difference. It aliases the record.
func (d *decoder) text() []byte {
	if len(d.P) > 0 && d.P[0] >= msgpack.CodeNil && d.P[0] < msgpack.CodeBin8+3 {
		return d.Bytes()
	}
	return d.Text()
}

func (d *decoder) simple(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(string(d.text()))
	case v.Kind() == reflect.Bool:
		v.SetBool(d.Bool())
	case v.CanInt():
		n := d.Int()
		if v.OverflowInt(n) {
			d.Fail("number out of range")
		}
		v.SetInt(n)
	case v.CanUint():
		n := d.Uint()
		if v.OverflowUint(n) {
			d.Fail("number out of range")
		}
		v.SetUint(n)
	case v.CanFloat():
		v.SetFloat(d.Float())
	default:
		d.Fail("records have no " + v.Type().String())
	}
}

// record reads a map into a structure.
func (d *decoder) record(v reflect.Value) {
	to := v
	if v.Type() == reflect.TypeFor[catalog.CheckDefinition]() {
		to = reflect.New(reflect.TypeFor[definition]()).Elem()
		defer func() { v.Set(reflect.ValueOf(to.Interface().(definition).probe())) }()
	}
	fields := members(to.Type())
	next := 0 // most records have the fields in the order of the type
	for range d.count(d.Map()) {
		name, i := d.text(), next
		if i >= len(fields) || fields[i].name != string(name) {
			i = slices.IndexFunc(fields, func(f member) bool { return f.name == string(name) })
		}
		next = i + 1
		switch {
		case i >= 0 && len(d.P) > 0 && d.P[0] == fields[i].zero: // most are empty, and reflection is slow
			d.Byte()
		case (i < 0 || behindNil(to, fields[i].at)) && d.skipEmpty():
		case i >= 0:
			d.value(reach(to, fields[i].at))
		default:
			d.skipStrange(v.Type(), name)
		}
	}
}

// behindNil tells whether a field belongs to an embedded structure that is not there.
func behindNil(v reflect.Value, at []int) bool {
	for _, i := range at[:len(at)-1] { // FieldByIndexErr would make an error each time
		if v = reflect.Indirect(v.Field(i)); !v.IsValid() {
			return true
		}
	}
	return false
}

// reach returns a field, and makes the embedded structures on the way.
func reach(v reflect.Value, at []int) reflect.Value {
	for _, i := range at {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v
}

// skipEmpty skips a value if it says nothing. A map whose values are all empty says nothing, either.
func (d *decoder) skipEmpty() bool {
	r := msgpack.Reader{P: d.P}
	for values := 1; values > 0; values-- {
		if len(r.P) == 0 {
			return false
		}
		switch c := r.P[0]; {
		case c == msgpack.CodeNil, c == msgpack.CodeFalse, c == 0, c == msgpack.CodeStr, c == msgpack.CodeArray:
			r.P = r.P[1:]
		case c > msgpack.CodeMap && c < msgpack.CodeArray || c == msgpack.CodeMap16 || c == msgpack.CodeMap16+1:
			values += r.Map()
		case c == msgpack.CodeMap:
			r.P = r.P[1:]
		case c == msgpack.CodeFloat64:
			if r.Float() != 0 {
				return false
			}
		default:
			return false
		}
		if values > 1 {
			r.Skip(1) // the name of the next value
		}
	}
	if r.Err == nil {
		d.P = r.P
	}
	return r.Err == nil
}
