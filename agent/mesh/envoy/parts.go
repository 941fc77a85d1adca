package envoy

import (
	"reflect"
	"sync"

	"google.golang.org/protobuf/proto"
)

// eachPart calls a function for a message and all messages in it, but does not unpack an Any.
//
// It reads the generated structs, because protoreflect takes several times as long to skip the fields that are not set,
// and Envoy's messages have dozens of those.
func eachPart(m proto.Message, call func(proto.Message)) { visit(reflect.ValueOf(m), call) }

func visit(v reflect.Value, call func(proto.Message)) {
	if v.IsNil() {
		return
	}
	switch v.Kind() {
	case reflect.Interface: // a oneof, whose choices are structs of one field
		visit(v.Elem(), call)
	case reflect.Slice:
		for i := range v.Len() {
			visit(v.Index(i), call)
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			visit(entries.Value(), call)
		}
	case reflect.Pointer:
		if m, is := v.Interface().(proto.Message); is {
			call(m)
		}
		fields := v.Elem()
		for _, i := range fieldsWithParts(fields.Type()) {
			visit(fields.Field(i), call)
		}
	}
}

// knownFields caches the results of fieldsWithParts by type.
var knownFields sync.Map

// fieldsWithParts are the indexes of those fields of a generated struct that can hold messages.
func fieldsWithParts(t reflect.Type) []int {
	if known, ok := knownFields.Load(t); ok {
		return known.([]int)
	}
	var indexes []int
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() && holdsParts(f.Type) {
			indexes = append(indexes, i)
		}
	}
	knownFields.Store(t, indexes)
	return indexes
}

func holdsParts(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Slice, reflect.Map:
		return holdsParts(t.Elem())
	case reflect.Pointer:
		return t.Elem().Kind() == reflect.Struct
	}
	return t.Kind() == reflect.Interface
}
