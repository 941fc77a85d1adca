// Package codec writes and reads Go values as Consul's agents do in their calls.
//
// That is MessagePack. A struct is a map of its fields by their names in Go, and those of embedded structs count as its
// own. Fields with the tag `json:"-"` are left out, unless they also have `rpc:"sent"`. Nil stays different from empty.
// Strings and bytes are the same, and a time is the bytes of its MarshalBinary. Readers ignore unknown fields.
// An empty field with the tag `consul:"pointer"` is written as nil, because Consul would take a zero for a setting.
package codec

import (
	"reflect"
	"sync"
	"time"
)

// form says that values of a type travel as those of another one.
type form struct {
	as  reflect.Type
	out func(reflect.Value) reflect.Value
	in  func(reflect.Value) (reflect.Value, error)
}

var forms = map[reflect.Type]*form{}

// Convert declares that values of the type Ours travel as Theirs. Packages call it while they are initialized.
func Convert[Ours, Theirs any](out func(Ours) Theirs, in func(Theirs) (Ours, error)) {
	forms[reflect.TypeFor[Ours]()] = &form{
		as: reflect.TypeFor[Theirs](),
		out: func(v reflect.Value) reflect.Value {
			ours, _ := reflect.TypeAssert[Ours](v)
			theirs := out(ours)
			return reflect.ValueOf(&theirs).Elem()
		},
		in: func(v reflect.Value) (reflect.Value, error) {
			theirs, _ := reflect.TypeAssert[Theirs](v) // an interface may be nil
			ours, err := in(theirs)
			return reflect.ValueOf(&ours).Elem(), err
		},
	}
}

func init() {
	Convert(func(t time.Time) []byte {
		if t.IsZero() {
			return nil // where Consul has a pointer, it means none
		}
		p, _ := t.UTC().MarshalBinary() // only odd zones fail
		return p
	}, func(p []byte) (t time.Time, err error) {
		if len(p) > 0 {
			err = t.UnmarshalBinary(p)
		}
		return t.UTC(), err
	})
}

// Packed are values that travel one after another inside a string, as Consul's types with a binary form do. To read
// such a string, read it as bytes, and give those to Decode.
type Packed []any

// Encoded is a value that Marshal has returned.
type Encoded []byte

// Record is a map whose fields are made at run time. Each element is a Field, or a struct whose fields all belong to
// it.
type Record []any

// Field is a field of a Record.
type Field struct {
	Name  string
	Value any
}

// plan is what the codec knows about a type.
type plan struct {
	fields []field        // of a struct
	byName map[string]int // places in fields
}

type field struct {
	name    string
	at      []int
	zero    reflect.Value // what is written while an embedded pointer is nil
	form    *form
	pointer bool // Consul has one
}

var plans sync.Map // reflect.Type -> *plan

func planOf(t reflect.Type) *plan {
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	p := &plan{byName: map[string]int{}}
	for _, f := range reflect.VisibleFields(t) {
		embedded := f.Anonymous && (f.Type.Kind() == reflect.Struct || f.Type.Kind() == reflect.Pointer)
		if f.IsExported() && !embedded && (f.Tag.Get("json") != "-" || f.Tag.Get("rpc") == "sent") {
			p.byName[f.Name] = len(p.fields)
			p.fields = append(p.fields, field{f.Name, f.Index, reflect.Zero(f.Type), forms[f.Type],
				f.Tag.Get("consul") == "pointer"})
		}
	}
	plans.Store(t, p)
	return p
}
